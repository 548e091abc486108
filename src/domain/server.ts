import type { ConsumerLogin, LoadedHba, LoginRefusal } from './consumer-login.ts';
import type { DrillRecords } from './last-drill.ts';
import type { SenderCounts } from './senders.ts';
import { hasReached, type Lsn, maxKnownLsn } from './lsn.ts';
import type { PromotionObstacle } from './promotion-obstacle.ts';
import type { PublicationCheck } from './publications.ts';
import type { Slot } from './slot.ts';
import type { UnmadeCheck } from './unmade-check.ts';
import type { UnreadableFile } from './unreadable-file.ts';
import type { UrlAddress } from './url.ts';
import { majorOf } from './version.ts';
import type { HeldReserve } from './wal-skip.ts';
import type { SkipWindow } from './wal-skip.ts';

export type Role = 'primary' | 'standby';

/** What a standby says of the stream it receives (`pg_stat_wal_receiver`). */
export interface WalReceiver {
  readonly status: string;
  readonly senderHost: string | null;
  readonly senderPort: number | null;
  readonly slotName: string | null;
  readonly receivedTimeline: number | null;
  /** When it began, by this server's clock; 0 = it may still be refused, null = the agent's role may not see it. */
  readonly sinceWallMs: number | null;
}

/** One row of `pg_stat_replication`. */
export interface ReplicationClient {
  readonly applicationName: string;
  readonly clientAddress: string | null;
  readonly state: string;
  readonly syncState: string;
  readonly sentLsn: Lsn | null;
  /** The position in a consumer's `START_REPLICATION`; absent = it is no consumer, or its command is not visible. */
  readonly startLsn?: Lsn;
  /** It is in the transaction in which it copies a table; absent = it is not, or its activity is not visible. */
  readonly isCopying?: true;
  readonly replayLsn: Lsn | null;
  /** The end of the WAL that it has confirmed as durable; absent = it has not replied yet, or is a consumer. */
  readonly flushLsn?: Lsn;
  /** How much WAL beyond `flushLsn` this server has for it. */
  readonly unconfirmedBytes?: bigint;
  /** When it sent its last reply, by its own clock. */
  readonly replyAtWallMs?: number;
  readonly slotName: string | null;
  /** When it began, by this server's clock; null = the agent's role may not see it. */
  readonly sinceWallMs: number | null;
}

/** A transaction that has written or may still write. A prepared one (`gid`) belongs to no process. */
export type OpenTransaction = { readonly database: string; readonly ageMs: number } & (
  { readonly pid: number; readonly xid: string } | { readonly gid: string }
);

