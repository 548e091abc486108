import { onceForEach, onceForInputs } from '../../base/once.ts';
import { withAcknowledgement, withLossId } from '../../cluster/losses.ts';
import { ofPresentCluster } from '../../cluster/upgrades.ts';
import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import type { Unverified } from '../../domain/former-primary.ts';
import { awaitsAcknowledgement } from '../../domain/loss.ts';
import { hasReached, type Lsn } from '../../domain/lsn.ts';
import { codeOf, type Reason, type ReasonCode, sentenceOf } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { type Gap, invalidationOf, isOnLastCopy, type Undone } from '../../domain/slot.ts';
import { majorOf, marksConflictsSince } from '../../domain/version.ts';
import { beginningOf, findSlot, freshLook, lostFrom } from '../../turn/select.ts';
import { isOutdated } from '../../turn/snapshot-restore.ts';
import type { Memory, Promotion, View } from '../../turn/view.ts';
import { isSound } from '../view/evidence.ts';
import { passingOf, readBeyond } from '../view/positions.ts';
import { arrivalGaps, withArrivals, writableAt } from './arrival-gaps.ts';
import { historyWithDrops, isWorkingSlot, vanishedSlots } from './drop-history.ts';
import { publicationGaps } from './publication-problems.ts';
import { wantedLost } from './status.ts';
import { tableSyncGaps } from './table-sync-status.ts';
import { finalPosition, otherSitePromotion, unverifiedAt, withReports } from './unverified.ts';
import { hasUncheckedWindow, isInCheckedWindow, windowGaps } from './window-gaps.ts';

/** How long the agent waits for the history file of a new timeline, which is read right after the first look. */
const historyAwaitedMs = 5_000;

/** `slot_history` with the missing records appended; null = everything is recorded (S3). */
export function wantedSlotHistory(view: View): readonly SlotHistoryEntry[] | null {
  const look = freshLook(view.local);
  if (look === null || hasUncheckedWindow(view, look)) return null;
  const recorded = view.memory.lastSlotHistory;
  const { promotion } = view.memory;
  const ofOtherSite = otherSitePromotion(view);
  if (ofOtherSite !== null) return [...recorded, ofOtherSite];
  const unseen = unseenPromotion(view, look);
  const acknowledged = withAcknowledgement(recorded, view.consul.keys);
  const amended = acknowledged.map((entry) => withReports(view, withArrivals(view, look, entry)));
  const undone = promotion === null ? [] : undoneBy(view, look, promotion);
  if (undone === null) return null;
  const gaps = [
    ...(promotion === null ? [] : gapsOfPromotion(view, look, promotion)),
    ...lostGaps(view, look),
    ...tableSyncGaps(view, look),
    ...remadeGaps(view.memory, look),
    ...skippedGaps(view, look),
    ...arrivalGaps(view, look),
    ...windowGaps(view, look),
    ...publicationGaps(look),
  ];
  // The promotion of a last copy ends the recorded loss, so what remains of it is new.
  const recovered = new Set(promotion?.before.verdicts.filter(isOnLastCopy).map(({ slot }) => slot));
  const fresh = unique(gaps).filter((gap) => recovered.has(gap.slot) || !isRecorded(view.memory, gap));
  // An empty Consul must not end the report of a loss.
  const isForgotten = view.consul.keys?.slotHistory === null && recorded.some(awaitsAcknowledgement);
  const isStale =
    isOutdated(view, 'slotHistory') || isForgotten || amended.some((entry, index) => entry !== recorded[index]);
  if (promotion === null && unseen === null && fresh.length === 0)
    return historyWithDrops(view, look) ?? (isStale ? amended : null);
  const entry: SlotHistoryEntry = {
    timeline: look.timeline,
    leader: view.self.name,
    timestamp: new Date(promotion?.atWallMs ?? view.nowWallMs).toISOString(),
    slots: promotion?.before.verdicts ?? [],
    gaps: fresh,
    ...(undone.length === 0 ? {} : { undone }),
    ...(promotion === null ? {} : formerSiteOf(view, look, promotion)),
    ...(promotion === null
      ? unseen
      : { ...unverifiedAt(view, look, promotion), ...writableAt(view, look, promotion.before.reached) }),
  };
  return [...recorded, withLossId(recorded, entry, view.nowWallMs)];
}

/** The reasons that show a fault of the copy. Most others say only that evidence for it is missing. */
const ofFaultyCopies: ReadonlySet<string | null> = new Set<ReasonCode>([
  'drill_failed',
  'other_slot',
  'two_phase_at_differs',
  'wal_missing',
]);

function showsFault(reason: Reason): boolean {
  const isUnread = reason.code === 'two_phase_at_differs' && reason.until === null;
  return !isUnread && ofFaultyCopies.has(codeOf(reason));
}

