// A leader takes the key in an empty Consul once its heirs are there (L2.3). If they then return to the former Consul, its lease
// ends there while it renews another one (L8.12).

import { leaderName } from '../../domain/cluster.ts';
import { isSameStore } from '../../turn/snapshot-restore.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { hasLeaderRecord } from './no-record.ts';

/**
 * This member's session in the other Consul lasts for one lease after the move, and the leader's session here for another. An
 * election among Consul's servers can extend each by one more.
 */
const doubtfulLeases = 4;

export function movedAfter(before: View, view: View): number | null {
  const [was, { keys, contact }] = [before.consul.keys, view.consul];
  const { movedAtMs, lastRecord } = view.memory.lead;
  if (was === null || keys === null) return movedAtMs;
  if (lastRecord !== null && was !== keys && !isSameStore(was, keys)) return view.nowMs;
  if (movedAtMs === null || leaderName(keys) === null || contact.kind !== 'good') return movedAtMs;
  return contact.atMs - movedAtMs < doubtfulLeases * usualLeaseMs(view) ? movedAtMs : null;
}

/** Whether the last leader of this Consul may now hold the key in the one from which this member has come. */
export function mayLeadElsewhere(view: View): boolean {
  return view.memory.lead.movedAtMs !== null && hasLeaderRecord(view);
}
