import type { LoadedHba } from './consumer-login.ts';
import type { Lsn } from './lsn.ts';
import type { AlterableSetting } from './server.ts';

/** The end of a timeline, from the history file of a later one. */
export interface TimelineSwitch {
  readonly timeline: number;
  readonly lsn: Lsn;
  readonly reason: string;
}

export interface CopyRequest {
  /** Connection URL of the primary as its member key gives it; the agent's own credentials are added. */
  readonly primaryUrl: string;
  readonly slots: readonly {
    readonly name: string;
    readonly database: string;
    readonly plugin: string;
    /** PostgreSQL 17+: the copy is handed to PostgreSQL's own synchronisation. */
    readonly synced?: boolean;
    /** PostgreSQL 17+: the copy is made without `failover`. Not together with `synced`. */
    readonly unmarked?: boolean;
    /** The incarnation that was published when the copy was planned. The slot may be recreated while it is copied. */
    readonly incarnation?: Lsn | null;
  }[];
  /** Logical slots of this server to remove in the same restart, because they will be replaced. */
  readonly replace: readonly string[];
}

/** Slots for a new copy of the data before its first start, each with what the ledger must remember. */
export interface FirstSlots extends Pick<CopyRequest, 'primaryUrl'> {
  readonly slots: readonly (CopyRequest['slots'][number] & Pick<LedgerSlot, 'made' | 'incarnation'>)[];
}

export interface CopiedSlot {
  readonly name: string;
  readonly restartLsn: Lsn;
  /** `none` = the primary has no snapshot there either, so decoding there would start the same way (FACTS 2). */
  readonly snapshot: 'copied' | 'none';
  /** The server was started before all rewrite mappings were in place. */
  readonly mayLackMappings?: true;
}

export interface CopyResult {
  readonly copied: readonly CopiedSlot[];
  readonly skipped: readonly { readonly name: string; readonly why: string }[];
  /** How long the server refused connections; 0 = it was not stopped. */
  readonly downMs: number;
}

/**
 * What the agent must remember about this server across its own restarts. The file is in the data directory, and valid only for
 * the member and the system identifier in it. `settingsSet` is an exception: copies of the data contain those settings, too.
 */
export interface Ledger {
  readonly member: string;
  readonly systemIdentifier: string;
  readonly slots: ReadonlyMap<string, LedgerSlot>;
  /**
   * The logical slots that are here, or will be, for the cluster: copies of the primary's, and slots from this server's time as a
   * primary. Only these are dropped when nobody follows them (S4). Consumers created all others on this standby for themselves.
   * Sorted. Absent = not known yet.
   */
  readonly clusterSlots?: readonly string[];
  /** The slots that have a slot key, sorted; absent = none. The file hides from older agents that these are `made`. */
  readonly keyedSlots?: readonly string[];
  /**
   * The logical slots that `status` lists as present or lost and that are not on this server, each with the position from which
   * its changes would be lost. Absent = none.
   */
  readonly missingSlots?: ReadonlyMap<string, Lsn>;
  /** As last seen on a standby. After a `chmod`, nothing else tells a new run of the agent that the rules are still these. */
  readonly loadedHba?: LoadedHba;
  /** slotkeeper switched hot_standby_feedback on here. */
  readonly feedbackSet: boolean;
  /** The settings that slotkeeper changed here. Only those are ever reset. */
  readonly settingsSet: readonly AlterableSetting[];
}

export interface LedgerSlot {
  /** Made by slotkeeper because it is declared. */
  readonly made: boolean;
  /**
   * Decoding here is known to lose nothing (FACTS 2). The slot was created here, came with its snapshot, starts where no
   * transaction ran, or has moved its restart position here.
   */
  readonly decodable: boolean;
  /** Its restart position had a serialized snapshot on this standby. PostgreSQL moves it only to other such positions. */
  readonly usesSnapshot?: true;
  /** The restart position at which the slot's rewrite mappings were proved complete; absent = they were not. */
  readonly mappingsFrom?: Lsn;
  /** The consumer has every change below this position. Recorded only when the slot is ahead of the published position. */
  readonly consumedTo?: Lsn;
  /** The timeline on which this server had the slot as the primary. Dropped once its position as a standby is accounted for. */
  readonly primaryTimeline?: number;
  /** The restart position when the slot was first seen here: a later one proves that it has moved. */
  readonly firstRestartLsn: Lsn | null;
  /** The incarnation that the slot is known to belong to; null = none. */
  readonly incarnation: Lsn | null;
  /** `LogicalSlot.identity` as last seen. Another identity under the same name means another slot. */
  readonly identity: string | null;
}

/**
 * What remains known of a slot that is not on this server: that the cluster had it, and since when. It proves nothing about a
 * later slot of the same name.
 */
export function remainsOf(slot: LedgerSlot): LedgerSlot {
  const incarnation = slot.incarnation ?? slot.firstRestartLsn;
  return { made: false, decodable: false, firstRestartLsn: null, incarnation, identity: slot.identity };
}

/** Lists these slots as the cluster's. One that the primary drops before the first start would otherwise pass for a consumer's own. */
export function withClusterSlots(ledger: Ledger, { slots }: FirstSlots): Ledger {
  const names = new Set([...(ledger.clusterSlots ?? []), ...slots.map(({ name }) => name)]);
  return { ...ledger, clusterSlots: [...names].sort() };
}
