// The types of what the View remembers about leadership. `manage/view/` updates it.

import type { ClusterKeys } from '../domain/cluster.ts';
import type { CommitRule } from '../domain/commit-rule.ts';
import type { Led, TermOnDisk } from '../domain/disk.ts';
import type { FailsafeMemory } from '../domain/failsafe.ts';
import type {
  ClockJump,
  Compared,
  MemberAddress,
  RemoteLine,
  RestartRequest,
  SyncState,
  Upstream,
  WalEnd,
} from '../domain/lead.ts';
import type { LeaseMemory, Unfenced } from '../domain/lease.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { PendingRestart, ServerPlan, SettingsReview } from '../domain/managed.ts';
import type { Reason } from '../domain/reason.ts';
import type { RemoteSlotsMemory, RemoteStandby } from '../domain/remote-slots.ts';
import type { RequestOutcome } from '../domain/request.ts';
import type { MemberStream } from '../domain/server.ts';

/** What operators have asked of this member and what became of it (`requests.ts`). */
export interface RequestMemory {
  /** A restart that waits for its time; it is void once the server has been started for another reason. */
  readonly scheduled: { readonly request: RestartRequest; readonly serverStartedAtWallMs: number | null } | null;
  /** A restart that is due; `id` null = it was scheduled. */
  readonly restart: {
    readonly id: number | null;
    readonly request: RestartRequest;
    readonly sinceMs: number;
    /** The server is being stopped and started for it, or has been. */
    readonly isBegun: boolean;
    /** When the server was started for it. The request is done once a later look succeeds. */
    readonly startedAtMs: number | null;
  } | null;
  /** How long the server may take to come up after that restart; null = `primary_start_timeout`. */
  readonly startTimeoutSeconds: number | null;
  /** PostgreSQL's configuration is written and reloaded, even if nothing seems to have changed. */
  readonly reload: { readonly sinceMs: number } | null;
  /** A fresh copy was requested: first the data is removed, then it is copied. */
  readonly reinitialize: {
    readonly id: number;
    readonly fromLeader: boolean;
    /** Also ends a copy that is already running. */
    readonly force: boolean;
    readonly sinceMs: number;
    readonly step: 'remove' | 'copy';
    /** Since when the removal has been waiting for a leader to copy; absent = it is not. */
    readonly heldSinceMs?: number;
  } | null;
  /** The last such request that this run of the agent accepted is complete. */
  readonly isReinitialized: boolean;
  /** By the request's id; of the newest requests only. */
  readonly outcomes: ReadonlyMap<number, RequestOutcome>;
}

/** Nobody holds the leader key (`vacancy.ts`). */
export interface Vacancy {
  readonly sinceMs: number;
  /** The newest known term; 0 = nobody has led yet. */
  readonly after: number;
  /**
   * When the last pause ended, in which nothing stops a former leader. Infinity = still paused, null = not paused since the key
   * became vacant.
   */
  readonly pausedUntilMs: number | null;
  /** Since when any member may take the key: the former leader is fenced, or its lease is over. Null = not yet. */
  readonly openSinceMs: number | null;
  /** Consul refused the lock: the lock delay after the end of the last session is not over. */
  readonly isKeyDelayed: boolean;
  /** When the former leader's server last answered as a primary. Null or absent = never, or it has stopped since. */
  readonly formerPrimaryAtMs?: number | null;
  /** When this member's own last obstacle ended. Infinity = it lasts; absent = there was none. */
  readonly readySinceMs?: number;
}

/** WAL that a standby has received but not replayed. */
export interface ReplayBacklog {
  /** The received position at `sinceMs`. */
  readonly target: Lsn;
  readonly sinceMs: number;
  readonly isLate: boolean;
  /** When replay was last seen to advance, or to be paused. */
  readonly movedAtMs: number;
}

/** How this run of the agent last configured the server. */
export interface ConfiguredMemory {
  /** Null = it did not, or the data was replaced since. */
  readonly plan: ServerPlan | null;
  readonly atMs: number;
  /** Whether a look has shown `synchronous_standby_names` as planned. ALTER SYSTEM by somebody else can overrule it. */
  readonly isSeen: boolean;
  /** The settings that needed a restart at that time. */
  readonly pendingRestart: PendingRestart;
  /** Absent = the configuration has not been examined since the agent started the server. */
  readonly review?: SettingsReview;
}

/** The latest period in which Consul showed no leader with a running server. It affects only timing, never who may lead. */
export interface Interruption {
  readonly sinceMs: number;
  /** Null = it continues. */
  readonly endedAtMs: number | null;
}