/**
 * The gaps of a promotion: each slot that was not proved usable loses everything after its last known position. A sound copy
 * loses nothing, and has its own record if a checkpoint invalidates it.
 */
function gapsOfPromotion({ ledger, local: server }: View, look: ServerLook, promotion: Promotion): Gap[] {
  const gaps: Gap[] = [];
  const verdicts = new Map(promotion.before.verdicts.map((judged) => [judged.slot, judged]));
  for (const [slot, position] of promotion.before.published) {
    const from = lostFrom(position, beginningOf(server, look));
    const found = verdicts.get(slot);
    const { verdict: judged, position: here = null } = found ?? {};
    const local = findSlot(look, slot);
    const invalidation = local?.type === 'logical' ? invalidationOf(local) : null;
    if (local === undefined) {
      gaps.push({ slot, from, to: null, why: 'it was not on the server that was promoted' });
    } else if (invalidation !== null) {
      // Replay may have invalidated it after the verdict.
      gaps.push({ slot, from, to: null, why: `PostgreSQL invalidated it: ${invalidation}` });
    } else if (found !== undefined && isOnLastCopy(found)) {
      if (majorOf(look.versionNum) >= marksConflictsSince) continue;
      const why = 'it was recovered from a copy whose catalog rows were not protected for a time';
      gaps.push({ slot, from, to: null, why, isUnproved: true });
    } else if (judged?.kind === 'ahead' && here !== null && hasReached(ledger?.slots.get(slot)?.consumedTo, here)) {
      // The consumer has the changes in between.
      continue;
    } else if (judged?.kind === 'ahead') {
      const to = local.type === 'logical' ? local.confirmedFlushLsn : null;
      gaps.push({ slot, from, to, why: `it was ahead of the consumer: ${sentenceOf(judged.reason)}` });
    } else if (judged !== undefined && judged.kind !== 'ready' && !isSound(judged)) {
      const isFaulty = judged.kind === 'lost' || here === null || showsFault(judged.reason);
      gaps.push({
        slot,
        from,
        to: null,
        why: `it had not been verified as usable when its server was promoted: ${sentenceOf(judged.reason)}`,
        ...(isFaulty ? {} : { isUnproved: true }),
      });
    }
  }
  return gaps;
}

/**
 * What consumers have read beyond the end of the old timeline. Null = that end is still being read. If it can't be read, this
 * server's last position as a standby is used.
 */
function undoneBy(view: View, look: ServerLook, promotion: Promotion): readonly Undone[] | null {
  if (readBeyond(promotion).size === 0) return [];
  const end = beginningOf(view.local, look);
  if (end === null && view.nowWallMs - promotion.atWallMs < historyAwaitedMs) return null;
  const from = end ?? promotion.before.reached;
  return from === null ? [] : [...readBeyond(promotion, from)].map(([slot, to]) => ({ slot, from, to }));
}

/** Describes the lost site: everything written there after its last answer is lost, whether or not a consumer has read it. */
function formerSiteOf(
  view: View,
  look: ServerLook,
  { before: { remote, reached } }: Promotion,
): Pick<SlotHistoryEntry, 'formerSite'> {
  if (remote === undefined || remote.atWallMs === 0) return {};
  const heardAt = new Date(remote.atWallMs).toISOString();
  return { formerSite: { reached: beginningOf(view.local, look) ?? reached, end: remote.end, heardAt } };
}

/** Gaps on the new timeline: PostgreSQL does not send changes below the position with which a consumer connects (S9). */
function skippedGaps(view: View, look: ServerLook): Gap[] {
  const { skipped } = view.memory.positions;
  const from = beginningOf(view.local, look) ?? view.memory.promotion?.before.reached ?? null;
  const passing = passingOf(view);
  const gaps = [...skipped].flatMap(([slot, { read, to }]) =>
    from !== null && read > from && !isInCheckedWindow(look, read) ? [{ slot, to }] : [],
  );
  if (passing.kind === 'impossible') {
    const known = view.memory.promotion === null ? [] : readBeyond(view.memory.promotion);
    for (const [slot, to] of known) gaps.push({ slot, to });
  }
  const why = 'its consumer was ahead of the new primary, and misses what that server wrote before it caught up';
  return from === null ? [] : gaps.filter(({ to }) => to > from).map((gap) => ({ ...gap, from, why }));
}

function lostGaps(view: View, look: ServerLook): Gap[] {
  return [...wantedLost(view, look)].map(([slot, lost]) => ({ slot, from: lost.from, to: null, why: lost.why }));
}

/** The gaps of slots that were dropped and created again: the new slot begins where it was created. */
function remadeGaps({ lastStatus, firstPositions }: Memory, look: ServerLook): readonly Gap[] {
  return remadeSince(lastStatus, firstPositions, look);
}

