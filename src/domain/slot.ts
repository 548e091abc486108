import type { LastDrill } from './last-drill.ts';
import type { Lsn } from './lsn.ts';
import { codeOf, type Reason } from './reason.ts';
import type { Xid } from './xid.ts';

/** PostgreSQL's rule for slot names (`ReplicationSlotValidateName`). */
export const slotNamePattern = /^[a-z0-9_]{1,63}$/;

/** Slots that a subscription creates to synchronize a table: see `table-sync.ts`. */
export const tableSyncSlotPattern = /^pg_[0-9]+_sync_[0-9]+_[0-9]+$/;

/**
 * Whether PostgreSQL creates and drops a slot of this name itself: for a table synchronization, or from 19 on for conflict detection.
 * Nobody can usefully declare one.
 */
export function isInternalSlotName(name: string): boolean {
  return name === 'pg_conflict_detection' || tableSyncSlotPattern.test(name);
}

/**
 * The name of a member's physical slot, by Patroni's rule. Letters become lower case, `-` and `.` become `_`, and other
 * characters their code point in decimal (`u0058`). At most 63 characters. Two members can get the same name.
 * For the name in an existing cluster, use `memberSlotIn`.
 */
export function slotNameFromMemberName(member: string): string {
  return member
    .toLowerCase()
    .replaceAll(/[-.]/g, '_')
    .replaceAll(/[^a-z0-9_]/gu, spelledOut)
    .slice(0, 63);
}

/** Patroni's replacement for a character that a name cannot contain. */
export function spelledOut(char: string): string {
  return `u${String(char.codePointAt(0)).padStart(4, '0')}`;
}

/** `pg_replication_slots.wal_status`; null on a slot that reserves nothing. */
export type WalStatus = 'reserved' | 'extended' | 'unreserved' | 'lost';

/** A logical slot as its server reports it, and what the agent reads about it on disk. */
export interface LogicalSlot {
  readonly type: 'logical';
  readonly name: string;
  readonly database: string;
  readonly plugin: string;
  readonly confirmedFlushLsn: Lsn | null;
  readonly restartLsn: Lsn | null;
  readonly catalogXmin: Xid | null;
  readonly active: boolean;
  readonly temporary: boolean;
  readonly twoPhase: boolean;
  /** With `twoPhase`: where two-phase decoding began; 0 = the slot does not say. Absent = the agent could not read it. */
  readonly twoPhaseAt?: Lsn;
  /** On a standby, where `twoPhaseAt` is 0: the WAL from `restartLsn` to here has no PREPARE record. Absent = not searched. */
  readonly noPrepareBefore?: Lsn;
  readonly walStatus: WalStatus | null;
  /** Why PostgreSQL has invalidated the slot, in PostgreSQL's terms if it has any; null = it is valid. */
  readonly invalidation: string | null;
  /** PostgreSQL 17+: marked for PostgreSQL's own synchronisation. */
  readonly failover: boolean;
  /** PostgreSQL 17+: made by PostgreSQL's own synchronisation (stays true after a promotion). */
  readonly synced: boolean;
  /** PostgreSQL 19+: why its own synchronisation last skipped the slot; absent = it did not. */
  readonly syncSkipped?: string;
  /**
   * Identifies the slot on disk, also after a restart of the server. A later slot of the same name has another identity. Null =
   * the agent could not read it.
   */
  readonly identity: string | null;
  /** Whether the serialized snapshot of `restartLsn` is on this server's disk; null = the agent could not check. */
  readonly snapshotOnDisk: boolean | null;
  /**
   * Whether decoding from `restartLsn` needs no snapshot, because the WAL shows that no transaction ran there. Null = not
   * checked, since the snapshot exists, or the agent could not check.
   */
  readonly startsWithoutSnapshot: boolean | null;
  /** Whether the WAL segment with `restartLsn` is on disk, and on a standby all replayed ones after it; null = the agent could not check. */
  readonly walOnDisk: boolean | null;
  /** Absent on a primary, and where the agent cannot read the data directory. */
  readonly mappings?: MappingState;
}

/** Whether `pg_logical/mappings` has the files for every catalog rewrite after a slot's restart position. */
export type MappingState =
  { readonly kind: 'complete' | 'checking' } | { readonly kind: 'failed'; readonly why: string };

/** Why PostgreSQL has invalidated the slot; null = it is valid. */
export function invalidationOf(slot: LogicalSlot): string | null {
  return slot.invalidation ?? (slot.walStatus === 'lost' ? 'wal_removed' : null);
}

