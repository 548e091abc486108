import { type Lsn, maxLsn } from './lsn.ts';

const mebibyte = 1024n * 1024n;

/** How much WAL a leader may write at the beginning of a burst, before it notices the higher rate. */
export const leastAheadBytes = 32n * mebibyte;
/** Skipped WAL files must be written completely. At 100 MB/s, a whole lease's worth would keep a new primary closed for seconds. */
export const mostAheadBytes = 512n * mebibyte;

/** The WAL between a promotion and the end of its skip. A consumer that was ahead misses what commits there. */
export interface SkipWindow {
  readonly from: Lsn;
  readonly beyond: Lsn;
  /** The logical slots that the server had when it was promoted. */
  readonly slots: readonly string[];
  /** `unknown`: the WAL could not be read. */
  readonly commits: 'none' | 'some' | 'unknown';
  /** `restore-slots` made the skip. */
  readonly isRestore?: true;
}

/** A part of the history of a timeline. A record begins at `from`. */
export interface TimelineRange {
  readonly timeline: number;
  readonly segmentBytes: number;
  readonly from: Lsn;
  readonly to: Lsn;
}

/** Skipped WAL that must not count against `max_slot_wal_keep_size`: `bytes` more are kept until every slot is past `until`. */
export interface WalReserve {
  readonly until: Lsn;
  readonly bytes: bigint;
}

/** A reserve that is in effect on a server. */
export interface HeldReserve extends WalReserve {
  /** The `max_slot_wal_keep_size` to which it was added. */
  readonly limitBytes: bigint;
  readonly sinceWallMs: number;
}

/** The reserve that also covers a skip from `end` past `beyond`. A skip ends at the next segment boundary. */
export function reserveWithSkip(held: WalReserve | undefined, end: Lsn, beyond: Lsn, segmentBytes: number): WalReserve {
  const { until, bytes } = held ?? { until: 0n, bytes: 0n };
  const added = beyond - maxLsn(end, until);
  return added <= 0n ? { until, bytes } : { until: beyond, bytes: bytes + added + BigInt(segmentBytes) };
}

/** Reports a precaution that failed. The promotion continues, because the cluster needs a primary. */
export type SkipWarning = (text: string) => void;

/** WAL that a new primary has skipped (S9). Standbys must receive it, but it holds no change. */
export interface SkippedWal {
  readonly from: Lsn;
  readonly to: Lsn;
}
