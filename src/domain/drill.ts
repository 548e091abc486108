import type { Lsn } from './lsn.ts';

/**
 * What a drill found for one slot. `different` and `not_usable` are failures. `not_checked` is a limit of the drill, and says
 * nothing about the slot.
 */
export type DrillOutcome = 'identical' | 'different' | 'not_usable' | 'not_checked';

/** The WAL after `from`, up to and including `to`. */
export interface WalRange {
  readonly from: Lsn;
  readonly to: Lsn;
}

export interface SlotDrill {
  readonly slot: string;
  readonly outcome: DrillOutcome;
  /** How many transactions were compared and found equal. */
  readonly transactions: number;
  /** Null = nothing was compared. */
  readonly range: WalRange | null;
  /** WAL after `range` that was not decoded, because of the drill's limit. */
  readonly skippedBytes: number;
  /** The output plugin that decoded the range, which need not be the slot's own; null = nothing was decoded. */
  readonly plugin: string | null;
  /** The first difference, PostgreSQL's error, or the drill's limit. Never contains row data. Null = `identical`. */
  readonly reason: string | null;
  /** What the operator can do about `reason`. */
  readonly remedy: string | null;
  /** The failure is a present state of the standby, such as a setting or a permission, which can end while the copy stays. */
  readonly isOfState?: true;
  /** The WAL that the copy needs is damaged or missing before this position. */
  readonly damagedBefore?: Lsn;
}

/** One drill on one standby. */
export interface DrillResult {
  readonly startedAtWallMs: number;
  readonly durationMs: number;
  /** The disk space that the throw-away server took; 0 = none was made. */
  readonly diskBytes: number;
  readonly slots: readonly SlotDrill[];
}

/** Whether the drill has shown that the slot would not survive a promotion of this standby. */
export function isFailed({ outcome }: Pick<SlotDrill, 'outcome'>): boolean {
  return outcome === 'different' || outcome === 'not_usable';
}