/** What must be remembered to lead, or to take part in the race for it (`lead-memory.ts`). */
export interface LeadMemory {
  /** Null = somebody holds the leader key, or the keys are not known yet. */
  readonly vacant: Vacancy | null;
  /** The last member seen to hold the leader key. `isPatroni`: no lifeline stops its server when its Patroni is gone. */
  readonly lastLeader: { readonly name: string; readonly term: number; readonly isPatroni: boolean } | null;
  /** The last keys that listed a term, and until when this agent went by them. */
  readonly lastRecord: { readonly keys: ClusterKeys; readonly untilMs: number } | null;
  /** The newest term of this member that has ended. It stays ended, whatever is read later (L1). */
  readonly deposed: { readonly term: number; readonly why: 'lease' | 'session' | 'key' | 'released' } | null;
  /** The last jump of the wall clock; null = none. Leases from before it end earlier. */
  readonly clockJump: ClockJump | null;
  /** What the lifeline guards: the newest term in which the server may still accept writes; null = it accepts none. */
  readonly guard: { readonly term: number; readonly deadlineMs: number; readonly session: string } | null;
  /** Whether this member has read in the present pause that the lease key names it as unfenced. */
  readonly hasStoppedFencing: boolean;
  /** The leader that the lease key names as unfenced, and the version of that key. `isObsolete`: an older program has led since. */
  readonly unfenced: (Unfenced & { readonly index: number; readonly isObsolete: boolean }) | null;
  /** Since when the server here may accept writes, as far as is known; null = it was last seen as a standby, or stopped. */
  readonly mayWriteSinceMs: number | null;
  /** An earlier run has requested a promotion, which cannot be recalled. So a server in recovery may accept writes at any time. */
  readonly isPromoting: boolean;
  readonly data: DataMemory;
  readonly configured: ConfiguredMemory;
  /** The term in which this leader began to stop its broken server. It then releases the key instead of restarting it. */
  readonly gaveUp: { readonly term: number; readonly why: Reason } | null;
  /** Since when the server has not served clients; null = it does, even if it refuses the agent. */
  readonly downSinceMs: number | null;
  readonly interruption?: Interruption | null;
  /** When this standby was last told to reconnect to its upstream. */
  readonly reconnectedAtMs?: number;
  /** Since when this standby has no stream. */
  readonly streamless: { readonly sinceMs: number } | null;
  /**
   * The same, except that a new stream ends it only by delivering WAL. `at`: how far this standby had got. `from`: the position
   * that the leader had published by then.
   */
  readonly starving: { readonly sinceMs: number; readonly at: Lsn | null; readonly from: Lsn | null } | null;
  /**
   * The start time of the server when it was last seen streaming. A server that was restarted since may have come up after the
   * leader was gone.
   */
  readonly streamedRun: number | null;
  /** The start time of the server when its replay was last seen to advance on a stream from the leader. */
  readonly followingRun?: number | null;
  readonly backlog?: ReplayBacklog | null;
  readonly leaderAddress?: MemberAddress | null;
  /** The upstream that was last set here: the agent does not repeat a change that has no effect. */
  readonly followed: { readonly upstream: Upstream | null; readonly atMs: number } | null;
  /** The operator's request in the key `failover`, and since when it is there. */
  readonly request: SeenRequest | null;
  readonly replacedSync: ReplacedSync | null;
  /** When this standby last tried to take the leader key, and its timeline then. */
  readonly offered: { readonly timeline: number; readonly atMs: number } | null;
  /** The term in which the server was stopped to hand over the leadership. */
  readonly handover: { readonly term: number } | null;
  /** The same term, until a leader has settled in after it. Until then this member may lead again, even during a pause. */
  readonly unfinishedHandover: number | null;
  /** When a checkpoint before a hand-over last ended, well or not. */
  readonly checkpointedAtMs: number | null;
  /**
   * Leader: standbys that the key `sync` may list by now, because a write to its version `index` was sent. Null = no such write
   * is open.
   */
  readonly syncAttempted: {
    readonly index: number;
    readonly standbys: readonly string[];
    readonly promises: readonly CommitRule[];
  } | null;
  /**
   * Primary: the standbys that commits wait for, each with the WAL position that it must still reach. 0 = it has everything, null
   * = not known.
   */
  readonly synchronous: ReadonlyMap<string, Lsn | null> | null;
  readonly quorum: QuorumMemory;
  readonly ballot: Ballot | null;
  /** Leader, also with `ha: observe`: whether each standby still confirms WAL. */
  readonly replies: ReadonlyMap<string, Replies>;
  /** Primary in synchronous mode: for each standby, those with fewer ready slots, and since when. */
  readonly slotAdvantages: ReadonlyMap<string, ReadonlyMap<string, number>>;
  /** Primary: whether a stream under a member's name really goes to that member. */
  readonly memberStreams: ReadonlyMap<string, MemberStream>;
  /** The physical slots of the other members, and when each member was last present (`member-slots.ts`). */
  readonly memberSlots: ReadonlyMap<string, number>;
  readonly failsafe: FailsafeMemory;
  readonly lease: LeaseMemory;
}

