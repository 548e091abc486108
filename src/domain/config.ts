import type { ConfigIssue, KeyVerdict } from './config-status.ts';
import type { Ha } from './ha.ts';
import type { Problem } from './problem.ts';
import type { SettingsByRole } from './role-settings.ts';
import type { GivenCommands } from './server-commands.ts';
import type { DeclaredSlot } from './slot.ts';
import type { UrlAddress } from './url.ts';

export type { Ha };

/** One entry of `ignore_slots`: a slot matches when every field that is given is equal. */
export interface SlotMatcher {
  readonly name?: string;
  readonly type?: 'logical' | 'physical';
  readonly database?: string;
  readonly plugin?: string;
}

/** Whether it matches every logical slot. Such an entry tells Patroni to leave them to slotkeeper. */
export function coversLogical({ name, type, database, plugin }: SlotMatcher): boolean {
  return type !== 'physical' && (name ?? database ?? plugin) === undefined;
}

/** One term of the filter `synchronize_slot_names`, in the grammar of pg_failover_slots. */
export interface SlotFilterTerm {
  readonly key: 'name' | 'name_like' | 'plugin';
  readonly value: string;
}

/** slotkeeper's own part of the dynamic configuration, key `failover_slots`. */
export interface FailoverSlotsConfig {
  /** Null = the default for the server's version and method. */
  readonly synchronizeSlotNames: readonly SlotFilterTerm[] | null;
  readonly dropExtraSlots: boolean;
  /**
   * Whether a standby may be restarted to get a slot. Null = only where there is no other way, which is below PostgreSQL 16 or
   * with `method: file_copy`.
   */
  readonly restart: 'allow' | 'never' | null;
  /** How slots get onto standbys. `auto` = the best method of the server's version for each slot. */
  readonly method: 'auto' | 'file_copy' | 'template' | 'native';
  /** Databases for which each standby keeps a template slot, even if it follows no slot in them. */
  readonly templateDatabases: readonly string[];
  /**
   * The gate: the physical slots or members that must have a change before consumers of followed slots get it. `all` = every
   * member's slot. Null = no gate, and settings made by others stay.
   */
  readonly standbySlotNames: 'all' | readonly string[] | null;
  /** How many of them must have it; -1 = all that are in service. */
  readonly standbySlotsMinConfirmed: number;
  /** A standby that is further behind than this many bytes does not count as in service. */
  readonly standbySlotsMaxLagBytes: number;
  /** For how many seconds consumers wait for a dead or lagging standby; -1 = forever. */
  readonly standbySlotsGraceSeconds: number;
  /**
   * Whether the primary may move an idle slot past WAL that holds nothing for its consumer, so that standbys can take it over.
   * Consumers that compare their own position with the slot's (Debezium, Airbyte) then refuse to continue.
   */
  readonly moveIdleSlots: boolean;
  /** Whether a lost logical slot may be created again, after its gap was recorded (S3). */
  readonly recreateLost: boolean;
  /** For how many seconds a slot stays protected after the configuration has stopped asking for it. */
  readonly removalGraceSeconds: number;
}

/** The PostgreSQL configuration of the whole cluster; section `postgresql` of the key `config`. */
export interface ClusterPostgresConfig {
  readonly parameters: Readonly<Record<string, string>>;
  readonly hba: readonly string[] | null;
  readonly ident: readonly string[] | null;
  readonly byRole?: SettingsByRole;
  readonly commands?: GivenCommands;
  readonly useSlots: boolean;
  readonly usePgRewind: boolean;
  /** Whether data that can't be rewound may be removed for a fresh copy. */
  readonly removeDataOnRewindFailure: boolean;
  readonly removeDataOnDivergedTimelines: boolean;
}

/** The address of another cluster's primary, if this cluster follows it; section `standby_cluster`. */
export interface StandbyClusterConfig {
  readonly host: string | null;
  readonly port: number | null;
  /** The further servers, if `host` is a list. `host` and `port` are then those of the first. */
  readonly alternatives?: readonly UrlAddress[];
  readonly primarySlotName: string | null;
  /** slotkeeper's own: whether this cluster keeps copies of the logical slots there, so that it can replace that cluster. */
  readonly followSlots: boolean;
  /** Settings of its leader's recovery, such as `restore_command`: name → value. */
  readonly recovery: Readonly<Record<string, string>>;
  /** How the first leader copies the remote primary; names of `create_replica_methods`, empty = the usual ones. */
  readonly createReplicaMethods: readonly string[];
}

