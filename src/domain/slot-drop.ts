import type { Lsn } from './lsn.ts';

/** The record of a slot that was dropped on a primary, in the key `slot_history`. */
export interface SlotDrop {
  readonly slot: string;
  readonly type: 'logical' | 'physical';
  /**
   * `planned`: written before the agent drops the slot, then confirmed as `dropped` or withdrawn. `vanished`: something other
   * than the agent dropped it.
   */
  readonly state: 'planned' | 'dropped' | 'vanished';
  /** `LogicalSlotReport.incarnation`; null for a physical slot. */
  readonly incarnation: Lsn | null;
  /** The last known confirmed (logical) or restart (physical) position; null = the slot had none. */
  readonly from: Lsn | null;
  /** The end of the WAL at that time. Equal to `from` if the slot had no undelivered changes. */
  readonly to: Lsn | null;
  readonly why: string;
}

/** A slot that the configuration no longer asks for, and that is still protected. */
export interface RetiringSlot {
  readonly type: 'logical' | 'physical';
  /** When its grace period began, by the clock of the leader at that time. */
  readonly sinceWallMs: number;
}

/** The slots that an operator has removed explicitly: name → incarnation; null = physical, or not published at that time. */
export type Removals = ReadonlyMap<string, Lsn | null>;

/** The last moment of the year 9999. A later time in a key is an error, and may not fit into a Date. */
export const latestWallMs = 253_402_300_799_000;
