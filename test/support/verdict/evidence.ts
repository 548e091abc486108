// What a test has observed, as plain values. All times are milliseconds of one clock. An absent field was not observed, and the
// checks that need it are reported as not checked.

import type { Lsn } from '../../../src/domain/lsn.ts';
import type { Gap, Undone } from '../../../src/domain/slot.ts';

/** A period in which one server accepted writes without a restart or a demotion in between. */
export interface WritableRun {
  readonly server: string;
  /** The server was writable at this time or earlier. */
  readonly firstAnsweredAtMs: number;
  /** The server was writable at this time or later. */
  readonly lastRequestedAtMs: number;
  /** The position of the first write that the witness committed; absent if it does not write. */
  readonly firstWrite?: Lsn | undefined;
}

/** A row whose COMMIT has returned. */
export interface AcknowledgedRow {
  readonly id: number;
  /**
   * Bounds of its commit record: `pg_current_wal_insert_lsn()` inside the transaction and after it. `to` is null if the second
   * was not read. Without bounds, the row cannot be compared with a gap.
   */
  readonly commit?: { readonly from: Lsn; readonly to: Lsn | null };
}

export interface ConsumerEvidence {
  readonly slot: string;
  /** Read after the consumer has had time to catch up. */
  readonly received: ReadonlySet<number>;
  /** Rows with a lower id were written before the slot existed. */
  readonly firstRow?: number;
  /** Set if the consumer was stopped: it was not expected to read rows with a higher id. */
  readonly lastRow?: number;
}

/** One table with numbered rows. Some should be written after the last fault, or a lost slot has nothing to miss. */
export interface TableEvidence {
  readonly acknowledged: readonly AcknowledgedRow[];
  /** The ids on the final primary, read after `acknowledged`. */
  readonly kept: ReadonlySet<number>;
  readonly consumers: readonly ConsumerEvidence[];
}

/** A period in which a client kept trying to write, and the times at which it succeeded. */
export interface WritePeriod {
  readonly fromMs: number;
  readonly toMs: number;
  readonly acceptedAtMs: readonly number[];
}

/** The fields of `GET /failover-outlook` that predict something. */
export interface Prediction {
  readonly successor: string | null;
  readonly or_else: readonly string[];
  readonly takes_over_ms: number | null;
  readonly after_host_loss_ms: number | null;
  readonly standbys: readonly {
    readonly member: string;
    readonly slots: readonly { readonly slot: string; readonly outcome: string }[];
  }[];
}

/** The outlook just before the primary failed, and what followed. */
export interface Failover {
  readonly predicted: Prediction;
  /** Null = no member took over. */
  readonly successor: string | null;
  /** From the failure to the takeover. `host`: the agent failed too, so its session had to expire. */
  readonly took?: { readonly ms: number; readonly after: 'server' | 'host' };
  /** What `slot_history` records for this promotion. */
  readonly slots?: { readonly withGap: readonly string[]; readonly ready: readonly string[] };
}

/** A writable server at one moment. */
export interface PrimarySample {
  readonly server: string;
  /** Its valid logical slots, read by SQL. */
  readonly slots: readonly string[];
  /** The health of the cluster just after that; null = not known. */
  readonly health: string | null;
}

/** What each report says at the end of a test. `subjects`: those of its warnings and errors. */
export interface Reports {
  readonly status: { readonly health: string; readonly subjects: readonly string[] };
  readonly doctor: { readonly health: string; readonly subjects: readonly string[] };
  readonly page: { readonly health: string; readonly hasTasks: boolean };
  readonly metric: string;
  /** Absent = the member registers no service. */
  readonly check?: {
    readonly status: string;
    readonly output: string;
    readonly hasLostCopy: boolean;
    /** The statuses below the health that it may have, because a passing state must last first. */
    readonly untilLasting?: readonly string[];
  };
}

export interface Evidence {
  /** In order of time, one a second, and one as soon as a server becomes writable. */
  readonly primaries?: readonly PrimarySample[];
  readonly reports?: Reports;
  readonly runs?: readonly WritableRun[];
  readonly tables?: readonly TableEvidence[];
  /** The gaps in `slot_history`. Empty = it was read and has none. */
  readonly gaps?: readonly Gap[];
  /** The `undone` ranges in `slot_history`. */
  readonly undone?: readonly Undone[];
  /** The slots for which `slot_history` says that `undone` may be incomplete. */
  readonly unverified?: readonly string[];
  readonly writes?: readonly WritePeriod[];
  readonly failovers?: readonly Failover[];
}

/** What a scenario permits. */
export interface Allowance {
  /** The longest permitted time without an accepted write. */
  readonly withoutWritesMs?: number;
  /** How many acknowledged rows may be lost: 0 by default, `Infinity` for a failover with asynchronous replication. */
  readonly lostRows?: number;
  /** The only slots that the scenario can damage: a gap in any other is false. If absent, only the consumers' rows decide. */
  readonly gapsIn?: readonly string[];
  /** How much later than predicted a takeover may come; 5 s by default. */
  readonly takeoverSlackMs?: number;
}
