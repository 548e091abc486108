import type { Action, Attempt, AttemptKey } from '../domain/action.ts';
import type { ClusterKeys, Key, Member, SlotHistoryEntry, Status } from '../domain/cluster.ts';
import type { DynamicConfig, Tags } from '../domain/config.ts';
import type { Arrivals, AsPrimary } from '../domain/consumer-memory.ts';
import type { ConsumerWatch } from '../domain/consumer.ts';
import type { DiskState } from '../domain/disk.ts';
import type { Health } from '../domain/health.ts';
import type { Lane } from '../domain/lane.ts';
import type { Ledger, TimelineSwitch } from '../domain/local.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { ManagedSelf } from '../domain/managed.ts';
import type { NativeMemory } from '../domain/native.ts';
import type { PositionMemory } from '../domain/positions.ts';
import type { Problem } from '../domain/problem.ts';
import type { Measurements } from '../domain/progress.ts';
import type { RemoteReport } from '../domain/remote-slots.ts';
import type { Answers, StoppedData } from '../domain/server-evidence.ts';
import type { FeedbackMode, ServerLook, ServerTrouble, SettingChange } from '../domain/server.ts';
import type { ServiceState } from '../domain/service.ts';
import type { SlotVerdict } from '../domain/slot.ts';
import type { SkippedWal } from '../domain/wal-skip.ts';
import type { Xid } from '../domain/xid.ts';
import type { Alarm } from './alarm.ts';
import type { LeadMemory, RequestMemory } from './lead-state.ts';

/** This member, as the agent's configuration file describes it. A reload changes only the tags, the site, `proxyUrl` and `managed`. */
export interface Self {
  readonly scope: string;
  /** What the scope's keys begin with, for hints. */
  readonly prefix: string;
  readonly name: string;
  readonly connUrl: string;
  readonly proxyUrl?: string;
  readonly apiUrl: string;
  /** Where the host is, for example a data center; null = not configured. */
  readonly site: string | null;
  readonly tags: Tags;
  readonly agentVersion: string;
  readonly registerService: boolean;
  /** `manage`: slotkeeper promotes and demotes; `observe`: somebody else does. */
  readonly ha: 'manage' | 'observe';
  /** What the agent's file says of the server that it manages; null with `ha: observe`. */
  readonly managed: ManagedSelf | null;
}

/** How well an outside system can be reached. All times monotonic milliseconds. */
export type Contact =
  | { readonly kind: 'never' }
  | { readonly kind: 'good'; readonly atMs: number }
  | { readonly kind: 'broken'; readonly sinceMs: number; readonly why: string };

export type SessionState =
  | { readonly kind: 'none'; readonly why: string }
  | {
      readonly kind: 'held';
      readonly id: string;
      readonly ttlSeconds: number;
      /** The TTL in seconds that Consul refused; null = Consul accepted the configured one. */
      readonly clampedFrom: number | null;
      /** Read just before the last successful renewal was sent: the lease counts from here. */
      readonly renewedAtMs: number;
      /** A health check, or a Consul agent that leaves, can end the session before it expires. */
      readonly mayEndEarly?: true;
    };

export interface ConsulView {
  readonly contact: Contact;
  /** The cluster's keys as last read; null = not read yet. */
  readonly keys: ClusterKeys | null;
}

export interface LocalView {
  readonly contact: Contact;
  /** Why the last look failed; null = it did not. */
  readonly trouble: ServerTrouble | null;
  /** The newest look; null = none has succeeded yet. Stale while `contact` is broken. */
  readonly look: ServerLook | null;
  /** When that look began. */
  readonly lookedAtMs: number | null;
  readonly copyInterrupted: boolean;
  readonly health: Health;
  /** The data directory of a server that is down (`ha: manage`); null = the server runs, or the directory was not read yet. */
  readonly disk: DiskState | null;
  /** The same without `ha: manage`; absent = the server runs, or its data could not be read. */
  readonly stoppedData?: StoppedData | undefined;
  /** Standby: when a look last showed newly received WAL; absent = none has. */
  readonly walArrivedAtMs?: number | undefined;
  /** The last answers of the servers that this agent asks while there is no leader, by name. */
  readonly answers?: Answers;
  /** The history of the present timeline, on a primary; null = not read yet. */
  readonly history: { readonly timeline: number; readonly switches: readonly TimelineSwitch[] } | null;
}

