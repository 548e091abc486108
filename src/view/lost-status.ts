import { leadingTerm } from './lead/lease.ts';
import type { View } from './view.ts';

/**
 * Whether another member led last, and this agent does not know what it published: the key `status` was deleted or damaged
 * before the agent started. Then it is unknown how far that leader and its consumers got.
 */
export function isStatusLost(view: View): boolean {
  if ((view.memory.lastStatus ?? view.consul.keys?.status?.value) != null) return false;
  const last = view.consul.keys?.terms?.value?.findLast(({ term }) => term !== leadingTerm(view));
  return last !== undefined && last.leader !== view.self.name;
}
