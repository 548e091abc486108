import type { ConfigStatus } from './config-status.ts';
import type { DecodedConfig, DynamicConfig, Tags } from './config.ts';
import type { ConsumerLogin } from './consumer-login.ts';
import type { ConsumerReport } from './consumer.ts';
import type { FormerPrimaryReport, Unverified } from './former-primary.ts';
import type { Bid, Candidacy, FailoverRequest, RestartRequest, SyncState, Term, Vote } from './lead.ts';
import type { LeaseRecord, WitnessReport } from './lease.ts';
import type { Lsn } from './lsn.ts';
import type { PendingRestart } from './managed.ts';
import type { Progress, UpgradeProgress } from './progress.ts';
import type { Roster, Tenure } from './records.ts';
import type { FormerSite, RemoteReport } from './remote-slots.ts';
import type { Heard, StoppedData } from './server-evidence.ts';
import type { CommitRole } from './service.ts';
import type { Removals, RetiringSlot, SlotDrop } from './slot-drop.ts';
import type { SlotKey } from './slot-key.ts';
import type { SlotRequests } from './slot-requests.ts';
import type { Gap, SlotVerdict, Undone } from './slot.ts';
import type { NewerFormat } from './stored-format.ts';
import type { TableSync } from './table-sync.ts';
import type { UrlAddress } from './url.ts';
import type { SkippedWal, WalReserve } from './wal-skip.ts';
import type { Xid } from './xid.ts';

/** Consul's metadata of a key. The indexes are Raft indexes; they serve for fencing, and to tell new values from old. */
export interface KeyStamp {
  readonly createIndex: number;
  readonly modifyIndex: number;
  /** The session that holds the key's lock; null = nobody. */
  readonly session: string | null;
  /** Only if a member wrote the value back after a restore of Consul: the `modifyIndex` that it first had (L12). */
  readonly origin?: number;
}

/**
 * A key's decoded value. An unreadable value keeps its indexes and says why, so that it differs from an absent one. `problem` can
 * also name a part that was skipped.
 */
export interface Key<T> extends KeyStamp {
  readonly value: T | null;
  readonly problem: string | null;
  /** Present if the key has a newer format. It then has no value, except for Patroni's fields in a member key. */
  readonly newer?: NewerFormat;
}

/** A member's report on one of its physical slots, which is a link in the chain that protects catalog rows. */
export interface PhysicalSlotReport {
  readonly restartLsn: Lsn | null;
  readonly xmin: Xid | null;
  readonly catalogXmin: Xid | null;
  readonly active: boolean;
  /** Why PostgreSQL has invalidated the slot; absent = it has not. */
  readonly invalidation?: string;
}

/** The leader's report on one of its logical slots, besides the position. */
export interface LogicalSlotReport {
  readonly database: string;
  readonly plugin: string;
  readonly twoPhase: boolean;
  /** `LogicalSlot.twoPhaseAt`. Also absent where the leader runs a release that does not publish it. */
  readonly twoPhaseAt?: Lsn;
  readonly failover: boolean;
  readonly restartLsn: Lsn | null;
  readonly catalogXmin: Xid | null;
  /**
   * The WAL position at which a leader first saw the slot. It tells the slot from a later one of the same name, and stays the
   * same over failovers.
   */
  readonly incarnation: Lsn;
  /** Whether slotkeeper made the slot because it is declared (S4: only such a slot is ever dropped on a primary). */
  readonly made: boolean;
  /** Why PostgreSQL has invalidated the slot; null = it is valid. */
  readonly invalidation: string | null;
}

/** A followed slot that the primary no longer has. It is never re-created silently (S3). */
export interface LostSlot {
  readonly from: Lsn;
  readonly why: string;
  readonly atWallMs: number;
  /** It was never followed, so only the former primary has it. */
  readonly wasUnprotected?: true;
}