/** The failures of an action since its last success. */
export interface Failure {
  readonly attempt: Attempt;
  readonly count: number;
  /** When the first of them ended. The longer an action fails, the higher is the log level. */
  readonly sinceMs: number;
  readonly lastAtMs: number;
  readonly message: string;
  readonly sqlstate: string | null;
  readonly trouble: ServerTrouble | null;
  /** Of a read of a copy: the error that has shown that it does not decode. Later attempts without evidence do not clear it. */
  readonly decodingError?: string;
  /** Of a file copy: the last attempt did not stop the server. */
  readonly isBeforeRestart?: true;
  /** Of a file copy: no other standby was shown to confirm commits. */
  readonly lacksSpare?: true;
}

export interface Running {
  readonly action: Action;
  readonly sinceMs: number;
  /** Of a clone, restore or rewind; absent = none was made yet. */
  readonly measurements?: Measurements;
}

/**
 * The effect of an action that was not observed yet. A look that began later confirms it, or keys that are at least as new. After
 * `untilMs` the agent stops waiting.
 */
export interface Unconfirmed {
  readonly sinceMs: number;
  readonly untilMs: number;
  /** The Raft index that the keys must reach: that of the write, or after a refusal the next one. Null = a look confirms it. */
  readonly index: number | null;
}

/** What must be remembered about a followed slot on this standby, because one look cannot show it. */
export interface SlotMemory {
  /**
   * The catalog_xmin of the primary's slot when every link up to the primary began to protect catalog rows. Null = they are not
   * protected now (FACTS 2, "Readiness"). Valid only on the timeline `Memory.marksTimeline`.
   */
  readonly protectedFrom: Xid | null;
  /** The primary's WAL position when that protection began; null with `protectedFrom`. */
  readonly protectedSinceLsn: Lsn | null;
  /** The copy's catalog_xmin when the links last protected it; absent with a null `protectedFrom`. */
  readonly protectedXmin?: Xid | undefined;
  /** When a link was reported to protect less than that, if no look has begun since. The copy may have moved with the link. */
  readonly doubtedAtMs?: number | undefined;
  readonly aheadSinceMs: number | null;
  /** The slot's position, if its consumer is proved to have every change below it; otherwise null. */
  readonly consumedTo: Lsn | null;
  /** The consumer that reads the slot on this standby. After it has left, it is remembered while the slot is ahead. */
  readonly reader: { readonly sinceMs: number; readonly isThere: boolean } | null;
  /** The last advance or probe. The longer it took, the longer the next one waits. */
  readonly lastAdvance: {
    readonly endedAtMs: number;
    readonly tookMs: number;
    readonly target: Lsn;
    readonly reached: Lsn;
    /** The advance before it ended at the same position. */
    readonly isRepeated?: boolean;
    /** The WAL that it read. */
    readonly readBytes?: bigint;
    /** Present if it left `restart_lsn` where it was: how far the primary's slots then showed that this could move. */
    readonly unmovedDespite?: Lsn | null;
  } | null;
}

/** What this standby last knew of its slots while it also knew the primary's. `slot_history` records a promotion from it. */
export interface SlotsBeforePromotion {
  readonly timeline: number;
  readonly verdicts: readonly SlotVerdict[];
  /** The position of each followed slot on the primary, as last published. */
  readonly published: ReadonlyMap<string, Lsn>;
  /** How far this standby had received. */
  readonly reached: Lsn | null;
  /** The published end of the leader's WAL when the leader was last this standby's upstream. */
  readonly directOptime?: Lsn;
  /** Standby cluster: what is known of the remote primary, whose slots these are. */
  readonly remote?: RemoteReport;
}

/** A promotion of this server, seen by this run of the agent. */
export interface Promotion {
  readonly timeline: number;
  readonly atWallMs: number;
  readonly before: SlotsBeforePromotion;
}

/** The attempts to copy one slot. */
export interface CopyMemory {
  readonly count: number;
  readonly lastAtMs: number;
  /** Why the last attempt skipped it; null = it was copied. */
  readonly skipped: string | null;
  /**
   * Where the primary's slot began when the attempt skipped it without a restart. If it begins elsewhere now, the missing WAL may
   * no longer be needed. Null = it was copied, or the attempt cost a restart.
   */
  readonly triedFrom: Lsn | null;
}