/** The settings that slotkeeper's decisions rest on. */
export interface ServerSettings {
  readonly walLevel: string;
  /** The level in force, PostgreSQL 19+; null below, where `walLevel` says it. */
  readonly effectiveWalLevel: string | null;
  readonly maxReplicationSlots: number;
  readonly maxWalSenders: number;
  readonly hotStandbyFeedback: boolean;
  /** Empty = streams without a slot. */
  readonly primarySlotName: string;
  /** slotkeeper has promoted this server, and has not opened it to writers yet (`closed-file.ts`). */
  readonly closedToWriters: boolean;
  /** Whether `restore_command` is set; false below PostgreSQL 12, where SQL can't show it. */
  readonly restoresFromArchive: boolean;
  /** Absent = `archive_mode` is off. */
  readonly isArchiving?: true;
  /** The address in `primary_conninfo`. The whole string is never kept, because it may contain a password. */
  readonly upstreamHost: string | null;
  readonly upstreamPort: number | null;
  /** Further addresses in it: those of other hosts, and `hostaddr`. Absent = none. */
  readonly otherUpstreams?: readonly UrlAddress[];
  /** `dbname` in `primary_conninfo`; null = none, or the agent's role may not see it. */
  readonly upstreamDatabase: string | null;
  /** Whether `primary_conninfo` contains a password; false = no, or the agent's role may not see it. */
  readonly conninfoHasPassword: boolean;
  /** `sslmode` in `primary_conninfo`, if it has one. */
  readonly conninfoSslMode?: string;
  /** PostgreSQL 17+; null below. */
  readonly syncReplicationSlots: boolean | null;
  /** `synchronized_standby_slots`, PostgreSQL 17+; null below. Names, in the order in which they stand there. */
  readonly synchronizedStandbySlots: readonly string[] | null;
  /** The settings of the extension pg_failover_slots where it is loaded. */
  readonly failoverSlotsExtension: FailoverSlotsExtension | null;
  /** `output_plugin_libraries`; null = the server lacks this setting, or the agent's role may not see it. */
  readonly outputPlugins: readonly string[] | null;
  /** `max_slot_wal_keep_size`; null = unlimited, or older than PostgreSQL 13. */
  readonly maxSlotWalKeepBytes: bigint | null;
  /** `wal_keep_size` where it exceeds that limit, and so replaces it; otherwise absent. */
  readonly walKeepBytes?: bigint;
  /** Skipped WAL that is kept in addition to that limit; absent = none. */
  readonly walReserve?: HeldReserve;
  /** `recovery_min_apply_delay` is set. */
  readonly delaysReplay?: true;
  /** `allow_alter_system` is off. */
  readonly forbidsAlterSystem?: true;
  readonly synchronousStandbyNames: string;
  /** `synchronous_commit` as sessions get it by default; null = the agent's own role has another value. */
  readonly synchronousCommit: string | null;
  readonly fsync: boolean;
  readonly fullPageWrites: boolean;
  /** Data checksums or `wal_log_hints`: what pg_rewind needs. */
  readonly logsHints: boolean;
  /** `idle_replication_slot_timeout`: slots that are unused for this long are invalidated; absent = never. */
  readonly idleSlotTimeoutMs?: number;
  /** `wal_segment_size`; absent = PostgreSQL's default. */
  readonly walSegmentBytes?: number;
}

/** The size of WAL files unless initdb was told otherwise. */
export const defaultWalSegmentBytes = 16 * 1024 * 1024;

/** The gate of the extension pg_failover_slots. */
export interface FailoverSlotsExtension {
  readonly standbySlotNames: readonly string[];
  readonly standbySlotsMinConfirmed: number;
}

/** A setting that the agent may change with ALTER SYSTEM and a reload, none of which needs a restart (FACTS 4). */
export type AlterableSetting =
  | 'sync_replication_slots'
  | 'primary_slot_name'
  | 'synchronized_standby_slots'
  | 'pg_failover_slots.standby_slot_names'
  | 'pg_failover_slots.standby_slots_min_confirmed';

/** `value` null = RESET, so that the configuration files count again. */
export interface SettingChange {
  readonly name: AlterableSetting;
  readonly value: string | null;
}

/** The change of hot_standby_feedback by ALTER SYSTEM; `reset` = the configuration files count again. */
export type FeedbackMode = 'on' | 'off' | 'reset';

/** What the agent's own database role may do. */
export interface Privileges {
  /** Its name, as SQL takes it. */
  readonly role: string;
  readonly superuser: boolean;
  readonly replication: boolean;
  /** May execute `pg_read_binary_file(text)`: needed on the primary by the file copy. */
  readonly readBinaryFile: boolean;
  /** May see other users' replication rows (`pg_monitor` or superuser). */
  readonly monitor: boolean;
  /** May execute `pg_log_standby_snapshot()`, PostgreSQL 16+; false below. Needed on the primary by templates. */
  readonly logStandbySnapshot: boolean;
  /** May execute `pg_switch_wal()` and `pg_create_restore_point(text)`: needed on a new primary. */
  readonly switchWal: boolean;
  /** May read `pg_file_settings` and `pg_hba_file_rules`: used before a standby is restarted for a slot. */
  readonly checkFiles: boolean;
}

/** The answer to the short query between two looks at a primary. */
export interface Glance {
  readonly currentLsn: Lsn;
  /** Logical slots from which a consumer can read, and the sum of what their consumers have confirmed. */
  readonly readableSlots: number;
  readonly confirmed: bigint;
  readonly senders: SenderCounts;
}