/** slotkeeper's own part of the key `status`. */
export interface StatusExtras {
  /** The `ModifyIndex` of the leader key when this was written. It tells a new leader's status from the old one's. */
  readonly term: number;
  readonly timeline: number;
  /**
   * The highest `ModifyIndex` among the keys of members that others stream from, as known before the leader looked at its slots.
   * It shows whether the leader's report is newer than theirs.
   */
  readonly membersIndex: number;
  readonly logical: ReadonlyMap<string, LogicalSlotReport>;
  /** The key has format version 2, which stores `logical` in less space. */
  readonly isCompact?: boolean;
  readonly physical: ReadonlyMap<string, PhysicalSlotReport>;
  readonly lost: ReadonlyMap<string, LostSlot>;
  /** Slots that no standby has, with their consumers' positions. After a failover, the next leader records them as lost. */
  readonly unprotected: ReadonlyMap<string, Lsn>;
  /** The slots with which subscriptions synchronize tables, also lost ones. Absent = none, or an older agent leads. */
  readonly tableSyncs?: ReadonlyMap<string, TableSync>;
  /**
   * How far templates may advance: every usable logical slot that is not listed here yet starts at or after this position. Null =
   * not known, so templates stay.
   */
  readonly templateLsn: Lsn | null;
  /**
   * A position that this leader's WAL will not pass before it writes `status` again or is deposed. So no consumer has read beyond
   * it. Null = no logical slot exists, or the leader's version is too old.
   */
  readonly ceiling: Lsn | null;
  /** The promotions that `slotkeeper promote` has begun since the leader wrote this, oldest first; absent = none. */
  readonly successors?: readonly { readonly member: string; readonly beyond: Lsn }[];
  /** The last skips of WAL on the leader's timeline history, oldest first; absent = none is known. */
  readonly skipped?: readonly SkippedWal[];
  /** Skipped WAL that slots on the primary still retain, and that standbys must keep too; absent = none. */
  readonly walReserve?: WalReserve;
  /** The state of the gate on the primary; null = none is kept. */
  readonly gate: GateReport | null;
  /**
   * Standby cluster with `follow_slots`: the slots are the remote primary's, and this is what else is known of it. Absent = they
   * are the leader's own.
   */
  readonly remote?: RemoteReport;
  /** Standby cluster without `follow_slots`: the same, for `promote-cluster` only. Absent = nothing was heard. */
  readonly otherSite?: RemoteReport;
  /** The services have Patroni's names. Recorded only for a scope that version 0.1.0 spelled differently. */
  readonly patroniServiceNames?: true;
  /** How large the leader's WAL files are; absent = `defaultWalSegmentBytes`. */
  readonly walSegmentBytes?: number;
  /** The declared slots, sorted. It shows what was declared after the configuration has changed. Absent = none. */
  readonly declared?: readonly string[];
  /** The logical slots that slotkeeper made for a slot key, sorted. Absent = none. */
  readonly madeForKeys?: readonly string[];
  /** The distinct logins with which consumers last connected. Absent = none is known. */
  readonly consumerLogins?: readonly ConsumerLogin[];
  /** The slots in their grace period. Absent = none. */
  readonly retiring?: ReadonlyMap<string, RetiringSlot>;
}

/** The gate: which physical slots' standbys must have a change before consumers get it. */
export interface GateReport {
  /** What enforces it; null = nothing does, so consumers can be ahead of the next primary. */
  readonly enforcedBy: 'synchronized_standby_slots' | 'pg_failover_slots' | null;
  /** The physical slots that consumers wait for now. */
  readonly slots: readonly string[];
  /** The configured slots that consumers do not wait for now, each with the reason. */
  readonly leftOut: ReadonlyMap<string, string>;
}

export type PatroniCandidate = Pick<Member, 'connUrl' | 'site' | 'tags'>;

/** The key `status`: Patroni's fields, and `extras` if the leader's agent is slotkeeper. */
export interface Status {
  readonly optime: Lsn;
  /** Slot name → confirmed position (logical) or restart position (physical), in bytes. */
  readonly slots: ReadonlyMap<string, Lsn>;
  readonly retainSlots: readonly string[];
  /** Where the leader is; absent = it does not say. */
  readonly currentSite?: string;
  readonly extras: StatusExtras | null;
}

/** What the leader of a standby cluster last heard of the remote primary; undefined = nothing. */
export function otherSiteOf(extras: StatusExtras | null | undefined): RemoteReport | undefined {
  return extras?.remote ?? extras?.otherSite;
}

/** How much WAL a demoted remote primary has that the leader of this standby cluster still lacks. */
export function lackedOfSite({ optime, extras }: Status): bigint {
  const remote = otherSiteOf(extras);
  return remote?.isDemoted === true && remote.end > optime ? remote.end - optime : 0n;
}