/** What must be remembered about a physical slot of the gate, because one look cannot show it. */
export interface GateSlotMemory {
  /** The member that streams through it, as last known; null = the configuration names the slot itself. */
  readonly member: string | null;
  /** The oldest end of the WAL that a look has shown and the slot has not confirmed yet; null = it has confirmed everything. */
  readonly owes: { readonly lsn: Lsn; readonly sinceMs: number } | null;
  /**
   * Why it is out of service, and since when; null = it is in service. `isFelt`: consumers wait for it; false = only its agent is
   * gone.
   */
  readonly out: { readonly why: string; readonly sinceMs: number; readonly isFelt: boolean } | null;
  /** Whether consumers can wait for it at all: the slot exists, reserves WAL, and its member streams from this server. */
  readonly isListable: boolean;
  /** In service, out of service for less than the grace period, or listed in the key `sync`. */
  readonly isCounted: boolean;
}

/**
 * What must be remembered about the gate: the list of standbys that must have a change before consumers get it
 * (`standby-gate.ts`).
 */
export interface GateMemory {
  /** The physical slots that `standby_slot_names` asks for; null = this server is not a primary, or it keeps no gate. */
  readonly slots: ReadonlyMap<string, GateSlotMemory> | null;
  /** Since when a list that slotkeeper does not keep has stalled the consumers of this primary; null = it does not. */
  readonly blockedSinceMs: number | null;
  /** The last change of the gate's settings: the agent does not repeat a change that has no effect. */
  readonly lastChange: {
    readonly changes: readonly SettingChange[];
    readonly atMs: number;
    /** A restart of the server can change what its settings say. */
    readonly serverStartedAtWallMs: number | null;
    /** Whether a look has shown it in force. */
    readonly isSeen: boolean;
  } | null;
}

/** What `consul snapshot restore` has left in Consul (`restored.ts`). */
export interface Restored {
  /** When the last restore was noticed. */
  readonly atMs: number;
  /** The lock on the leader key that the restore brought back, although its term had ended; null = none, or it is gone again. */
  readonly lock: Key<string> | null;
  /** The keys that are outdated in Consul, with the index that the remembered value had. A member's name has a slash before it. */
  readonly versions: ReadonlyMap<string, number>;
}

