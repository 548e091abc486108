import { slotRiskOf } from '../../cluster/slot-risk.ts';
import type { View } from '../../turn/view.ts';
import { unfitBecause, unreadySlots } from './fitness.ts';

/**
 * The `failover_priority` that this standby shows over REST; null = the configured one. A Patroni ignores slots in an election,
 * but leaves the leader key to a member with the same WAL and a higher priority. So a standby with more ready slots shows one.
 */
export function priorityForPatroni(view: View): number | null {
  const { keys } = view.consul;
  if (keys === null || view.self.ha !== 'manage') return null;
  const priorities = [...keys.members.values()].flatMap(({ session, value }) =>
    session !== null && value?.extras === null && slotRiskOf(keys, value) > unreadySlots(view)
      ? [value.tags.failoverPriority]
      : [],
  );
  const highest = Math.max(...priorities);
  return highest >= view.self.tags.failoverPriority && unfitBecause(view) === null ? highest + 1 : null;
}
