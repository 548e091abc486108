import type { TimelineSwitch } from './local.ts';
import type { Lsn } from './lsn.ts';
import type { UrlAddress } from './url.ts';

/**
 * One leadership (L7). Its number is the `ModifyIndex` with which the leader key was acquired, so later terms have higher
 * numbers. The leader adds it to the key `slotkeeper/terms` before it promotes, and updates it when its timeline is known.
 */
export interface Term {
  readonly term: number;
  readonly leader: string;
  /** The timeline that the leader writes on; null = it has not been promoted yet. */
  readonly timeline: number | null;
  /** Where that timeline begins; null on timeline 1, or not known. */
  readonly from: Lsn | null;
}

/** Consul's upper limit for a lock delay. */
const longestLockDelaySeconds = 60;

/**
 * The TTL of a session that guards writes, from the configured `ttl`. Consul ends a session only after twice its TTL, and the
 * lock delay follows.
 */
export function managedTtlSeconds(ttl: number): number {
  return Math.max(1, Math.floor(ttl / 3));
}

/**
 * How long such a session keeps the leader key from other members after its last renewal, at least. If the session is destroyed
 * earlier, the lock delay does that. Both are equal, up to Consul's limit for the lock delay.
 */
export function leaseSeconds(ttlSeconds: number): number {
  return Math.min(ttlSeconds, longestLockDelaySeconds);
}

/** A member's bid in the race for the vacant leader key (L3). */
export interface Bid {
  /** The newest term that the member knows. The bid counts only in the race after that term. */
  readonly after: number;
  /** The furthest position that it has received or replayed. */
  readonly position: Lsn;
  /** The position is from before the stream ended or the key became vacant, so a newer one will follow. */
  readonly isProvisional: boolean;
  readonly timeline: number;
  /** How many followed slots are not `ready` here. */
  readonly unreadySlots: number;
  readonly priority: number;
  /** Why it can't lead; null = it can. Such a member still makes a bid, so that nobody waits for it. */
  readonly unfit: string | null;
  /** The reason code of `unfit`; older agents publish none. */
  readonly unfitCode?: string;
  readonly replay?: ReplayDelay;
  /** Whether it still waits for the former leader's return; older agents do not say. */
  readonly awaitsFormer?: boolean;
  /** Why it has not taken the key, although it can lead and an election would be over by now. */
  readonly waits?: string;
  /** The leader that has lost its keys, but still calls this member in failsafe mode. */
  readonly failsafeLeader?: MemberAddress;
}

/** A standby must replay all received WAL before it accepts writes. */
export type ReplayDelay = 'paused' | 'behind';

export interface MemberAddress {
  readonly name: string;
  /** Null = unknown. */
  readonly connUrl: string | null;
}

/** Where the WAL of a standby ends. */
export interface WalEnd {
  readonly timeline: number;
  readonly position: Lsn;
}

/** Quorum commit: the end of a member's WAL, read after the leader key was taken for `term`. */
export interface Vote extends WalEnd {
  readonly term: number;
}

/** What a member publishes about itself while another one leads. */
export interface Candidacy {
  /** Why it could not take over; null = it could, or leads. */
  readonly unfit: string | null;
  /** The reason code of `unfit`; older agents publish none. */
  readonly unfitCode?: string;
  readonly replay?: ReplayDelay;
  /** Its server has a `recovery_min_apply_delay`, which a promotion ignores. */
  readonly delaysReplay?: true;
  /** As in a bid, from a member that withholds its bid. */
  readonly waits?: string;
}

/** The key `failover`, as Patroni and its tools write it: a request of an operator. */
export interface FailoverRequest {
  /** The member that hands over; null = the present leader, or none (a manual failover). */
  readonly leader: string | null;
  readonly candidate: string | null;
  /** The best candidate at this site should lead; absent = of any site. */
  readonly site?: string;
  /** ISO 8601 with a zone; null = at once. */
  readonly scheduledAt: string | null;
  /** slotkeeper's own: hand over although slots on the candidate are not ready. */
  readonly force: boolean;
  /** slotkeeper's own: the operator has made sure that no primary runs. */
  readonly isPrimaryStopped?: true;
}

/** The key `sync`, as Patroni writes it. */
export interface SyncState {
  readonly leader: string | null;
  readonly standbys: readonly string[];
  /** Quorum commit: how many of the standbys may lack any one acknowledged commit. Absent = each has all. */
  readonly quorum?: number;
  /** slotkeeper's own: the data with which the leader and the standbys are listed. Patroni and older agents write none. */
  readonly data?: ReadonlyMap<string, ListedData>;
}

