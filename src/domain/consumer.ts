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
  /** It is connected and behind, but has confirmed nothing for a while. A fast shutdown of the primary waits for it. */
  readonly isStalled?: true;
}

/** The end of the WAL and the restart positions of the logical slots at one moment. */
export interface RetentionSample {
  readonly atMs: number;
  readonly end: Lsn;
  readonly restarts: ReadonlyMap<string, Lsn>;
}

/** Since when a consumer has confirmed nothing although there was more WAL, and where the WAL ended then. */
export interface Stall {
  readonly confirmed: Lsn | null;
  readonly atMs: number;
  readonly end: Lsn;
}

/** How much WAL a logical slot retains, and what that leads to. */
export interface Retention {
  readonly bytes: number;
  /** What runs out first, and how much more WAL it allows; null = neither is known to. */
  readonly room: { readonly of: 'disk' | 'max_slot_wal_keep_size'; readonly bytes: number } | null;
  /** Until then, at the present rate; null = the slot retains no more over time, or that is not known yet. */
  readonly secondsLeft: number | null;
}

/** A slot that retains too much WAL, or did so a moment ago. */
export interface RetentionAlarm extends Retention {
  /** Null = it has ended. */
  readonly severity: 'warning' | 'error' | null;
  readonly lastDueAtMs: number;
  /** It returned soon after its end, so it now outlasts the pauses. */
  readonly isRecurring: boolean;
}

/** What a member remembers in order to report on consumers and on retained WAL. */
export interface ConsumerWatch {
  /** Empty on a standby. */
  readonly reports: ReadonlyMap<string, ConsumerReport>;
  /** Oldest first. */
  readonly samples: readonly RetentionSample[];
  /** Of the slots that have a connected consumer or a limit on their WAL. */
  readonly stalls: ReadonlyMap<string, Stall>;
  /** The WAL that this server skipped when it became the primary; null = none is known. */
  readonly skipped: { readonly from: Lsn; readonly to: Lsn } | null;
  readonly alarms: ReadonlyMap<string, RetentionAlarm>;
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

/** Whether the consumer has confirmed more than half of the WAL that its slot retains. */
export function isMostlyConfirmed({
  restart,
  confirmed,
  end,
}: Readonly<Record<'restart' | 'confirmed' | 'end', Lsn | null>>): boolean {
  if (restart === null || confirmed === null || end === null) return false;
  return confirmed - restart > end - confirmed;
}
