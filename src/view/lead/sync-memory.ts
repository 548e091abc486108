import type { WalEnd } from '../../domain/lead.ts';
import type { Lsn } from '../../domain/lsn.ts';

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