/** slotkeeper's own part of a member key. */
export interface MemberExtras {
  readonly agentVersion: string;
  readonly serverVersionNum: number | null;
  readonly systemIdentifier: string | null;
  /** The member that this one streams from, by its own account; null = not known or none. */
  readonly upstream: string | null;
  readonly primarySlotName: string | null;
  /** When its WAL receiver began, by its own clock; 0 = it receives nothing, null = it does not say. */
  readonly receivesSinceMs: number | null;
  readonly physical: ReadonlyMap<string, PhysicalSlotReport>;
  /** Whether this member, or one that streams through it, holds logical slots. */
  readonly needsFeedback: boolean;
  readonly hotStandbyFeedback: boolean;
  /** The template slots that are usable on this standby: database → position. */
  readonly templates: ReadonlyMap<string, Lsn>;
  /** The table synchronization slots that are ready on this standby; absent = none. */
  readonly readyTableSyncs?: readonly string[];
  /** Something here waits for a record of the running transactions, so the primary should log one (FACTS 2). */
  readonly wantsSnapshot: boolean;
  /** Its bid for the leader key; null = there is no race, or it takes no part (`ha: observe`). */
  readonly bid: Bid | null;
  /** Whether it could lead if the leader died now; null = it has made a bid, or takes no part (`ha: observe`). */
  readonly candidacy: Candidacy | null;
  /** Why this leader has not yet done what the key `failover` asks; null = nothing is asked, or it is doing it. */
  readonly handoverWaits: string | null;
  /**
   * Before a handover the leader publishes a new number here, and every other member copies it as a sign of life. 0 = no roll
   * call is open; absent = this agent does not answer roll calls.
   */
  readonly rollCall?: number;
  /** The index of the heartbeat at which the leader may be evicted; 0 = none. Absent = this agent knows only the basic lease. */
  readonly leaseConsent?: number;
  /** Absent = an older agent, which vouches and consents by name. */
  readonly witness?: WitnessReport;
  /** The agent runs with `ha: observe`, so it never promotes its server. Older agents do not say so. */
  readonly observes?: true;
  /** The agent manages its server and supports quorum commit. */
  readonly knowsQuorum?: true;
  /** The agent reads the keys below `config/slots/`. */
  readonly readsSlotKeys?: true;
  /** The newest format version of `status` that the agent reads; absent = 1. */
  readonly readsStatusFormat?: number;
  /** See `ServerLook`. The leader lists it in the key `sync`. */
  readonly dataId?: string;
  /** Present while the holder of the leader key needs votes. */
  readonly vote?: Vote;
  /** Leader: the standbys that have stopped confirming WAL, each with the bytes that it lacks; absent = none. */
  readonly silentStandbys?: ReadonlyMap<string, bigint>;
  /** Leader beside Patroni: the same for those that stay further behind than `maximum_lag_on_failover`. */
  readonly laggingStandbys?: ReadonlyMap<string, bigint>;
  /** A primary whose synchronous standbys others choose: its standbys by slot, or else by application name; absent = none or unknown. */
  readonly commitRoles?: ReadonlyMap<string, CommitRole>;
  /** Such a primary, or one in strict mode: no more standbys can confirm its commits than these wait for. */
  readonly hasNoSpareStandby?: true;
  /** Present while `slot_history` lacks what this member knows from its time as the primary. */
  readonly formerPrimary?: FormerPrimaryReport;
  /** Primary: the consumers of its logical slots, by slot; absent = none, or the agent does not report them. */
  readonly consumers?: ReadonlyMap<string, ConsumerReport>;
  /** The clone, restore or rewind that runs there; absent = none. */
  readonly progress?: Progress;
  /** While there is no leader: what it has heard of the servers that have no agent, by name; absent = it has not asked. */
  readonly heard?: ReadonlyMap<string, Heard>;
  /** Without `ha: manage`: the data of its stopped server; absent = the server runs, or its data was not read. */
  readonly stoppedData?: StoppedData;
  /** While there is no leader: of how many of the last leader's slots it has no valid copy. */
  readonly absentSlots?: number;
  /** Its server runs, but the last poll has failed, so the key says nothing about its streams. */
  readonly isUnpolled?: true;
  readonly problems: readonly string[];
}

/** A live agent that has found its name taken. `address` is that of its server; null = unreadable. */
export interface Namesake {
  readonly name: string;
  readonly session: string;
  readonly address: UrlAddress | null;
}

export type MemberRole = 'primary' | 'replica' | 'standby_leader' | 'uninitialized' | 'demoted';

