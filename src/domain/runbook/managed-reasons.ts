import type { serverReasons } from '../reason-words/server.ts';
import type { ProblemCode } from '../problem.ts';
import type { Entry } from './entry.ts';

const inDoubt: Entry = {
  means: 'The data here may have gone another way than that of the leader.',
  byItself: 'It is compared with the leader, and rewound or copied anew where it has.',
};
const comparison: Entry = {
  means: 'The agent finds out whether the data here is part of what the leader has. Then the server follows.',
};

/** What is done to a managed server and its data, and what that waits for (`ha: manage`). */
export const managedReasonEntries: Readonly<Record<Exclude<keyof typeof serverReasons, ProblemCode>, Entry>> = {
  disk_not_looked_at: { means: 'The agent has still to look at the data directory.' },
  directory_holds_other: {
    means: "The data directory holds something that is not PostgreSQL's. The agent puts nothing there.",
    toDo: "Correct `postgresql.data_dir` in the agent's file, or move away what is there.",
  },
  unfinished: {
    means: 'A copy or a bootstrap was interrupted. The agent removes what is left of it, and begins again.',
  },
  down_in_pause: {
    means: 'PostgreSQL does not run, and in a pause nobody starts it.',
    toDo: '`slotkeeper resume`, or start it by hand.',
  },
  stop_timeout: { means: 'The server takes too long to stop, and is stopped at once.' },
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
    means: 'In a standby cluster no server accepts writes, so this one is stopped and made a standby.',
  },

  reinitialize: { means: 'An operator has asked for a fresh copy of the data.' },
  reinitialize_without_leader: {
    means: 'Without a leader there is nobody to copy.',
    toDo: 'Ask again when `slotkeeper list` shows one.',
  },
  reinitialize_leader: {
    means: 'The leader has the data that all others copy.',
    toDo: 'First `slotkeeper switchover`.',
  },

  may_not_bootstrap: {
    means: "There is no cluster yet, and this agent's file has no section `bootstrap`.",
    toDo: 'Start the agent of the member that is to make the cluster.',
  },
  being_bootstrapped: { means: 'Another member makes the cluster. This one copies it then.' },
  bootstrapped_in_vain: {
    means: 'Two members made a cluster. This one removes its own, which nobody has used, and copies the other.',
  },
  initialize_lock_gone: {
    means: 'Consul has taken the lock under which the cluster was being made. It is made again.',
  },
  cluster_data_awaited: {
    means: 'There has been a cluster in this scope, so no new one is made over it.',
    toDo: 'Start a member that has its data.',
  },
  data_elsewhere: {
    means: 'Another member has the data of a cluster, so no new one is made.',
    toDo: 'Start that member. If its data is not wanted, remove it there.',
  },
  no_leader_to_copy: {
    means: 'This member has no data, and nobody leads whom it could copy.',
    toDo: 'If it lasts, see `slotkeeper explain no_leader`.',
  },
  no_leader_to_copy_synchronous: {
    means: 'This member was synchronous and has lost its data. Nobody leads whom it could copy.',
    toDo: 'Start the member that led last. If it is lost: `slotkeeper failover --candidate <member>`, which may lose commits.',
  },
  no_remote_host: {
    means: 'This standby cluster does not say what it is to copy.',
    toDo: '`slotkeeper edit-config --set standby_cluster.host=<host>`.',
  },
  leader_server_awaited: { means: 'The copy begins when the server of the leader runs.' },

  upstream_overruled: {
    means: 'The standby streams from another server than the agent has told it.',
    toDo: 'Take `primary_conninfo` out of the options with which the server is started.',
  },
  leader_address_unknown: { means: 'The leader has just started, and says in a moment where it is reached.' },

  remote_timeline_unknown: comparison,
  remote_not_compared: comparison,
  leader_timeline_unknown: comparison,
  history_missing: comparison,
  wal_being_compared: comparison,
  newer_than_leader: comparison,
  stray_wal: inDoubt,
  wal_not_comparable: {
    ...inDoubt,
    toDo: "If it lasts, see that the agent's role may replicate from the leader (`pg_hba.conf`), or `slotkeeper reinit <member>`.",
  },
  written_under_unlisted_term: inDoubt,
  written_without_term: inDoubt,
  term_without_timeline: inDoubt,
  timeline_written_twice: inDoubt,
  other_history: inDoubt,
  wal_beyond_switch: inDoubt,
  unproven_without_leader: {
    means: 'Nobody leads, and the data here may lack what was written last. The server waits for a leader.',
    toDo: 'Start the member that led last. If it is lost: `slotkeeper failover --candidate <member>`.',
  },

  rewind_needs_hints: {
    means: '`pg_rewind` works only with data checksums or `wal_log_hints`.',
    toDo: 'Take a fresh copy: `slotkeeper reinit <member>`. For the next time: `slotkeeper edit-config --set postgresql.parameters.wal_log_hints=on`.',
  },
  rewind_off: {
    means: 'The configuration does not allow `pg_rewind`.',
    toDo: 'Take a fresh copy: `slotkeeper reinit <member>`. For the next time: `slotkeeper edit-config --set postgresql.use_pg_rewind=true`.',
  },
  diverged_unmended: {
    means: 'The data here has gone another way than that of the leader, and nothing may be done about it.',
    toDo: 'If you need nothing that only this member has: `slotkeeper reinit <member>`.',
  },
  diverged_without_source: { means: "The data here is rewound or copied as soon as the leader's server runs." },
  rewound_in_vain: {
    means: 'The server was rewound, and still can not follow. It is rewound again later.',
    toDo: "See PostgreSQL's log here, or take a fresh copy: `slotkeeper reinit <member>`.",
  },
};