const remadeSince = onceForInputs(
  (before: Memory['lastStatus'], firstPositions: Memory['firstPositions'], look: ServerLook): readonly Gap[] => {
    const gaps: Gap[] = [];
    for (const [slot, first] of firstPositions) {
      const known = before?.extras?.logical.get(slot)?.incarnation ?? before?.extras?.lost.get(slot)?.from;
      if (known === undefined || known === first || findSlot(look, slot) === undefined) continue;
      const from = before?.extras?.lost.get(slot)?.from ?? before?.slots.get(slot);
      if (from === undefined || from >= first) continue;
      // That is recorded as a drop.
      if (before?.extras != null && isWorkingSlot(before.extras, look, slot)) continue;
      gaps.push({ slot, from, to: first, why: 'it was dropped and recreated on the primary' });
    }
    return gaps;
  },
);

/**
 * Whether only the last `status` still shows a promotion (S3.36) or that a slot was dropped or recreated (S3.4), or tells the next
 * leader which WAL to check (S9.17). It must not be overwritten before the gaps are recorded.
 */
export function isStatusEvidence(view: View): boolean {
  const look = freshLook(view.local);
  if (look === null) return false;
  if (view.memory.promotion !== null || unseenPromotion(view, look) !== null) return true;
  if (vanishedSlots(view, look).length > 0 || hasUncheckedWindow(view, look)) return true;
  const isOfFormer = (view.memory.lastStatus?.extras?.timeline ?? look.timeline) < look.timeline;
  const gaps = [...remadeGaps(view.memory, look), ...(isOfFormer ? windowGaps(view, look) : [])];
  return gaps.some((gap) => !isRecorded(view.memory, gap));
}

/** Whether the verdicts from before this server's promotion would be lost with this run of the agent. */
export function owesPromotion({ memory, local }: View): boolean {
  return memory.promotion !== null && freshLook(local) !== null;
}

/** Whether `slot_history` records the slot as lost from that position on. */
export function isLossRecorded(memory: Memory, slot: string, from: Lsn): boolean {
  return isRecorded(memory, { slot, from, to: null });
}

function isRecorded(memory: Memory, gap: Pick<Gap, 'slot' | 'from' | 'to'>): boolean {
  return (
    gapsBySlot(memory.lastSlotHistory)
      .get(gap.slot)
      ?.some((known) => isSameGap(known, gap)) === true
  );
}

/** The promotion of a last copy ends the slot's open gaps. If the slot is lost again at the same position, that is a new loss. */
const gapsBySlot = onceForEach((history: readonly SlotHistoryEntry[]): ReadonlyMap<string, readonly Gap[]> => {
  const recoveredAt = new Map<string, number>(
    history.flatMap(({ slots }, at) => slots.filter(isOnLastCopy).map(({ slot }) => [slot, at] as const)),
  );
  const standing = history.flatMap(({ gaps }, at) =>
    gaps.filter(({ slot, to }) => to !== null || at >= (recoveredAt.get(slot) ?? 0)),
  );
  return Map.groupBy(standing, ({ slot }) => slot);
});

function unique(gaps: readonly Gap[]): readonly Gap[] {
  const bySlot = Map.groupBy(gaps, ({ slot }) => slot);
  return gaps.filter((gap) => bySlot.get(gap.slot)?.find((other) => isSameGap(other, gap)) === gap);
}

function isSameGap(a: Gap, b: Pick<Gap, 'slot' | 'from' | 'to'>): boolean {
  return a.slot === b.slot && a.from === b.from && a.to === b.to;
}

/**
 * What to record about a timeline that began without an agent, by a restore or a promotion. Its consumers may have arrived
 * unseen. Null = there is nothing to record.
 */
function unseenPromotion(view: View, look: ServerLook): Pick<SlotHistoryEntry, 'unverified' | 'writableFrom'> | null {
  const { promotion, lastSlotHistory } = view.memory;
  if (look.role !== 'primary' || look.timeline === 1 || promotion !== null) return null;
  const recorded = ofPresentCluster(lastSlotHistory, view.consul.keys, view.nowWallMs);
  if (recorded.some(({ timeline }) => timeline === look.timeline)) return null;
  const unverified = slotsInDoubt(view, look);
  return unverified === null || unverified.slots.length === 0 ? null : { unverified, ...writableAt(view, look, null) };
}

function slotsInDoubt(view: View, look: ServerLook): Unverified | null {
  const { memory, local } = view;
  if (look.skipWindow?.isRestore === true) return { timeline: look.timeline - 1, slots: look.skipWindow.slots };
  const status = memory.arrivals?.formerStatus ?? memory.lastStatus;
  if (status?.extras == null || status.extras.timeline >= look.timeline) return null;
  const end = finalPosition(view, look, status);
  if (end !== null && hasReached(beginningOf(local, look), end)) return null;
  return { timeline: status.extras.timeline, slots: [...status.extras.logical.keys()] };
}
