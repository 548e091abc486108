import { holdsLeader, isManualFailover } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';

/**
 * Whether another member led last, and this agent does not know what it published: the key `status` was deleted or damaged
 * before the agent started. Then it is unknown how far that leader and its consumers got.
 */
export function isStatusLost(view: View): boolean {
  if ((view.memory.lastStatus ?? view.consul.keys?.status?.value) != null) return false;
  const last = view.consul.keys?.terms?.value?.findLast(({ term }) => term !== leadingTerm(view));
  return last !== undefined && last.leader !== view.self.name;
}

/** Whether an operator has made this member the first leader in a Consul that knows nothing of earlier ones. */
export function succeedsUnknownLeader(view: View): boolean {
  const { keys } = view.consul;
  const isFirst = keys?.status === null && keys.terms?.value?.every(({ leader }) => leader === view.self.name) === true;
  return isFirst && holdsLeader(view) && isManualFailover(view);
}