/** What is known about the data directory that no look at a running server shows. It is forgotten when the data is replaced. */
export interface DataMemory {
  /** The term that this run has recorded next to the data of the running server; null = none. */
  readonly recordedTerm: number | null;
  /**
   * The last term in which the data may have been written, as read from disk. Null = none, or a later one is in `recordedTerm`.
   * It identifies a former primary that now runs as a standby.
   */
  readonly writtenUnder: TermOnDisk | null;
  /** What this run has recorded with that term; absent = nothing. */
  readonly recordedLed?: Led | undefined;
  /** The data was found stopped as that of a primary, and has not streamed since. */
  readonly wasStoppedPrimary?: boolean;
  /** The namespace and scope in which the data was last led; null = none, as far as is known. */
  readonly ledUnder: string | null;
  /** The data was initialised here as a new cluster, and nobody has led with it since. */
  readonly isUnled: boolean;
  /** The cluster's configuration as saved next to the data; null = not read yet. */
  readonly savedConfig: { readonly text: string | null } | null;
  /** How many rewinds in a row did not lead to a stream, and when the last one ended. */
  readonly rewound: { readonly count: number; readonly atMs: number } | null;
  /** Standby cluster: the remote primary's timeline history as last read, and when it was requested; null = not read yet. */
  readonly remoteLine: { readonly line: RemoteLine; readonly atMs: number } | null;
  /** Standby cluster: the remote primary's slots as last read, until the server here is promoted; null = not yet. */
  readonly remoteSlots: RemoteSlotsMemory | null;
  /** Standby cluster: the remote server, while it answers as a standby; null = its last answer was that of a primary. */
  readonly remoteStandby: RemoteStandby | null;
  /** Whether a leader's WAL matches this data; null = not compared yet. */
  readonly compared: Compared | null;
  /** The agent has already tried to put slots into this new copy before its first start. */
  readonly hasTriedSlots: boolean;
  /** The archive may lack WAL or history files that this server has. Checked after each start, and in each term as the leader. */
  readonly mayHavePendingWal: boolean;
  /** When the archive was last found in order; absent = not yet. */
  readonly archiveCheckedAtMs?: number;
}

/** The memory for data that was just created, copied, restored or removed. */
export const newData: DataMemory = {
  recordedTerm: null,
  writtenUnder: null,
  ledUnder: null,
  isUnled: false,
  savedConfig: { text: null },
  rewound: null,
  remoteLine: null,
  remoteSlots: null,
  remoteStandby: null,
  compared: null,
  hasTriedSlots: false,
  mayHavePendingWal: false,
};

/** What a leader knows about the replies of one standby. */
export interface Replies {
  /** By the standby's clock, so only a change has a meaning. */
  readonly replyAtWallMs: number | null;
  readonly flushed: Lsn;
  readonly unconfirmedBytes: bigint;
  /** It had no connection at the last poll. */
  readonly isAbsent?: true;
  readonly polledAtMs: number;
  /** For how long polls have shown unconfirmed WAL and no reply. */
  readonly waitedMs: number;
  /** The standby counts as silent until it confirms this position; null = it is not silent. */
  readonly silentUntil: Lsn | null;
  /** Since when each poll has shown it further behind than `maximum_lag_on_failover`. Only beside Patroni. */
  readonly behindSinceMs?: number;
  /** When recent delays ended by themselves. */
  readonly falseAlarmsAtMs: readonly number[];
}

/** The evidence that the setting in force also holds for the commits from before it. */
export interface RuleProof {
  /** Identifies the write of the configuration that the proof is about. */
  readonly configuredAtMs: number;
  /** All earlier commits end before this position; null = the next poll determines it. */
  readonly from: Lsn | null;
  readonly isComplete: boolean;
}

/** What a primary knows about the promise of the key `sync`. */
export interface QuorumMemory {
  readonly proof: RuleProof | null;
  /** A commit may have been acknowledged with fewer standbys than the key `sync` promises. */
  readonly isBreached: boolean;
  /** The standbys that must leave the key, because their data was replaced. */
  readonly replaced?: readonly string[];
  /** The version of the key whose positions may be advanced, and since when. */
  readonly refresh?: { readonly index: number; readonly atMs: number };
  /** The server ran as a primary with WAL only up to `position`, although the key had `listed` for it. */
  readonly fellShort?: { readonly listed: Lsn; readonly position: Lsn };
}

/** The vote on a member that has taken the leader key after quorum commit. */
export interface Ballot {
  readonly term: number;
  readonly sinceMs: number;
  /** The end of this member's WAL; null = not known yet. */
  readonly end: WalEnd | null;
}

/** One version of the key `failover`, as this member has seen it. */
export interface SeenRequest {
  readonly index: number;
  readonly sinceMs: number;
  /** Leader: the last term in which the scheduled time was still ahead. */
  readonly aheadInTerm?: number;
  /** Leader: the newest roll call. */
  readonly rollCall?: RollCall;
  /** Others: the leader has made a roll call, so the request is due by its clock. */
  readonly wasCalled?: true;
}

/** Asks for a sign of life. An agent answers by publishing `id`, and a server by confirming the WAL up to `position`. */
export interface RollCall {
  /** Consul's index at the time, so that no earlier answer matches. */
  readonly id: number;
  readonly atMs: number;
  readonly position: Lsn;
}

/** The former leader's key `sync`, which an elected standby has replaced before its promotion. It is forgotten once the server leaves recovery. */
export interface ReplacedSync {
  readonly term: number;
  readonly state: SyncState;
}