export interface Memory {
  readonly requests: RequestMemory;
  readonly lead: LeadMemory;
  /** Null = no snapshot of Consul was restored, as far as is known. */
  readonly restored: Restored | null;
  /** The WAL that this agent has skipped, or is skipping, in that run of the server; null = none, or the skip failed. */
  readonly lastSkip: (SkippedWal & { readonly startedAtWallMs: number }) | null;
  readonly slots: ReadonlyMap<string, SlotMemory>;
  /** Standby: until when its allowance is spent on the advances and probes that have begun (`allowance.ts`). */
  readonly readsPaidUntilMs: number;
  /** The primary's timeline when the marks `protectedFrom` were taken: another primary protected other rows. */
  readonly marksTimeline: number | null;
  /** When a followed slot was last seen to move. The agent looks more often while slots move. */
  readonly movedAtMs: number | null;
  /** Each followed slot's published consumer position, and when that last changed. */
  readonly consumers: ReadonlyMap<string, { readonly position: Lsn; readonly movedAtMs: number }>;
  /** Primary: when its WAL was last seen to grow: where there is load, new slots are likely. */
  readonly walMovedAtMs: number | null;
  /** Primary: since when commits wait for synchronous standbys; null = they complete. */
  readonly commitsWaitSinceMs: number | null;
  /** Primary: when the running transactions were last logged for others. */
  readonly snapshotLoggedAtMs: number | null;
  /** Primary: the members that wait for such a record, and since when they are the same. */
  readonly awaitingSnapshot: { readonly members: string; readonly sinceMs: number };
  /** Primary: the declared logical slots that are missing here, and since when. */
  readonly uncreated: ReadonlyMap<string, number>;
  /** The logical slots that this agent has created for a declaration, until `status` lists them as declared or retiring. */
  readonly justCreated: ReadonlySet<string>;
  /** Updated while this server is a standby, and still present at its promotion. */
  readonly asStandby: SlotsBeforePromotion | null;
  /** This member's key as an earlier run of the agent left it; null = there was none, or it was already used. */
  readonly formerSelf: Member | null;
  /** A promotion that is not in `slot_history` yet. */
  readonly promotion: Promotion | null;
  /**
   * Primary: the first position of slots that appeared after the agent's first look. It tells a re-created slot from the old one.
   */
  readonly firstPositions: ReadonlyMap<string, Lsn>;
  /** The newest readable `status`. It outlives a key that somebody deletes or corrupts. */
  readonly lastStatus: Status | null;
  /** The newest readable `slot_history`, kept for the same reason. */
  readonly lastSlotHistory: readonly SlotHistoryEntry[];
  /** `StatusExtras.membersIndex`: `proven` was known before the newest look began, `next` counts from the next look on. */
  readonly membersIndex: { readonly proven: number; readonly next: number; readonly nextAtMs: number };
  /** When this standby last needed a template slot; null = never in this run of the agent. */
  readonly templateWantedAtMs: number | null;
  /** Which followed slots this standby lacks, and since when the set is the same: new slots are batched. */
  readonly missing: { readonly names: string; readonly sinceMs: number };
  /** How often each slot was copied into this data lately, so that no slot restarts a standby in a loop. */
  readonly copies: ReadonlyMap<string, CopyMemory>;
  /** The last change of hot_standby_feedback: the agent does not repeat a change that has no effect. */
  readonly feedback: {
    readonly mode: FeedbackMode;
    readonly atMs: number;
    /** Whether a look has shown the setting on since. */
    readonly isSeenOn: boolean;
  } | null;
  readonly gate: GateMemory;
  readonly positions: PositionMemory;
  /** Null = this server is a standby. */
  readonly arrivals: Arrivals | null;
  /** For reports only. Null = this server is a standby. */
  readonly consumerWatch: ConsumerWatch | null;
  /** Null = this server is not known to have been a primary. */
  readonly asPrimary: AsPrimary | null;
  readonly native: NativeMemory;
  readonly feedbackHurriedAtMs: number | null;
  /** When hot_standby_feedback was last switched off for a moment, so that it begins anew. */
  readonly feedbackRenewedAtMs: number | null;
  /** When a slot last arrived that was older than all others here, and how much WAL was known then. */
  readonly olderCopy: { readonly atMs: number; readonly lsn: Lsn } | null;
  /** Writes of `status` that may be done at once; refills with time. */
  readonly statusBudget: { readonly tokens: number; readonly atMs: number };
  readonly statusWrittenAtMs: number | null;
  readonly memberWrittenAtMs: number | null;
  readonly service: { readonly state: ServiceState; readonly atMs: number } | null;
  readonly checkReportedAtMs: number | null;
  /** The new positions that the leader has published below `at`, where this standby's replay stands; null = none. */
  readonly pastLeader: {
    readonly at: Lsn;
    readonly writes: number;
    readonly sinceMs: number;
    readonly lastAtMs: number;
  } | null;
  /** Absent in a single turn outside the loop, which has no past. */
  readonly alarm?: Alarm;
}

/**
 * Everything the agent knows at one moment. Unknown (null, `never`), absent (a key that is null in `keys`) and stale
 * (`contact` broken) are three different things.
 */
export interface View {
  readonly self: Self;
  readonly nowMs: number;
  readonly nowWallMs: number;
  readonly consul: ConsulView;
  readonly session: SessionState;
  /** The cluster configuration in force, with the defaults and the slot keys; null = unknown. */
  readonly config: DynamicConfig | null;
  /** The last good JSON text of the key `config`. */
  readonly configText: string | null;
  /** The `ModifyIndex` of the newest version of that key that was applied, at least in part; absent = none. */
  readonly configVersion?: number;
  /** The slot keys that were saved in the data directory, until the keys have been read; name below the scope → value. */
  readonly savedSlotKeys?: ReadonlyMap<string, string>;
  readonly local: LocalView;
  /** What this agent remembers about its server; null = not read from disk yet. */
  readonly ledger: Ledger | null;
  readonly savedLedger: Ledger | null;
  readonly running: ReadonlyMap<Lane, Running>;
  readonly failures: ReadonlyMap<AttemptKey, Failure>;
  /** Lanes whose last effect has not been observed yet: the plan leaves them alone until it has. */
  readonly unconfirmed: ReadonlyMap<Lane, Unconfirmed>;
  readonly memory: Memory;
  /** The verdicts on the slots of this server, derived from the rest of the view. */
  readonly verdicts: readonly SlotVerdict[];
  /** Problems that the adapters reported (bad TTL, unreadable ledger, …), by code. */
  readonly reported: ReadonlyMap<string, Problem>;
}
