import { hint } from '../hints/hint.ts';
import { example } from '../hints/steps.ts';
import type { serverReasons } from '../reason-words/server.ts';
import type { ProblemCode } from '../problem.ts';
import type { Entry } from './entry.ts';

const inDoubt: Entry = {
  means: "This member's data may have diverged from the leader's.",
  byItself: 'The agent compares it with the leader. If it has diverged, it is rewound or cloned again.',
};
const comparison: Entry = {
  means:
    "The agent is checking that this member's WAL is part of the leader's history. The server then follows the leader.",
};

/** What is done to a managed server and its data, and what that waits for (`ha: manage`). */
export const managedReasonEntries: Readonly<Record<Exclude<keyof typeof serverReasons, ProblemCode>, Entry>> = {
  disk_not_looked_at: { means: 'The agent has not inspected the data directory yet.' },
  directory_holds_other: {
    means: 'The data directory contains files that are not a PostgreSQL cluster. The agent writes nothing there.',
    toDo: "Correct `postgresql.data_dir` in the agent's file, or move those files away.",
  },
  unfinished: {
    means: 'A clone or a bootstrap was interrupted. The agent removes the partial data and starts again.',
  },
  down_in_pause: {
    means: 'PostgreSQL is not running, and is not started while the cluster is paused.',
    toDo: hint`${example.resume()}, or start the server manually.`,
  },
  stop_timeout: { means: 'The shutdown takes too long, so the server is stopped immediately.' },
  start_timeout: {
    means: "The leader's server has accepted no connections for `primary_start_timeout`, and its processes are idle.",
  },
  server_faulty: {
    means: "The leader's storage has failed or stalled, or its postmaster hangs.",
    toDo: 'Check the kernel log and the storage of that host.',
  },
  locked_out: {
    means: 'The server accepts connections but refuses its agent, so its WAL position is unknown.',
    toDo: 'See `slotkeeper explain login_refused`.',
  },
  forced_failover: { means: 'An operator has requested a failover from a leader that cannot hand over normally.' },
  gives_up: {
    means: 'The leader stops its server immediately, and releases the leader key once it can no longer commit.',
  },
  orphaned_backends: {
    means: 'The postmaster has exited. Its remaining backends are terminated before the next start.',
  },
  primary_in_standby_cluster: {
    means: 'No server of a standby cluster may accept writes, so this one is stopped and converted to a standby.',
  },

  reinitialize: { means: 'An operator has requested a new clone of the data.' },
  reinitialize_without_leader: {
    means: 'There is no leader to clone from.',
    toDo: 'Repeat the request when `slotkeeper list` shows a leader.',
  },
  reinitialize_leader: {
    means: 'The leader cannot be reinitialized, because the other members clone its data.',
    toDo: hint`${example.switchover()} first.`,
  },

  may_not_bootstrap: {
    means: "The cluster does not exist yet, and this agent's file has no `bootstrap` section.",
    toDo: 'Start the agent of the member that is to bootstrap the cluster.',
  },
  being_bootstrapped: { means: 'Another member is bootstrapping the cluster. This member clones it afterwards.' },
  bootstrapped_in_vain: {
    means: "Two members bootstrapped a cluster. This member removes its own unused data and clones the other's.",
  },
  initialize_lock_gone: {
    means: 'The bootstrap lock in Consul was lost during the bootstrap. The bootstrap is repeated.',
  },
  cluster_data_awaited: {
    means: 'A cluster has existed in this scope, so no new one is bootstrapped in its place.',
    toDo: 'Start a member that has its data.',
  },
  data_elsewhere: {
    means: 'Another member has the data of a cluster, so no new one is bootstrapped.',
    toDo: 'Start that member. If its data is not wanted, remove it there.',
  },
  no_leader_to_copy: {
    means: 'This member has no data, and there is no leader to clone from.',
    toDo: 'If this persists, see `slotkeeper explain no_leader`.',
  },
  no_leader_to_copy_synchronous: {
    means: 'This member was a synchronous standby and has lost its data. There is no leader to clone from.',
    toDo: hint`Start the last leader. If it is lost, ${example.failover()}.`,
  },
  no_remote_host: {
    means: 'The configuration of this standby cluster names no host to clone from.',
    toDo: hint`${example.configureManaged([['standby_cluster.host', '<host>']])}.`,
  },
  leader_server_awaited: { means: "The clone starts once the leader's server is running." },

  upstream_overruled: {
    means: 'The standby streams from a different server than the agent configured.',
    toDo: "Remove `primary_conninfo` from the server's command-line options.",
  },
  leader_address_unknown: { means: 'The leader has just started, and has not published its address yet.' },

  remote_timeline_unknown: comparison,
  remote_not_compared: comparison,
  leader_timeline_unknown: comparison,
  history_missing: comparison,
  wal_being_compared: comparison,
  newer_than_leader: comparison,
  stray_wal: inDoubt,
  wal_not_comparable: {
    ...inDoubt,
    toDo: hint`If this persists, check that the agent's role may open a replication connection to the leader (\`pg_hba.conf\`), or ${example.reinit()}.`,
  },
  written_under_unlisted_term: inDoubt,
  written_without_term: inDoubt,
  term_without_timeline: inDoubt,
  timeline_written_twice: inDoubt,
  other_history: inDoubt,
  wal_beyond_switch: inDoubt,
  unproven_without_leader: {
    means: 'There is no leader, and this member may lack the latest commits. The server waits for a leader.',
    toDo: hint`Start the last leader. If it is lost, ${example.failover()}.`,
  },

  rewind_needs_hints: {
    means: '`pg_rewind` works only with data checksums or `wal_log_hints`.',
    toDo: hint`${example.reinit()}. To allow future rewinds, ${example.configureManaged([['postgresql.parameters.wal_log_hints', 'on']])}.`,
  },
  rewind_off: {
    means: 'The configuration does not allow `pg_rewind`.',
    toDo: hint`${example.reinit()}. To allow future rewinds, ${example.configureManaged([['postgresql.use_pg_rewind', 'true']])}.`,
  },
  diverged_unmended: {
    means: "This member's data has diverged from the leader's, and the agent is not allowed to repair it.",
    toDo: hint`If you need none of the data that only this member has, ${example.reinit()}.`,
  },
  diverged_without_source: {
    means: "This member's data is rewound or cloned as soon as the leader's server is running.",
  },
  rewound_in_vain: {
    means: 'The server was rewound, but still cannot follow the leader. The rewind is retried later.',
    toDo: hint`Check the PostgreSQL log on this host, or ${example.reinit()}.`,
  },
};
