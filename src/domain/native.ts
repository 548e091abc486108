import type { Lsn } from './lsn.ts';

/** The position of a synchronised slot when this standby first saw it on the present timeline, for this incarnation. */
export interface SyncedFrom {
  readonly incarnation: Lsn;
  /** The end of the primary's WAL when its slot was first seen with `two_phase`: an upper bound of its `two_phase_at`. */
  readonly twoPhaseBy?: Lsn;
  readonly position: Lsn;
  readonly sinceMs: number;
  /**
   * It is proven not to be past its consumer: the primary's slot has reached this position, or PostgreSQL has moved this one
   * since.
   */
  readonly isConfirmed: boolean;
}

/** A slot on a primary that nobody uses. */
export interface IdleSlot {
  /** Whether the last check at this position proved that it has no undelivered changes; absent = not checked. */
  readonly isDrained?: boolean;
  readonly position: Lsn;
  /** Since when it has this position. */
  readonly sinceMs: number;
  readonly tried: IdleSlotMove | null;
}

/** The last attempt to move an idle slot; `count`: how many there were for these waiting standbys. */
export interface IdleSlotMove {
  readonly count: number;
  readonly atMs: number;
  /** False = the slot still holds changes for its consumer. */
  readonly moved: boolean;
  readonly waiting: readonly string[];
}

/** Why a slot that PostgreSQL synchronises to this standby is not usable yet. */
export type SyncedSlotFlaw = 'missing' | 'temporary' | 'unproven';

/** What must be remembered for PostgreSQL's own synchronisation of slots (`native-memory.ts`). */
export interface NativeMemory {
  /** Standby: the timeline for which `synced` and `waiting` are valid. */
  readonly timeline: number | null;
  readonly synced: ReadonlyMap<string, SyncedFrom>;
  /** Standby: the slots that PostgreSQL has not made usable yet, and since when this set and its states are unchanged. */
  readonly waiting: { readonly slots: ReadonlyMap<string, SyncedSlotFlaw>; readonly sinceMs: number };
  /** Standby: where those slots begin on the primary, as one text, and since when that is unchanged. */
  readonly waitingFor: { readonly starts: string; readonly sinceMs: number };
  /** Standby: when slots were last synchronised on our request. */
  readonly syncedAtMs: number | null;
  /** Standby: whether the synchronization has reached this timeline's primary since the present copies got the `failover` mark. */
  readonly hasPassedTrial: boolean;
  /** Standby: since when a synchronised slot lags behind the published position although its WAL is here; null = none does. */
  readonly behindSinceMs: number | null;
  /** Standby: when settings were changed that still show no effect, so that the agent does not repeat a change in a loop. */
  readonly settings: ReadonlyMap<string, number>;
  /** Standby: when it was last seen to stream from another standby; null = never in this run of the agent. */
  readonly cascadeUntilMs: number | null;
  /** Since when this standby has streamed from another one; null = it does not. */
  readonly cascadeSinceMs: number | null;
  /** Standby: whether it has streamed from a leader in this run of the agent. */
  readonly hasFollowedLeader: boolean;
  /** Primary: slots that had the `failover` mark before the promotion and have lost it. */
  readonly marked: readonly string[];
  /**
   * Primary: slots that this run of the agent created and nobody has used since, with their positions. No consumer can have a
   * position of its own to compare.
   */
  readonly unread: ReadonlyMap<string, Lsn>;
  /** Primary: logical slots that nobody uses. */
  readonly idle: ReadonlyMap<string, IdleSlot>;
}