/** The key `members/<name>`. */
export interface Member {
  readonly connUrl: string | null;
  /** A connection pooler in front of its server, for service discovery by other programs. */
  readonly proxyUrl?: string;
  readonly apiUrl: string | null;
  /** Patroni's words: `running`, `starting`, `stopped`, `crashed`, … */
  readonly state: string;
  readonly role: MemberRole;
  /** A primary that `/primary` does not offer to clients yet. Its key has Patroni's role `promoted`. */
  readonly isPromoting?: true;
  /** The Patroni version whose formats the member speaks; null = it does not say. */
  readonly version: string | null;
  readonly xlogLocation: Lsn | null;
  /** A standby's highest received (flushed) and replayed positions; null on a primary, or not known. */
  readonly receiveLsn: Lsn | null;
  readonly replayLsn: Lsn | null;
  /** Patroni's words for where a standby gets its WAL from: `streaming`, `in archive recovery`; null = it does not say. */
  readonly replicationState: string | null;
  readonly timeline: number | null;
  /** The host's location, for example a data center; null = the key does not say. */
  readonly site: string | null;
  readonly tags: Tags;
  readonly pendingRestart: boolean;
  /** Empty where the member does not say why. */
  readonly pendingRestartReason: PendingRestart;
  /** A restart that an operator has asked for at a later time; `scheduledAt` is set. */
  readonly scheduledRestart: RestartRequest | null;
  /** The member has acknowledged that cluster management is paused. */
  readonly pause: boolean;
  readonly slots: ReadonlyMap<string, SlotVerdict>;
  /** `ha: observe` without a leader, when `slots` is empty: the last verdicts on the logical slots. Absent = unknown. */
  readonly lastSlots?: ReadonlyMap<string, SlotVerdict>;
  /** Null = the member is not a slotkeeper. */
  readonly extras: MemberExtras | null;
}

/** One line of the key `history`: the end of a timeline. */
export interface HistoryEntry {
  readonly timeline: number;
  readonly lsn: Lsn;
  readonly reason: string;
  /** ISO 8601; null when not known. */
  readonly timestamp: string | null;
  readonly newLeader: string | null;
}

/** One promotion, loss or group of drops in the key `slot_history`. */
export interface SlotHistoryEntry {
  readonly timeline: number;
  readonly leader: string;
  readonly timestamp: string;
  readonly slots: readonly SlotVerdict[];
  readonly gaps: readonly Gap[];
  /** What an operator names to acknowledge these gaps. Absent = they are no new loss, or an earlier release recorded them. */
  readonly lossId?: number;
  readonly isAcknowledged?: true;
  /** What consumers have read although the cluster has lost it; absent = nothing. */
  readonly undone?: readonly Undone[];
  /** For these slots `undone` may be incomplete; absent = it is complete, or an older version wrote the entry. */
  readonly unverified?: Unverified;
  /** No client committed on this timeline below this position, so a consumer may resume anywhere up to it. Absent = unknown. */
  readonly writableFrom?: Lsn;
  /** The slots whose consumers were seen to resume after this promotion, so that their gaps, if any, are recorded. */
  readonly resumed?: readonly string[];
  /** Where a standby cluster was promoted: what is known of the remote primary. */
  readonly formerSite?: FormerSite;
  /** Slots that were dropped on the primary. An entry with drops records nothing else. */
  readonly drops?: readonly SlotDrop[];
}

/** A key below `config/`. One that Consul has lost has the indexes 0 until an agent has written it again. */
export type StoredSlotKey = SlotKey & Pick<KeyStamp, 'createIndex' | 'modifyIndex'>;