/** Everything that one look at the local server shows. */
export interface ServerLook {
  readonly systemIdentifier: string;
  /** Differs for every file-level copy of the data directory, and survives restarts; absent = unknown. */
  readonly dataId?: string;
  /** `server_version_num`, e.g. 150018. */
  readonly versionNum: number;
  readonly role: Role;
  readonly timeline: number;
  /** A standby's `timeline` comes from the control file, so its positions may belong to a later one. */
  readonly timelineMayBeStale?: true;
  readonly startedAtWallMs: number;
  /** Standby: why its agent cannot stop and start it; absent = no obstacle is known. */
  readonly unrestartable?: string;
  /** `wal_keep_size` would keep its value after ALTER SYSTEM and a reload. */
  readonly ignoresWalReserve?: true;
  /** Changes with every start and reload; absent = unknown. */
  readonly configReadAtWallMs?: number;
  /** Primary: `pg_current_wal_lsn()`, written. Standby: null. */
  readonly currentLsn: Lsn | null;
  /** Primary: how much of that is durable. */
  readonly flushedLsn?: Lsn;
  /** Primary: a running total of the bytes that WAL switches have left unused; absent = none are known. */
  readonly paddingBytes?: bigint;
  /** The free space in `pg_wal`; absent = unknown. */
  readonly walFreeBytes?: bigint;
  /** Primary: the checked WAL skip with which slotkeeper began this timeline; absent = none, or not checked yet. */
  readonly skipWindow?: SkipWindow;
  /** Standby: the highest received (flushed) and replayed positions. Primary: null. */
  readonly receivedLsn: Lsn | null;
  readonly replayedLsn: Lsn | null;
  readonly replayPaused: boolean;
  readonly replayedAtWallMs: number | null;
  readonly receiver: WalReceiver | null;
  readonly settings: ServerSettings;
  readonly privileges: Privileges;
  readonly slots: readonly Slot[];
  /** Slots that were created during this poll are not listed yet. This is the earliest start among them; absent = none. */
  readonly leftOutFrom?: Lsn;
  /** Output plugins of slots here whose library is missing on this server. A plugin that could not be checked is not listed. */
  readonly missingPlugins: readonly string[];
  /** Standby: the plugins whose library does not load, each with the error; absent = none is known. */
  readonly brokenPlugins?: ReadonlyMap<string, string>;
  /** Standby: the types of columns whose library does not load; absent = none is known. */
  readonly unloadableTypes?: readonly UnloadableType[];
  /** Standby: absent = not checked. */
  readonly promotionObstacles?: readonly PromotionObstacle[];
  /** Primary: of the consumers that stream now; absent = none is known. */
  readonly consumerLogins?: readonly ConsumerLogin[];
  /** Standby: of the logins that the primary has published, those that it would refuse. */
  readonly loginRefusals?: readonly LoginRefusal[];
  /** Standby: absent = unknown. */
  readonly loadedHba?: LoadedHba;
  /** The checks that have no recent result; absent = none. */
  readonly unmadeChecks?: readonly UnmadeCheck[];
  /** Standby: what `slotkeeper drill` has stored, also about earlier copies; absent = nothing. */
  readonly drills?: DrillRecords;
  /** Standby: the newest file that its slots may need and that it cannot read; absent = none is known. */
  readonly unreadableFile?: UnreadableFile;
  /** Primary: by slot, also for declared slots that do not exist yet. A slot without an entry was not checked, or has no finding. */
  readonly publications?: ReadonlyMap<string, PublicationCheck>;
  readonly replication: readonly ReplicationClient[];
  /** Primary: an identity for each commit that waits for synchronous standbys in a statement that began some seconds ago. */
  readonly waitingCommits?: readonly string[];
  /**
   * Whether the checkpointer reacts to a changed configuration now; it does not while it syncs files to disk. Commits wait for
   * new synchronous standbys only after it has reacted, but `pg_stat_replication` shows them as synchronous before.
   */
  readonly checkpointerListens: boolean;
  /** The server's error for a new login of the agent, whose open session still works. */
  readonly refusesNewLogins?: string;
  /** Standby: where replay would begin after a restart. */
  readonly redoLsn?: Lsn;
  /** A restarted standby may have WAL in `pg_wal` beyond `receivedLsn`, because replay has not reached its end yet. */
  readonly replaysOwnWal?: true;
  /** About where that WAL ends, if `recovery_min_apply_delay` keeps replay from showing it. */
  readonly ownWalEnd?: Lsn;
  /**
   * Primary: the oldest open transaction, if it is older than some seconds. The creation of logical slots waits for it, on
   * standbys too.
   */
  readonly oldestTransaction: OpenTransaction | null;
  /** Names of the databases that exist and allow connections. */
  readonly databases: readonly string[];
}

