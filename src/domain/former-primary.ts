import type { Lsn } from './lsn.ts';

/** The slots of a promotion whose consumers may hold changes that only the former primary had. */
export interface Unverified {
  /** The former primary's timeline. */
  readonly timeline: number;
  readonly slots: readonly string[];
  /** The end of its WAL; absent = it has not reported that. */
  readonly end?: Lsn;
}

/** What a former primary knows about the end of its timeline. It publishes this until `slot_history` has it. */
export interface FormerPrimaryReport {
  readonly timeline: number;
  /** No commit record begins at or after this position; null = unknown. */
  readonly end: Lsn | null;
  /** Each consumer has read at least this far. */
  readonly read: ReadonlyMap<string, Lsn>;
  /** The slots that had no consumer when the server stopped, so that `read` is final. */
  readonly idle: readonly string[];
  /** In a standby cluster: where the other site's history leaves this timeline. */
  readonly branch?: Lsn;
}

/** What the data directory of a stopped server shows about its consumers. */
export interface ConsumersOnDisk {
  /** No commit record begins at or after this position; null = unknown. */
  readonly end: Lsn | null;
  /** The confirmed positions as last saved, which can be long before the server stopped (FACTS 2). */
  readonly confirmed: ReadonlyMap<string, Lsn>;
}