/** Settings for `ha: manage`, with Patroni's names and defaults. Other modes read only a few (`observedLead`). */
export interface LeadConfig {
  readonly maximumLagOnFailoverBytes: number;
  /** How long a crashed primary may take to come back before another one may take over, in seconds. */
  readonly primaryStartTimeout: number;
  /**
   * In synchronous mode: how many seconds a fast shutdown of the primary may take before an immediate one follows. 0 = as long as
   * the lease allows.
   */
  readonly primaryStopTimeout: number;
  /** Seconds from the loss of the leader's host to a new primary (L16); absent = derived from `ttl`. */
  readonly failoverTimeout?: number;
  /** Whether the primary goes on without Consul while every other member agrees (L11). */
  readonly failsafeMode: boolean;
  readonly checkTimeline: boolean;
  readonly synchronousMode: boolean;
  /** `synchronous_mode: quorum`; `synchronousMode` is true then. */
  readonly quorumCommit?: true;
  readonly synchronousModeStrict: boolean;
  readonly synchronousNodeCount: number;
  /** -1 = any lag. */
  readonly maximumLagOnSyncnodeBytes: number;
  /** How many seconds the slot of a missing member is kept; 0 = not at all. */
  readonly memberSlotsTtl: number;
  /** How many entries the key `history` keeps; absent = all. */
  readonly maxTimelinesHistory?: number;
  /** slotkeeper's own (L4). */
  readonly promotionGuard: 'prefer' | 'require' | 'off';
  readonly postgresql: ClusterPostgresConfig;
  readonly standbyCluster: StandbyClusterConfig | null;
}

/** The cluster's configuration: the value of the key `config`, checked. Times in seconds as in Patroni. */
export interface DynamicConfig {
  readonly ttl: number;
  readonly loopWait: number;
  readonly retryTimeout: number;
  readonly pause: boolean;
  /** `status` may have format version 2 although version 1 would fit; absent = no. */
  readonly compactStatus?: true;
  /** A Patroni that manages the cluster is asked to make consumers wait for its synchronous standbys; absent = no. */
  readonly patroniKeepsGate?: true;
  readonly slots: ReadonlyMap<string, DeclaredSlot>;
  /** Slots whose entries have errors; absent = none. They are not in `slots`, and must not be dropped for that. */
  readonly invalidSlots?: ReadonlySet<string>;
  readonly ignoreSlots: readonly SlotMatcher[];
  readonly failoverSlots: FailoverSlotsConfig;
  readonly lead: LeadConfig;
  /** What a Patroni with this configuration does to logical slots; null = no Patroni uses it. */
  readonly patroni: PatroniSlots | null;
  /** Absent = all values are those of the key `config`. */
  readonly parts?: ConfigParts;
}

/** What a configuration in force is made of. */
export interface ConfigParts {
  /** The values of the key `config` alone; null = it was never written, and the defaults apply. */
  readonly document: DynamicConfig | null;
  /** Each slot that has a key of its own, with the declaration in force from there; null = none. Such a slot is never dropped. */
  readonly keyed: ReadonlyMap<string, DeclaredSlot | null>;
  /** The verdict on each key below `config/`. */
  readonly verdicts: ReadonlyMap<string, KeyVerdict>;
}

export interface DecodedConfig {
  /** Null = the text is invalid, and `problems` has an error. */
  readonly config: DynamicConfig | null;
  readonly problems: readonly Problem[];
  /** The same problems for the key `config_status`; absent = none. */
  readonly issues?: readonly ConfigIssue[];
  /** The problems are only stray keys, which do not affect the health. */
  readonly isHarmless?: boolean;
  /** The JSON text of `config`, if misspelled keys were replaced. */
  readonly text?: string;
}

/** Reads the value of the key `config`. With the text `lastGood`, settings under a misspelled key keep their values from it. */
export type ConfigDecoder = (raw: string, lastGood?: string) => DecodedConfig;

export interface PatroniSlots {
  /** It drops logical slots on standbys that it does not know. */
  readonly dropsCopies: boolean;
  /** Declared slots that it copies onto standbys itself, which restarts them. */
  readonly copies: readonly string[];
}

/** `tags` of a member, checked; unknown tags are kept for readers of the member key. */
export interface Tags {
  readonly nofailover: boolean;
  readonly nostream: boolean;
  readonly replicatefrom: string | null;
  readonly nosync: boolean;
  readonly clonefrom: boolean;
  /** Among equal candidates the higher priority leads; `nofailover` is 0. */
  readonly failoverPriority: number;
  /** Among possible synchronous standbys the higher priority is chosen; `nosync` is 0. */
  readonly syncPriority: number;
  readonly raw: Readonly<Record<string, unknown>>;
}

export const noTags: Tags = {
  nofailover: false,
  nostream: false,
  replicatefrom: null,
  nosync: false,
  clonefrom: false,
  failoverPriority: 1,
  syncPriority: 1,
  raw: {},
};
