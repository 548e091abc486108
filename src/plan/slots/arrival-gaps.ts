import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import type { Arrival } from '../../domain/consumer-memory.ts';
import { type Lsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../domain/server.ts';
import type { Gap } from '../../domain/slot.ts';
import { beginningOf } from '../../view/select.ts';
import { furthestRead } from '../../view/slots/positions.ts';
import type { Promotion, View } from '../../view/view.ts';
import { withUndone } from './unverified.ts';

/** Where clients could first commit after this promotion. Without a verified skip, that is the beginning of the timeline. */
export function writableAt(
  view: View,
  look: ServerLook,
  { before }: Promotion,
): Pick<SlotHistoryEntry, 'writableFrom'> {
  const { skipWindow: window, currentLsn } = look;
  if (window?.commits !== 'none' || currentLsn === null) {
    const writableFrom = beginningOf(view.local, look) ?? before.reached;
    return writableFrom === null ? {} : { writableFrom };
  }
  // Behind the write barrier, a skip continues to the end of its last segment.
  const hasSkipped = view.self.ha === 'manage' && window.beyond > window.from;
  const step = BigInt(hasSkipped ? (look.settings.walSegmentBytes ?? defaultWalSegmentBytes) : 1);
  return { writableFrom: minLsn(currentLsn, maxLsn(window.from, ((window.beyond + step - 1n) / step) * step)) };
}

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
  const writableFrom = opened?.writableFrom ?? beginningOf(view.local, look) ?? 0n;
  const why =
    'its consumer resumed at a position that it had not received from this server, and skipped what was committed below it';
  const isRecorded = ({ slot, from, to }: Gap): boolean =>
    entries.some(({ gaps }) =>
      gaps.some((gap) => gap.slot === slot && (gap.to === to || (gap.from <= from && (gap.to ?? 0n) > (to ?? 0n)))),
    );
  // After a promotion by another tool, a consumer that was known to be ahead has its gap already, if the skip has passed it.
  const passed = (arrivals.formerStatus === null ? null : furthestRead(arrivals.formerStatus)) ?? 0n;
  const isForeseen = (slot: string, start: Lsn): boolean =>
    start <= passed && (view.memory.positions.skipped.get(slot)?.read ?? 0n) > writableFrom;
  return [...(opened === undefined ? [] : fromFormerPrimary(view, look, opened)), ...arrivals.ahead]
    .map(([slot, { position, start }]) => ({ slot, from: maxLsn(position, writableFrom), to: start, why }))
    .filter((gap) => gap.from < gap.to && !isRecorded(gap) && !isForeseen(gap.slot, gap.to));
}

/** The entry of this timeline's promotion, with what the consumers' start positions show about the former primary. */
export function withArrivals(view: View, look: ServerLook, entry: SlotHistoryEntry): SlotHistoryEntry {
  const from = beginningOf(view.local, look);
  if (entry.timeline !== look.timeline || from === null) return entry;
  return withUndone(
    entry,
    fromFormerPrimary(view, look, entry).map(([slot, { start }]) => ({ slot, from, to: start })),
  );
}

/**
 * The consumers whose first connection on this timeline asked for a position beyond its beginning. They can have that position
 * only from the former primary, even if the WAL here has passed it meanwhile.
 */
function fromFormerPrimary(
  view: View,
  look: ServerLook,
  { unverified, undone = [] }: SlotHistoryEntry,
): readonly (readonly [string, Arrival])[] {
  const { arrivals } = view.memory;
  const beginning = beginningOf(view.local, look);
  if (arrivals === null || beginning === null || (unverified === undefined && undone.length === 0)) return [];
  // A position beyond the former primary's reported end comes from a connection that no poll has seen.
  const limits = new Map(undone.map(({ slot, to }) => [slot, to + lastRecordBytes]));
  const unlimited = new Set(unverified?.end === undefined ? unverified?.slots : []);
  if (unverified?.end !== undefined)
    for (const slot of unverified.slots) limits.set(slot, unverified.end + lastRecordBytes);
  return [...arrivals.first].filter(([slot, { start }]) => {
    const wasUnread = (arrivals.initial.get(slot) ?? start) <= beginning;
    return wasUnread && start > beginning && (unlimited.has(slot) || start <= (limits.get(slot) ?? 0n));
  });
}

/** A reported end can lie within the last record. */
const lastRecordBytes = 256n;