export interface PhysicalSlot {
  readonly type: 'physical';
  readonly name: string;
  /** Null = no WAL is reserved yet, and the slot can't be advanced. */
  readonly restartLsn: Lsn | null;
  readonly xmin: Xid | null;
  readonly catalogXmin: Xid | null;
  readonly active: boolean;
  readonly temporary: boolean;
  readonly walStatus: WalStatus | null;
  /** Why PostgreSQL has invalidated the slot, whose `walStatus` is then `lost`; absent = not known to be invalidated. */
  readonly invalidation?: string;
}

export type Slot = LogicalSlot | PhysicalSlot;

/** Where a slot is after it was moved. */
export interface SlotPosition {
  /** `confirmed_flush_lsn` of a logical slot, `restart_lsn` of a physical one. */
  readonly position: Lsn;
  readonly restartLsn: Lsn | null;
  readonly catalogXmin: Xid | null;
}

/** A slot that operators declared in the cluster configuration (`slots`). */
export type DeclaredSlot =
  | {
      readonly type: 'logical';
      readonly database: string;
      readonly plugin: string;
      /** PostgreSQL 17+: the slot gets the `failover` mark with every `method`, so that PostgreSQL synchronises it. */
      readonly failover?: boolean;
      /** The slot is created only once these exist in its database. Absent = none. */
      readonly publications?: readonly string[];
    }
  | { readonly type: 'physical' };

/** The verdict on one slot on one server. Only `ready` promises that a consumer misses nothing (S2). */
export type Verdict =
  | { readonly kind: 'ready' }
  | { readonly kind: 'not_ready'; readonly reason: Reason }
  | { readonly kind: 'lost'; readonly reason: Reason }
  | { readonly kind: 'orphan'; readonly reason: Reason }
  /** On a primary: no standby has it, so the next failover loses it. */
  | { readonly kind: 'unprotected'; readonly reason: Reason }
  | { readonly kind: 'ahead'; readonly reason: Reason };

export type VerdictKind = Verdict['kind'];

/** How a logical slot gets onto a standby and moves there. */
export type Method = 'file_copy' | 'template' | 'native';

/** A verdict with the position it was given for. */
export interface SlotVerdict {
  readonly slot: string;
  readonly type: 'logical' | 'physical';
  readonly verdict: Verdict;
  /** `confirmed_flush_lsn` or `restart_lsn` on this server; null = the slot is not there or reserves nothing. */
  readonly position: Lsn | null;
  /** For a followed slot on a standby: how it gets there. Otherwise absent. */
  readonly method?: Method;
  /** For a followed slot on a standby: the last drill of this very copy. Otherwise absent. */
  readonly drill?: LastDrill;
}

/** The settings with which an operator leaves slots unprotected on purpose. */
export type Exclusion = 'ignore_slots' | 'failover_slots.synchronize_slot_names';

/** Whether the slot is unprotected by an operator's choice. Such a slot is named, but raises no alarm. */
export function isExcluded({ verdict }: Pick<SlotVerdict, 'verdict'>): boolean {
  return verdict.kind === 'unprotected' && codeOf(verdict.reason) === 'excluded';
}

/** Whether the slot's consumer could lose changes if this server were promoted. An orphan has no consumer. */
export function isUnready({ type, verdict }: SlotVerdict): boolean {
  return type === 'logical' && verdict.kind !== 'ready' && verdict.kind !== 'orphan' && !isExcluded({ verdict });
}

/**
 * A range of WAL on the old timeline that a consumer has read and the new primary never had. The consumer has changes that the
 * cluster has lost. `to`: its last known position, or the end of the former primary's WAL once that is known.
 */
export interface Undone {
  readonly slot: string;
  readonly from: Lsn;
  readonly to: Lsn;
}

/** A range of WAL that a consumer can no longer get from its slot. `to` null = not known, or still open. */
export interface Gap {
  readonly slot: string;
  readonly from: Lsn;
  readonly to: Lsn | null;
  readonly why: string;
  /** Only the slot's name was reused. Only earlier releases record this as a gap. */
  readonly isGuess?: true;
  /** It could not be verified that the slot delivers the range, but nothing shows that it does not. */
  readonly isUnproved?: true;
}

/** Whether the verdict is that of a usable copy of a slot that the primary has lost. */
export function isOnLastCopy({ verdict }: SlotVerdict): boolean {
  return verdict.kind === 'orphan' && codeOf(verdict.reason) === 'last_copy';
}

/** An advance of a copy to its consumer's last published position, around the promotion of its server. */
export interface LastAdvance {
  readonly name: string;
  readonly database: string;
  readonly target: Lsn;
  /** The WAL that it reads. */
  readonly bytes: bigint;
}

/**
 * Marks an advance as part of the catch-up, which leaves out a slot that has reached the target. `promoted`: the target
 * lies before the present timeline, so the slot may be moved although the server has just become a primary.
 */
export type CatchUp = 'standby' | 'promoted';
