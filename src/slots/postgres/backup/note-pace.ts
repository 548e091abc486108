import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { tableSyncSlotPattern } from '../../../domain/slot.ts';
import { isTemplateName } from '../../../domain/template.ts';
import type { SlotRow } from '../../../postgres/sql/look.ts';

/** Slots are backed up from this version on. It has `MATERIALIZED`, and `pg_copy_logical_replication_slot`, which tests restored slots. */
export const slotBackupsSince = 13;

/** The shortest time between two notes: after any change, and after a change of positions only. */
const leastMs = 2_000;
const positionsMs = 5_000;
/** Unchanged slots are noted again after this much WAL. From that, a restore sees whether an agent was still writing notes. */
const againBytes = 64n * 1024n * 1024n;
/** More than an idle PostgreSQL writes by itself: a checkpoint, and the list of running transactions. */
const idleBytes = 512n;
/** Notes may take a twentieth of the WAL, or a byte per millisecond (86 MB a day), so that many slots do not fill the archive. */
const othersShare = 20n;

/** The state of the slots in the last note. */
export interface Written {
  readonly atMs: number;
  readonly lsn: Lsn;
  readonly names: string;
  /** What must not be out of date: which catalog rows the slots hold, and which slots are invalid. */
  readonly holds: string;
  readonly positions: string;
  /** The size of that note. */
  readonly bytes: number;
}

export type Seen = Omit<Written, 'bytes'>;

/** The columns of a slot that decide whether a note is written. */
export type NotedRow = Pick<
  SlotRow,
  | 'name'
  | 'type'
  | 'temporary'
  | 'catalogXmin'
  | 'restartLsn'
  | 'confirmedFlushLsn'
  | 'walStatus'
  | 'conflicting'
  | 'invalidationReason'
>;

/** `slots`: those for which `isWorthSaving` is true. */
export function seenNow(slots: readonly NotedRow[], lsn: Lsn, atMs: number): Seen {
  return {
    atMs,
    lsn,
    names: slots.map(({ name }) => name).join(),
    holds: slots.map((slot) => `${slot.catalogXmin} ${isInvalid(slot)}`).join(),
    positions: slots.map(({ restartLsn, confirmedFlushLsn }) => `${restartLsn} ${confirmedFlushLsn}`).join(),
  };
}

/**
 * Whether a new note is worth its restore points. These are WAL, too: `archive_timeout` archives a whole file for one,
 * consumers confirm it, and PostgreSQL logs the running transactions again. So none is written if no other WAL has come
 * since the last one, or if the present WAL file is still empty. Nothing is lost by that, because catalog rows are not
 * removed without WAL, either.
 */
export function isNews(before: Written, now: Seen, segmentBytes: bigint): boolean {
  if (before.names !== now.names) return true;
  const others = now.lsn - before.lsn;
  if (others <= idleBytes || now.lsn % segmentBytes <= idleBytes) return false;
  return before.holds !== now.holds || before.positions !== now.positions || others > againBytes;
}

export function isTooSoon(before: Written, now: Seen): boolean {
  const { bytes } = before;
  const sinceMs = now.atMs - before.atMs;
  if (sinceMs < leastMs) return true;
  if (before.names !== now.names) return false;
  if (before.holds === now.holds && sinceMs < positionsMs) return true;
  return sinceMs < bytes && now.lsn - before.lsn < othersShare * BigInt(bytes);
}

/** A slot without a position is still being made. */
export function isWorthSaving({ name, type, temporary, confirmedFlushLsn }: NotedRow): boolean {
  if (type !== 'logical' || temporary || isTemplateName(name) || tableSyncSlotPattern.test(name)) return false;
  return confirmedFlushLsn !== null;
}

export function isInvalid({ restartLsn, walStatus, conflicting, invalidationReason }: NotedRow): boolean {
  return restartLsn === null || walStatus === 'lost' || conflicting === true || invalidationReason !== null;
}

export function positionOf(text: string | null): Lsn {
  return text === null ? 0n : (parseLsn(text) ?? 0n);
}