/** The data that the key `sync` vouches for under a member's name (L9). */
export interface ListedData {
  /** See `ServerLook.dataId`; null = unknown. */
  readonly id: string | null;
  /** The end of a record that was durable there. No restart or crash takes the WAL back behind it. */
  readonly position: Lsn;
}

/** What is known about the data that a member has now; null = unknown. */
export interface FoundData {
  readonly id: string | null;
  readonly position: Lsn | null;
}

/** How a standby streams: from which member, and through which physical slot there. */
export interface Upstream {
  readonly member: string;
  readonly host: string;
  readonly port: number;
  /** Further servers of a standby cluster's source. Any of them may be the primary instead of `host`. */
  readonly alternatives?: readonly UrlAddress[];
  /** Null = streams without a slot. */
  readonly slot: string | null;
}

/** A server's timeline history: its present timeline, and where each earlier one ended. */
export interface WalLine {
  readonly timeline: number;
  readonly switches: readonly TimelineSwitch[];
}

/** The timeline history of a standby cluster's remote primary. */
export interface RemoteLine extends WalLine {
  /** Whether that server is a primary; false = it is a standby that passes on WAL of another server. */
  readonly isPrimary: boolean;
  /** Where that timeline begins by this server's own history file; null = it has none. */
  readonly beganHere: Lsn | null;
}

/**
 * Whether the leader's WAL contains the latest checkpoint of the data here, at the same position. `missing` = something else is
 * there, `gone` = that WAL was removed.
 */
export type CheckpointFound = 'held' | 'missing' | 'gone';

/** The result of a comparison with the leader's WAL. */
export interface Compared {
  readonly found: CheckpointFound;
  /** The term of the leader that was asked. */
  readonly term: number | null;
  /** When the server here had been started; null = it did not run. */
  readonly startedAtWallMs: number | null;
}

/** A request to restart this member's server, as Patroni's REST takes it. */
export interface RestartRequest {
  /** Null = at once. */
  readonly scheduledAt: string | null;
  readonly role: 'primary' | 'replica' | 'standby_leader' | 'any';
  /** Only if the server is older than this, e.g. `15.3`; null = in any case. */
  readonly postgresVersion: string | null;
  readonly onlyIfPending: boolean;
  readonly timeoutSeconds: number | null;
}

/** The wall clock moved ahead of the monotonic one by `lostMs`. The machine may have been suspended for that time. */
export interface ClockJump {
  readonly atMs: number;
  readonly lostMs: number;
}

/** How long a leader gets after a jump to prove its lease by a renewal. */
const proofMs = 1_000;

/**
 * When a lease ends that was granted before the jump. The possibly lost time is subtracted. But a clock that somebody has only
 * set must not stop a server, so there is always time for a renewal. `graceMs`: how much later the lifeline acts than the agent.
 */
export function deadlineAfterJump(deadlineMs: number, { atMs, lostMs }: ClockJump, graceMs = 0): number {
  return Math.min(deadlineMs, Math.max(atMs + proofMs + graceMs, deadlineMs - lostMs));
}

/** The term while the leader key was never taken: no key in Consul has this index. */
export const noTerm = 0;

/** The lifeline acts this much later than the agent, since it is for agents that can't act. */
export const lifelineGraceMs = 500;

/** What the lifeline must guard. The lifeline is the process that stops the server when its agent can't (L1). */
export type Guard =
  /** There is no server to guard. */
  | { readonly kind: 'none' }
  /**
   * The server may accept writes until `deadlineMs` of the monotonic clock, in `term`. `session` holds the leader key. After the
   * lifeline has stopped the server, it releases the key in that session's name, so that nobody waits for the session to expire.
   */
  | { readonly kind: 'leader'; readonly term: number; readonly deadlineMs: number; readonly session: string };

/**
 * How an agent ends. `in_order` hands over to the other members. `for_successor` leaves everything to the next agent, as during
 * an upgrade of slotkeeper: PostgreSQL runs on, even as the primary.
 */
export type Leaving = 'in_order' | 'for_successor';

/**
 * PostgreSQL's state after its agent has ended. `guarded`: it could not be stopped, so the lifeline stops it when the lease is
 * over.
 */
export type ServerLeft = 'running' | 'stopped' | 'guarded';

/** An agent has left, and how. */
export interface Left {
  readonly kind: 'left';
  readonly how: Leaving;
  readonly server: ServerLeft;
}
