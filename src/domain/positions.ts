import type { Lsn } from './lsn.ts';
import type { SkipWindow, TimelineRange } from './wal-skip.ts';

/** What a primary remembers about its consumers' positions and its own WAL (`slots/view/positions.ts`). */
export interface PositionMemory {
  /** How fast its WAL grew in the last full second. The next measurement begins from `lsn` at `atMs`. */
  readonly pace: { readonly lsn: Lsn; readonly atMs: number; readonly bytesPerSecond: number } | null;
  /** Slots whose consumers have confirmed WAL that this server does not have. */
  readonly ahead: ReadonlyMap<string, Lsn>;
  /** Slots whose consumers skip changes on this timeline up to `to`. Each had `read` beyond the end of the former timeline. */
  readonly skipped: ReadonlyMap<string, { readonly read: Lsn; readonly to: Lsn }>;
  /** The results of `check_window`. */
  readonly checked: readonly (TimelineRange & Pick<SkipWindow, 'commits'>)[];
}
