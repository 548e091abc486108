// What agents record for operators. Nothing in it permits an election, a fence or a promotion.

/** A member that has been part of the cluster. Its member key ends with its session; this entry stays. */
export interface RosterEntry {
  readonly connUrl: string | null;
  /** When an agent last saw its member key; null = the key exists, or no agent saw it disappear. */
  readonly lastSeenWallMs: number | null;
}

/** The key `roster`, by member name. */
export type Roster = ReadonlyMap<string, RosterEntry>;

/** The causes of a leader change, each with its class. */
export const causeClasses = {
  switchover: 'operator',
  manual_failover: 'operator',
  /** The agent was stopped, and stopped its server. */
  shutdown: 'operator',
  /** Something other than the agent shut the server down cleanly. */
  server_stopped: 'operator',
  upgrade: 'operator',
  server_crash: 'crash',
  /** The server hung, could not start, or lost its storage. */
  server_fault: 'crash',
  /** The agent died or hung, and its lifeline released the leader key. */
  agent_crash: 'crash',
  host_lost: 'host_lost',
  consul_lost: 'consul_lost',
  /** An agent that only observes cannot tell a crash from a shutdown that it did not see begin. */
  server_down: 'unknown',
  /** The agent was stopped and left its server running, so what happened to the server was not observed. */
  agent_stopped: 'unknown',
  unknown: 'unknown',
} as const;

export type ChangeCause = keyof typeof causeClasses;

/** An estimate of the time without a primary. `isLowerBound`: the outage may have begun before it was noticed. */
export interface Downtime {
  readonly ms: number;
  readonly isLowerBound: boolean;
}

/** One entry of the key `leader_history`: a member's time as the primary on one timeline of one cluster. */
export interface Tenure {
  readonly leader: string;
  readonly systemIdentifier: string;
  readonly timeline: number;
  readonly major: number;
  readonly sinceWallMs: number;
  /** The previous leader; null = there was none, or this member's agent did not see it. */
  readonly from: string | null;
  /** Why the previous leader's tenure ended, as far as this member could observe it. */
  readonly cause: ChangeCause;
  readonly downtime: Downtime | null;
  /** Why this tenure ended, by the member's own account, which overrides its successor's `cause`; null = it gave none. */
  readonly endedBy: ChangeCause | null;
}
