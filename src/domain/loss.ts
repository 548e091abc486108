import type { SlotHistoryEntry } from './cluster.ts';
import { maxLsn, minLsn } from './lsn.ts';
import type { Gap } from './slot.ts';

/** `LostSlot.why` of a declared slot that somebody has dropped. The drop of an undeclared slot is no loss. */
export const droppedOnPrimary = 'it was dropped on the primary';

/** Whether there is evidence that the slot cannot deliver this range. */
export function isProved({ isGuess, isUnproved }: Gap): boolean {
  return isGuess !== true && isUnproved !== true;
}

/** Whether the entry records a loss that is not marked as acknowledged. */
export function awaitsAcknowledgement({ lossId, isAcknowledged }: SlotHistoryEntry): boolean {
  return lossId !== undefined && isAcknowledged !== true;
}

/** As many as a cluster can have. */
const mostSlots = 1_000;

/** One entry in the place of these, with a range for each slot that covers all its gaps. It has the ID of the newest. */
export function foldedLosses(entries: readonly SlotHistoryEntry[]): readonly SlotHistoryEntry[] {
  const newest = entries.at(-1);
  if (newest?.lossId === undefined) return entries;
  const { timeline, leader, timestamp, lossId } = newest;
  const bySlot = Map.groupBy(
    entries.flatMap(({ gaps }) => gaps),
    ({ slot }) => slot,
  );
  const gaps = [...bySlot.values()].slice(0, mostSlots).map((ofSlot) => ofSlot.reduce(covering));
  return [{ timeline, leader, timestamp, slots: [], gaps, lossId }];
}

function covering(first: Gap, next: Gap): Gap {
  return {
    slot: first.slot,
    from: minLsn(first.from, next.from),
    to: first.to === null || next.to === null ? null : maxLsn(first.to, next.to),
    why: 'it has several gaps within that range, too many to keep each record',
    ...(isProved(first) || isProved(next) ? {} : { isUnproved: true }),
  };
}