/**
 * Whether the server can have logical slots. From PostgreSQL 19 on, `wal_level = replica` is enough. The first logical slot on
 * the primary then switches logical decoding on (`on_demand` until then). Standbys can have slots only while it is on.
 */
export function decodingOf({
  versionNum,
  settings: { walLevel, effectiveWalLevel },
}: {
  readonly versionNum: number;
  readonly settings: Pick<ServerSettings, 'walLevel' | 'effectiveWalLevel'>;
}): 'on' | 'on_demand' | 'off' {
  if (walLevel === 'logical' || effectiveWalLevel === 'logical') return 'on';
  return majorOf(versionNum) >= 19 && walLevel === 'replica' ? 'on_demand' : 'off';
}

/** The server's position: the end of its written WAL (primary) or replayed WAL (standby). */
export function positionOf(look: ServerLook): Lsn | null {
  return look.role === 'primary' ? look.currentLsn : look.replayedLsn;
}

/** The end of the WAL that this server has, replayed or not: what Patroni calls a member's `xlog_location`. */
export function furthestOf({ role, currentLsn, receivedLsn, replayedLsn }: ServerLook): Lsn | null {
  return role === 'primary' ? currentLsn : maxKnownLsn(receivedLsn, replayedLsn);
}

/** Whether a standby has replayed its WAL up to this position. If its replay position is unknown, it has not. */
export function hasReplayedTo({ replayedLsn }: ServerLook, position: Lsn): boolean {
  return hasReached(replayedLsn, position);
}

/** Whether a standby has received WAL between two looks. */
export function hasReceivedWal(before: ServerLook | null, { receivedLsn }: ServerLook): boolean {
  return before?.receivedLsn != null && receivedLsn !== null && receivedLsn > before.receivedLsn;
}

/** The server from which a standby streams, or else the one that `primary_conninfo` names; null = neither has a host. */
export function senderOf({ receiver, settings }: ServerLook): UrlAddress | null {
  const host = receiver?.senderHost ?? settings.upstreamHost ?? '';
  return host === '' ? null : { host, port: receiver?.senderPort ?? settings.upstreamPort ?? 5432 };
}

/** Patroni's words for where a standby gets its WAL from; null = a primary, or a standby that gets none. */
export function replicationStateOf({ role, receiver, settings }: ServerLook): string | null {
  if (role === 'primary') return null;
  if (receiver?.status === 'streaming') return 'streaming';
  return settings.restoresFromArchive ? 'in archive recovery' : null;
}

/** When a standby's WAL receiver began; 0 = it receives nothing, null = a primary, or not known. */
export function receivesSince({ role, receiver }: ServerLook): number | null {
  if (role === 'primary') return null;
  return receiver?.status === 'streaming' ? receiver.sinceWallMs : 0;
}

/** Why a look failed, as far as the error shows. */
export type ServerTrouble = 'not_running' | 'starting' | 'stopping' | 'refused' | 'timeout' | 'other';

/**
 * PostgreSQL identifies a standby by its application_name, and a copied machine uses the same one. So both ends are compared: for
 * each new stream from the primary, the member must report a new WAL receiver.
 */
export interface MemberStream {
  /** When the last stream that was the member's own began, by the primary's clock and by the member's. */
  readonly own: { readonly sentSinceMs: number; readonly receivedSinceMs: number } | null;
  /** A stream under its name that the member has not reported, and when this was first noticed. */
  readonly doubted: { readonly sentSinceMs: number; readonly atMs: number } | null;
}

/** A type that a table uses, and whose values this server cannot print. `message`: the server's error. */
export interface UnloadableType {
  readonly database: string;
  readonly type: string;
  /** Whether a publication includes such a column. */
  readonly isPublished: boolean;
  readonly message: string;
}
