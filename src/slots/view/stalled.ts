import { onceForEach } from '../../base/once.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { xidPrecedes } from '../../domain/xid.ts';
import type { FollowedSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { templatesSince } from './method.ts';
import { isConsumerIdle } from './slot-memory.ts';

// Copies that are not ready because they start too early, while their consumers may never move them on (S2.25).

/** The reasons that end when a copy's restart_lsn or catalog_xmin moves far enough. */
const earlyStarts: ReadonlySet<Reason['code']> = new Set([
  'catalog_rows_older',
  'link_protects_less',
  'older_than_source',
  'snapshot_missing',
  'too_much_wal',
  'two_phase_at_differs',
]);

/** How long a slot may stay ahead of its consumer before it is replaced. Most consumers pass it long before. */
const aheadTimeoutMs = 60_000;

const reasonsBySlot = onceForEach((verdicts: readonly SlotVerdict[]): ReadonlyMap<string, Reason> => {
  const reasons = new Map<string, Reason>();
  for (const { slot, verdict } of verdicts) if (verdict.kind === 'not_ready') reasons.set(slot, verdict.reason);
  return reasons;
});

/**
 * Whether another advance to the same position may make the copy ready. One advance moves restart_lsn and catalog_xmin only to
 * the first record of running transactions that it passes. The next one moves them to the last (FACTS 2).
 */
export function needsSecondAdvance(view: View, slot: FollowedSlot): boolean {
  return startsTooEarly(view, slot) && !isAdvancedTwice(view, slot);
}

/** Whether the copy must advance to become ready. */
export function startsTooEarly({ verdicts }: View, { name }: FollowedSlot): boolean {
  const reason = reasonsBySlot(verdicts).get(name);
  return reason !== undefined && earlyStarts.has(reason.code);
}

/** A ready copy needs no repair, so a plan can skip several checks for it. */
export function mayNeedRepair({ verdicts }: View, { name }: FollowedSlot): boolean {
  return unreadyNames(verdicts).has(name);
}

const unreadyNames = onceForEach(
  (verdicts: readonly SlotVerdict[]): ReadonlySet<string> =>
    new Set(verdicts.filter(({ verdict }) => verdict.kind !== 'ready').map(({ slot }) => slot)),
);

/** Whether no advance can make the copy ready any more, but a new copy of the primary's slot would be ready. */
export function isStalled(view: View, look: ServerLook, slot: FollowedSlot): boolean {
  if (!isAdvancedTwice(view, slot) || !isConsumerIdle(view, slot.name)) return false;
  const reason = reasonsBySlot(view.verdicts).get(slot.name);
  // Later versions need only to replay further (S2.14).
  if (reason?.code === 'catalog_rows_older') return majorOf(look.versionNum) < templatesSince;
  if (reason?.code !== 'link_protects_less')
    return reason?.code === 'snapshot_missing' || reason?.code === 'too_much_wal';
  // If the primary's slot is as old, the link must protect more instead (S2.14.1).
  const { catalogXmin } = slot.report;
  return catalogXmin !== null && !xidPrecedes(catalogXmin, reason.from);
}

export function staysAhead({ memory, nowMs }: View, { name }: FollowedSlot): boolean {
  return nowMs - (memory.slots.get(name)?.aheadSinceMs ?? nowMs) >= aheadTimeoutMs;
}

function isAdvancedTwice({ memory }: View, { name, position }: FollowedSlot): boolean {
  const last = memory.slots.get(name)?.lastAdvance;
  return last?.isRepeated === true && last.reached === position;
}
