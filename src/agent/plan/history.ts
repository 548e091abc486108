// The key `history`: where each timeline ended, in Patroni's format.
//
// A former primary, or a standby that was away, must know whether its WAL has left the cluster's history before it follows the
// leader. Only the leader's server has that history, so its agent copies it into Consul (`publish.ts`).

import type { HistoryEntry } from '../../domain/cluster.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import { isOutdated } from '../../turn/snapshot-restore.ts';
import type { View } from '../../turn/view.ts';

/** The key `history` as the server's own history file has it, with what was recorded of each switch; null = the key is right. */
export function wantedHistory(view: View): readonly HistoryEntry[] | null {
  const { history } = view.local;
  const look = freshLook(view.local);
  if (history === null || look === null || history.timeline !== look.timeline) return null;
  const recorded = view.consul.keys?.history?.value ?? [];
  const switches = history.switches.slice(-(configOf(view)?.lead.maxTimelinesHistory ?? Infinity));
  const wanted = switches.map((end, index): HistoryEntry => {
    const known = recorded.find((entry) => entry.timeline === end.timeline && entry.lsn === end.lsn);
    if (known !== undefined) return known;
    const isLast = index === switches.length - 1;
    const promotedAt = view.memory.promotion?.atWallMs ?? (view.memory.asStandby === null ? null : view.nowWallMs);
    return {
      timeline: end.timeline,
      lsn: end.lsn,
      reason: end.reason,
      timestamp: isLast && promotedAt !== null ? new Date(promotedAt).toISOString() : null,
      newLeader: isLast ? view.self.name : null,
    };
  });
  const isSame =
    wanted.length === recorded.length &&
    wanted.every((entry, i) => entry.timeline === recorded[i]?.timeline && entry.lsn === recorded[i].lsn);
  return isSame && !isOutdated(view, 'history') ? null : wanted;
}
