import type { Lsn } from './lsn.ts';

/** The primary's report on the consumer of one logical slot. It is only shown: no decision depends on it. */
export interface ConsumerReport {
  /** Whether a replication connection holds the slot. A consumer that polls with SQL functions has none. */
  readonly isConnected: boolean;
  readonly sinceWallMs: number;
  /** False = the agent did not see the change, so the state has lasted at least since `sinceWallMs`. */
  readonly isSinceExact: boolean;
  /** Of the present connection, or else of the last one; null = not known, or a Unix socket. */
  readonly clientAddress: string | null;
  readonly applicationName: string | null;
  /** Once the WAL ends here, a checkpoint invalidates the slot for `max_slot_wal_keep_size`; null = no limit applies. */
  readonly invalidAt: Lsn | null;
  /** Bytes per second by which the slot approaches that limit; 0 = it does not, or that is not known yet. */
  readonly growth: number;
}

/** The end of the WAL and the restart positions of the logical slots at one moment. */
export interface RetentionSample {
  readonly atMs: number;
  readonly end: Lsn;
  readonly restarts: ReadonlyMap<string, Lsn>;
}

/** What a primary remembers in order to report on its consumers. */
export interface ConsumerWatch {
  readonly reports: ReadonlyMap<string, ConsumerReport>;
  /** Oldest first. Empty without `max_slot_wal_keep_size`. */
  readonly samples: readonly RetentionSample[];
}

/** The counterpart of `safe_wal_size` in `pg_replication_slots`, but never negative; null = no limit applies. */
export function safeWalBytes({ invalidAt }: ConsumerReport, end: Lsn): number | null {
  return invalidAt === null ? null : Math.max(0, Number(invalidAt - end));
}

/** The estimated time until the slot exceeds the limit; 0 = it has, null = it is not approaching one. */
export function secondsToInvalidation(report: ConsumerReport, end: Lsn): number | null {
  const bytes = safeWalBytes(report, end);
  if (bytes === null || bytes === 0) return bytes;
  return report.growth === 0 ? null : Math.ceil(bytes / report.growth);
}

/** With less time left than this, an operator must act. */
export const invalidationAlarmSeconds = 3_600;
