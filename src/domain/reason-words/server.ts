import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

/** What is done to a managed server and its data, and what that waits for (`ha: manage`). */
export const serverReasons = {
  disk_not_looked_at: () => 'its data directory has not been looked at yet',
  directory_holds_other: ({ what }: What) => `the data directory holds something else (${what})`,
  unfinished: ({ what }: What) => `a ${what} was not finished`,
  down_in_pause: () => 'it does not run, and the cluster is paused',
  stop_timeout: () => 'it takes longer to stop than primary_stop_timeout allows',
  start_timeout: () => 'it has not answered within primary_start_timeout, and is making no progress',
  server_faulty: ({ detail }: { readonly detail: string }) => `it cannot serve clients: ${detail}`,
  locked_out: () => 'its agent cannot query its server',
  forced_failover: () => 'an operator has requested a failover',
  gives_up: ({ cause }: { readonly cause: Cause }, say: Say) => `${say(cause)}; another member takes over`,
  orphaned_backends: () => 'backends are still running although the postmaster has exited',
  primary_in_standby_cluster: () => 'this is a standby cluster',

  // Requests of operators.
  reinitialize: () => 'it is to be reinitialized',
  /** Patroni's words. */
  reinitialize_without_leader: () => 'Cluster has no leader, can not reinitialize',
  reinitialize_leader: () => 'I am the leader, can not reinitialize',

  // Where there is no data yet.
  may_not_bootstrap: () => 'there is no cluster yet, and this agent may make none',
  being_bootstrapped: () => 'another member makes the cluster',
  bootstrapped_in_vain: () => 'it was made in vain: another member has made the cluster',
  bootstrap_failed: ({ message }: { readonly message: string }) => `its bootstrap failed: ${message}`,
  initialize_lock_gone: () => 'the lock on initialize is gone, under which the cluster was being made',
  cluster_data_awaited: () => 'there has been a cluster: a member with its data is waited for',
  data_elsewhere: ({ member }: { readonly member: string }) => `${member} has the data of a cluster`,
  no_leader_to_copy: () => 'there is no leader to copy from',
  no_leader_to_copy_synchronous: () =>
    'there is no leader to copy from, and the key sync counts on the data that this member had',
  no_remote_host: () => 'standby_cluster names no host to copy from',
  leader_server_awaited: () => 'it waits for the server of the leader, to copy it',

  // Its upstream.
  upstream_overruled: ({ upstream }: { readonly upstream: string }) =>
    `it was told to stream from ${upstream}, and its settings still say otherwise`,
  leader_address_unknown: ({ leader }: Leader) => `${leader}, the leader, has not said yet where it is reached`,

  // Whether its WAL is part of the leader's (L7).
  remote_timeline_unknown: () => 'it is not known yet where the remote primary left its line',
  remote_not_compared: () => 'it is not known yet whether the remote primary has all that was written here',
  leader_timeline_unknown: ({ leader }: Leader) =>
    `${leader}, the leader, has not said yet on which timeline it writes`,
  /** `leader`: only where a Patroni leads. */
  history_missing: ({ timeline, leader }: { readonly timeline: number; readonly leader: string | null }) =>
    `the history of timeline ${timeline}${leader === null ? '' : ` of ${leader}`} is not there yet`,
  stray_wal: ({ leader }: Leader) => `it holds WAL that ${leader}, the leader, never wrote`,
  wal_not_comparable: ({ cause, leader }: OfLeader, say: Say) =>
    `${say(cause)}, and the WAL of ${leader} can not be compared with it`,
  wal_being_compared: ({ cause, leader }: OfLeader, say: Say) =>
    `${say(cause)}: it is compared with the WAL of ${leader}`,
  newer_than_leader: ({ leader }: Leader) =>
    `it is on a newer timeline than ${leader}, the leader: it is compared with the WAL of ${leader}`,
  written_under_unlisted_term: ({ term }: { readonly term: number }) =>
    `it was written under term ${term}, which is not listed`,
  written_without_term: ({ timeline }: { readonly timeline: number }) =>
    `its server accepted writes on timeline ${timeline} without a term to lead there`,
  term_without_timeline: ({ term, leader }: { readonly term: number; readonly leader: string }) =>
    `it was written under term ${term}, of which no timeline was listed before ${leader} led`,
  timeline_written_twice: ({ timeline, term, leader }: Twice) =>
    `it was written on timeline ${timeline} under term ${term}, and ${leader} wrote another timeline ${timeline}`,
  other_history: ({
    timeline,
    leader,
    leading,
  }: {
    readonly timeline: number;
    readonly leader: string;
    readonly leading: number;
  }) => `its timeline ${timeline} is none of those that timeline ${leading} of ${leader} came from`,
  wal_beyond_switch: ({
    hasCrashed,
    timeline,
    end,
    leader,
  }: {
    readonly hasCrashed: boolean;
    readonly timeline: number;
    readonly end: Lsn;
    readonly leader: string;
  }) => {
    const where = `timeline ${timeline} after ${formatLsn(end)}, where ${leader} left it`;
    return hasCrashed ? `it crashed, and may have written on ${where}` : `it has WAL on ${where}`;
  },
  unproven_without_leader: ({ cause }: { readonly cause: Cause }, say: Say) => `there is no leader, and ${say(cause)}`,

  // What happens to WAL that is not.
  rewind_needs_hints: () => 'pg_rewind needs data checksums or wal_log_hints',
  rewind_off: () => 'use_pg_rewind is off',
  diverged_unmended: ({ cause, obstacle }: { readonly cause: Cause; readonly obstacle: Cause }, say: Say) =>
    `${say(cause)}; ${say(obstacle)}: slotkeeper reinit`,
  diverged_without_source: ({ cause, leader }: OfLeader, say: Say) =>
    `${say(cause)}; the server of ${leader} does not run yet`,
  rewound_in_vain: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it was rewound in vain, and is again later; ${say(cause)}`,
};

interface What {
  readonly what: string;
}

interface Leader {
  readonly leader: string;
}

interface OfLeader extends Leader {
  readonly cause: Cause;
}

interface Twice extends Leader {
  readonly timeline: number;
  readonly term: number;
}