/** Everything under the scope's prefix, decoded, at one Raft index. Absent keys are null. */
export interface ClusterKeys {
  readonly index: number;
  readonly initialize: Key<string> | null;
  /** The document alone. Read the configuration with `configIn`, which also knows the defaults and the slot keys. */
  readonly config: (Key<DynamicConfig> & Pick<DecodedConfig, 'issues' | 'isHarmless'>) | null;
  /** The text of the key `config` as in Consul, even if it is invalid. People read and edit this text. */
  readonly configText: string | null;
  /** The keys below `config/`, by their names below the scope. */
  readonly slotKeys: ReadonlyMap<string, StoredSlotKey>;
  /** The agents' verdict on the configuration. It also proves that the key `config` once existed. */
  readonly configStatus: Key<ConfigStatus> | null;
  readonly leader: Key<string> | null;
  readonly members: ReadonlyMap<string, Key<Member>>;
  /** Beside Patroni: the members that it may promote, as its own keys describe them. Absent = these keys are not beside Patroni. */
  readonly patroniCandidates?: ReadonlyMap<string, PatroniCandidate>;
  /** Beside Patroni: how far it has seen consumers get on the primary, if that is past `status`. It advances copies that far. */
  readonly patroniPositions?: ReadonlyMap<string, Lsn>;
  /** Beside Patroni: the latest major version among the running ones. Absent = unknown. */
  readonly newestPatroni?: number;
  /** Beside Patroni: its key `initialize`. Absent = it has none. */
  readonly patroniIdentifier?: string;
  /** The `ModifyIndex` of each key that is not read but looks like configuration, by its name below the scope; absent = none. */
  readonly nearMisses?: ReadonlyMap<string, number>;
  /** Absent = none. */
  readonly namesakes?: readonly Namesake[];
  readonly status: Key<Status> | null;
  readonly optimeLeader: Key<Lsn> | null;
  readonly history: Key<readonly HistoryEntry[]> | null;
  readonly slotHistory: Key<readonly SlotHistoryEntry[]> | null;
  /** The `lossId` up to which an operator has acknowledged the losses, as typed. */
  readonly acknowledgedLoss: Key<string> | null;
  /** The members that the cluster has had, so that a missing one is noticed. */
  readonly roster: Key<Roster> | null;
  /** Who was the primary, and why that changed; oldest first. */
  readonly leaderHistory: Key<readonly Tenure[]> | null;
  /** The lock that lets one standby of the scope restart at a time; value = the member's name. */
  readonly restartTurn: Key<string> | null;
  /** An operator's request to switch over, or to fail over by hand. */
  readonly failover: Key<FailoverRequest> | null;
  /** Synchronous mode: the members that may lead besides the leader. */
  readonly sync: Key<SyncState> | null;
  /** Failsafe mode: the members that must agree before the leader goes on without Consul, by name, with their REST URLs. */
  readonly failsafe: Key<ReadonlyMap<string, string>> | null;
  /** All terms so far, oldest first (L7). */
  readonly terms: Key<readonly Term[]> | null;
  /** Explicit removals of slots; read it with `removalsIn`. */
  readonly removals: Key<Removals> | null;
  readonly slotRequests: Key<SlotRequests> | null;
  readonly lease: Key<LeaseRecord> | null;
  /** The leader's heartbeat. Only its index matters. */
  readonly beat: Key<string> | null;
  /** Written by `slotkeeper upgrade`; read it with `progressInCluster`. */
  readonly upgradeProgress: Key<UpgradeProgress> | null;
}

export const noKeys: ClusterKeys = {
  index: 0,
  initialize: null,
  config: null,
  configText: null,
  slotKeys: new Map(),
  configStatus: null,
  leader: null,
  members: new Map(),
  status: null,
  optimeLeader: null,
  history: null,
  slotHistory: null,
  acknowledgedLoss: null,
  roster: null,
  leaderHistory: null,
  restartTurn: null,
  failover: null,
  sync: null,
  failsafe: null,
  terms: null,
  removals: null,
  slotRequests: null,
  lease: null,
  beat: null,
  upgradeProgress: null,
};

/** The member that holds the leader lock; null = nobody does. A leader key without a session counts as vacant. */
export function leaderName(keys: ClusterKeys): string | null {
  return keys.leader !== null && keys.leader.session !== null ? keys.leader.value : null;
}

/**
 * The explicit removals in force. They are written in one transaction with the configuration. Any later write of the
 * configuration alone cancels them, because it may have declared the slot again.
 */
export function removalsIn({ removals, config }: ClusterKeys): Removals {
  const isCurrent = removals !== null && config !== null && removals.modifyIndex >= config.modifyIndex;
  return (isCurrent ? removals.value : null) ?? new Map<string, Lsn | null>();
}

/**
 * Whether a Patroni runs under these keys. Its member keys lack slotkeeper's part, but contain a version and both addresses. So a
 * key that somebody has overwritten does not count as a Patroni.
 */
export function hasPatroni({ members }: Pick<ClusterKeys, 'members'>): boolean {
  return [...members.values()].some(({ session, value }) => session !== null && value !== null && isPatroni(value));
}

/**
 * Whether a Patroni, or agents with `ha: manage`, lead the cluster. These write a configuration at the bootstrap, and restore it
 * when Consul has lost it. Agents that observe have none until somebody writes it.
 */
export function isLed(keys: Pick<ClusterKeys, 'members' | 'terms'>): boolean {
  const { members, terms } = keys;
  const takesPart = [...members.values()].some(
    ({ value }) => value?.extras?.bid != null || value?.extras?.candidacy != null,
  );
  return terms !== null || takesPart || hasPatroni(keys);
}

function isPatroni({ extras, version, connUrl, apiUrl }: Member): boolean {
  return extras === null && version !== null && connUrl !== null && apiUrl !== null;
}
