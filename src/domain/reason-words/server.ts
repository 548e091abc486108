import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

/** What is done to a managed server and its data, and what that waits for (`ha: manage`). */
export const serverReasons = {
  disk_not_looked_at: () => 'its data directory has not been inspected yet',
  directory_holds_other: ({ what }: What) => `the data directory contains other files (${what})`,
  unfinished: ({ what, message }: What & { readonly message?: string }) =>
    `a ${what} was interrupted${message === undefined ? '' : `; the last error was: ${message}`}`,
  down_in_pause: () => 'it is not running, and the cluster is paused',
  stop_timeout: () => 'it did not stop within primary_stop_timeout',
  start_timeout: () => 'it has not answered within primary_start_timeout, and is making no progress',
  server_faulty: ({ detail }: { readonly detail: string }) => `it cannot serve clients: ${detail}`,
  locked_out: () => 'its agent cannot query its server',
  forced_failover: () => 'an operator has requested a failover',
  gives_up: ({ cause }: { readonly cause: Cause }, say: Say) => `${say(cause)}; another member takes over`,
  orphaned_backends: () => 'backends are still running although the postmaster has exited',
  primary_in_standby_cluster: () => 'this is a standby cluster',

  // Requests of operators.
  reinitialize: () => 'a reinitialization was requested',
  /** Patroni's words. */
  reinitialize_without_leader: () => 'Cluster has no leader, can not reinitialize',
  reinitialize_leader: () => 'I am the leader, can not reinitialize',

  // Where there is no data yet.
  may_not_bootstrap: () => 'the cluster does not exist yet, and this agent is not configured to bootstrap it',
  being_bootstrapped: () => 'another member is bootstrapping the cluster',
  bootstrapped_in_vain: () => 'it is unused, because another member has bootstrapped the cluster',
  bootstrap_failed: ({ message }: { readonly message: string }) => `its bootstrap failed: ${message}`,
  initialize_lock_gone: () => 'the lock on the key initialize was lost during the bootstrap',
  cluster_data_awaited: () => 'a cluster has existed in this scope; waiting for a member that has its data',
  data_elsewhere: ({ member }: { readonly member: string }) => `${member} has the data of a cluster`,
  no_leader_to_copy: () => 'there is no leader to copy from',
  no_leader_to_copy_synchronous: () =>
    'there is no leader to copy from, and the key sync relies on the data that this member had',
  no_remote_host: () => 'standby_cluster names no host to copy from',
  leader_server_awaited: () => "waiting for the leader's server before copying it",

  // Its upstream.
  upstream_overruled: ({ upstream }: { readonly upstream: string }) =>
    `it was configured to stream from ${upstream}, but the change has not taken effect`,
  leader_address_unknown: ({ leader }: Leader) => `the leader ${leader} has not published its address yet`,

  // Whether its WAL is part of the leader's (L7).
  remote_timeline_unknown: () => "the point at which the remote primary's timeline forked off is not known yet",
  remote_not_compared: () => 'it is not known yet whether the remote primary has all WAL written here',
  leader_timeline_unknown: ({ leader }: Leader) => `the leader ${leader} has not published its timeline yet`,
  /** `leader`: only where a Patroni leads. */
  history_missing: ({ timeline, leader }: { readonly timeline: number; readonly leader: string | null }) =>
    `the history of timeline ${timeline}${leader === null ? '' : ` of ${leader}`} is not available yet`,
  stray_wal: ({ leader }: Leader) => `it holds WAL that the leader ${leader} never wrote`,
  wal_not_comparable: ({ cause, leader }: OfLeader, say: Say) =>
    `${say(cause)}, and its WAL cannot be compared with that of ${leader}`,
  wal_being_compared: ({ cause, leader }: OfLeader, say: Say) =>
    `${say(cause)}; comparing its WAL with that of ${leader}`,
  newer_than_leader: ({ leader }: Leader) =>
    `it is on a newer timeline than the leader ${leader}; comparing its WAL with that of ${leader}`,
  written_under_unlisted_term: ({ term }: { readonly term: number }) =>
    `it was written under term ${term}, which is not recorded`,
  written_without_term: ({ timeline }: { readonly timeline: number }) =>
    `its server accepted writes on timeline ${timeline} without a term as leader`,
  term_without_timeline: ({ term, leader }: { readonly term: number; readonly leader: string }) =>
    `it was written under term ${term}, for which no timeline was recorded before ${leader} became the leader`,
  timeline_written_twice: ({ timeline, term, leader }: Twice) =>
    `it was written on timeline ${timeline} under term ${term}, but ${leader} wrote a different timeline ${timeline}`,
  other_history: ({
    timeline,
    leader,
    leading,
  }: {
    readonly timeline: number;
    readonly leader: string;
    readonly leading: number;
  }) => `its timeline ${timeline} is not an ancestor of timeline ${leading} of ${leader}`,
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
    const where = `timeline ${timeline} after ${formatLsn(end)}, where ${leader} forked off`;
    return hasCrashed ? `it crashed, and may have written on ${where}` : `it has WAL on ${where}`;
  },
  unproven_without_leader: ({ cause }: { readonly cause: Cause }, say: Say) => `there is no leader, and ${say(cause)}`,

  // What happens to WAL that is not.
  rewind_needs_hints: () => 'pg_rewind needs data checksums or wal_log_hints',
  rewind_off: () => 'use_pg_rewind is off',
  diverged_unmended: ({ cause, obstacle }: { readonly cause: Cause; readonly obstacle: Cause }, say: Say) =>
    `${say(cause)}; ${say(obstacle)}; run slotkeeper reinit`,
  diverged_without_source: ({ cause, leader }: OfLeader, say: Say) =>
    `${say(cause)}; the server of ${leader} is not running yet`,
  rewound_in_vain: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `the rewind did not help and will be retried; ${say(cause)}`,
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
