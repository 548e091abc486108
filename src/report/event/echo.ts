import { leaderName } from '../../domain/cluster.ts';
import type { View } from '../../turn/view.ts';

/**
 * Whether the leader, another member, reports what every member reads in Consul: a cause is reported once, not by each
 * member. Without a leader, or if its agent is gone, every member reports it.
 */
export function isToldByLeader({ self, consul: { keys } }: View): boolean {
  const leader = keys === null ? null : leaderName(keys);
  return leader !== null && leader !== self.name && keys?.members.get(leader)?.session != null;
}
