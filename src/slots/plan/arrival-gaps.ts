import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import type { Arrival } from '../../domain/consumer-memory.ts';
import { isProved } from '../../domain/loss.ts';
import { hasReached, isPast, type Lsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../domain/server.ts';
import type { Gap } from '../../domain/slot.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { beginningOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { furthestRead } from '../view/positions.ts';
import { withUndone } from './unverified.ts';

/** Where clients could first commit after this promotion. Without a verified skip, that is the beginning of the timeline. */
export function writableAt(view: View, look: ServerLook, reached: Lsn | null): Pick<SlotHistoryEntry, 'writableFrom'> {
  const { skipWindow: window, currentLsn } = look;
  if (window?.commits !== 'none' || currentLsn === null) {
    const writableFrom = beginningOf(view.local, look) ?? reached;
    return writableFrom === null ? {} : { writableFrom };
  }
  // Behind the write barrier, a skip continues to the end of its last segment.
  const hasSkipped = mandateOf(view.self).promotes && window.beyond > window.from;
  const step = BigInt(hasSkipped ? (look.settings.walSegmentBytes ?? defaultWalSegmentBytes) : 1);
  return { writableFrom: minLsn(currentLsn, maxLsn(window.from, ((window.beyond + step - 1n) / step) * step)) };
}

const reasons = {
  seen: 'its consumer resumed at a position that it had not received from this server, and skipped the commits before it',
  unseen:
    'its consumer resumed while the agent was not running, at a position that it may not have received from this server',
} as const;

/**
 * The missing gap records of consumers that resumed above the position at which this timeline was opened for writes. The WAL
 * skip rests on an estimate, and PostgreSQL sends them nothing that commits below their position (S9).
 */
export function arrivalGaps(view: View, look: ServerLook): readonly Gap[] {
  const { arrivals, lastSlotHistory, promotion } = view.memory;
  // The promotion's own entry comes first, because it says where writes began.
  if (arrivals === null || promotion !== null) return [];
  const entries = lastSlotHistory.filter(({ timeline }) => timeline === look.timeline);
  const opened = entries.findLast(({ writableFrom }) => writableFrom !== undefined);
  // If the opening is unknown, a gap begins at the slot's own position, which is the widest range.
  const writableFrom = opened?.writableFrom ?? beginningOf(view.local, look) ?? 0n;
  const recorded = entries.flatMap(({ gaps }) => gaps);
  const isRecorded = (wanted: BoundedGap): boolean => recorded.some((gap) => covers(gap, wanted));
  // After a promotion by another tool, a consumer that was known to be ahead has its gap already, if the skip has passed it.
  const passed = arrivals.formerStatus === null ? null : furthestRead(arrivals.formerStatus);
  const isForeseen = (slot: string, start: Lsn): boolean =>
    hasReached(passed, start) && isPast(view.memory.positions.skipped.get(slot)?.read, writableFrom);
  // A consumer may have stayed away for several failovers. Its gap then begins at the first of them.
  const arrived = new Map([...arrivals.ahead, ...arrivals.first]);
  const gaps = new Map<string, BoundedGap>();
  const add = (opening: Lsn, [slot, arrival]: readonly [string, Arrival]): void => {
    const key = `${slot} ${arrival.start}`;
    if (gaps.has(key)) return;
    const range = { slot, from: maxLsn(arrival.position, opening), to: arrival.start };
    const isInDoubt = mayHaveReadHere(arrival, opening);
    gaps.set(key, isInDoubt ? { ...range, why: reasons.unseen, isUnproved: true } : { ...range, why: reasons.seen });
  };
  for (const entry of lastSlotHistory)
    for (const arrival of fromFormerPrimary(view, look, entry, arrived))
      add(entry.writableFrom ?? writableFrom, arrival);
  for (const arrival of arrivals.ahead) add(writableFrom, arrival);
  return [...gaps.values()].filter((gap) => gap.from < gap.to && !isRecorded(gap) && !isForeseen(gap.slot, gap.to));
}

type BoundedGap = Gap & { readonly to: Lsn };

function covers(recorded: Gap, wanted: BoundedGap): boolean {
  const { slot, from, to } = wanted;
  if (recorded.slot !== slot || recorded.to === null) return false;
  // Proof of what was only possible is news.
  if (isProved(wanted) && !isProved(recorded)) return false;
  return recorded.to === to || (recorded.from <= from && recorded.to > to);
}

/** Whether the consumer can have its position from this server, which has sent nothing before its `opening` for writes. */
function mayHaveReadHere({ start, mayBeFromHere }: Arrival, opening: Lsn): boolean {
  return mayBeFromHere === true && start > opening;
}

/** The entry of a promotion, with what the consumers' start positions show about the former primary. */
export function withArrivals(view: View, look: ServerLook, entry: SlotHistoryEntry): SlotHistoryEntry {
  const from = branchOf(view, look, entry);
  const seen = view.memory.arrivals?.first;
  if (from === null || seen === undefined) return entry;
  const opening = entry.writableFrom ?? from;
  const first = new Map([...seen].filter(([, arrival]) => !mayHaveReadHere(arrival, opening)));
  const resumed = resuming(view, entry, from, first).map(([slot]) => slot);
  if (resumed.length === 0) return entry;
  const undone = fromFormerPrimary(view, look, entry, first).map(([slot, { start }]) => ({ slot, from, to: start }));
  return { ...withUndone(entry, undone), resumed: [...(entry.resumed ?? []), ...resumed] };
}

/** Where the entry's timeline began; null = that is unknown, or it is not a promotion in this server's history. */
function branchOf({ local: { history }, memory }: View, look: ServerLook, entry: SlotHistoryEntry): Lsn | null {
  if (history?.timeline !== look.timeline || (entry.unverified === undefined && entry.undone === undefined))
    return null;
  const isEarlier =
    entry.writableFrom !== undefined && history.switches.some(({ timeline }) => timeline === entry.timeline);
  // A major upgrade restarts the numbering of timelines.
  const isReused = memory.lastSlotHistory.some(
    (other) =>
      other.timeline === entry.timeline && other.writableFrom !== undefined && other.timestamp > entry.timestamp,
  );
  if (isReused || (entry.timeline !== look.timeline && !isEarlier)) return null;
  return history.switches.findLast(({ timeline }) => timeline < entry.timeline)?.lsn ?? null;
}

/** The arrivals on slots that are not known to have been used since the entry's promotion. */
function resuming(
  { memory }: View,
  { unverified, undone = [], resumed = [] }: SlotHistoryEntry,
  branch: Lsn,
  arrived: ReadonlyMap<string, Arrival>,
): readonly (readonly [string, Arrival])[] {
  const unread = [...arrived].filter(([slot, { start }]) => (memory.arrivals?.initial.get(slot) ?? start) <= branch);
  if (unread.length === 0) return [];
  const awaited = new Set([...(unverified?.slots ?? []), ...undone.map(({ slot }) => slot)]);
  for (const slot of resumed) awaited.delete(slot);
  return unread.filter(([slot]) => awaited.has(slot));
}

/**
 * The consumers whose first connection after a promotion asked for a position beyond the branch point. They can have that position
 * only from the former primary, even if the WAL here has passed it meanwhile.
 */
function fromFormerPrimary(
  view: View,
  look: ServerLook,
  entry: SlotHistoryEntry,
  arrived: ReadonlyMap<string, Arrival>,
): readonly (readonly [string, Arrival])[] {
  const branch = branchOf(view, look, entry);
  const beyond =
    branch === null ? [] : resuming(view, entry, branch, arrived).filter(([, { start }]) => start > branch);
  if (beyond.length === 0) return [];
  const { unverified, undone = [] } = entry;
  // A position beyond the former primary's reported end comes from a connection that no poll has seen.
  const limits = new Map(undone.map(({ slot, to }) => [slot, to + lastRecordBytes]));
  const unlimited = new Set(unverified?.end === undefined ? unverified?.slots : []);
  if (unverified?.end !== undefined)
    for (const slot of unverified.slots) limits.set(slot, unverified.end + lastRecordBytes);
  return beyond.filter(([slot, { start }]) => unlimited.has(slot) || hasReached(limits.get(slot), start));
}

/** A reported end can lie within the last record. */
const lastRecordBytes = 256n;
