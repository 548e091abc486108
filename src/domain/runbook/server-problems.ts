import type { Entry } from './entry.ts';

/** Problems of a server, its role in the database, and its data. */
export const serverProblems = {
  server_too_old: {
    means: 'This PostgreSQL version is too old to advance a logical slot. The agent does not change the server.',
    toDo: 'Upgrade PostgreSQL.',
  },
  login_refused: {
    means:
      'PostgreSQL accepts connections, but the agent cannot log in or run its query. The server keeps its role and its clients. Slots are not maintained on it. A promotion uses the open session. Once that has ended, a standby cannot be promoted, and no synchronous standby is added.',
    toDo: "After a timeout, check the server's load, storage and locks. If the server refuses the login, correct what the message names: `pg_hba`, the password, the role, the database, TLS or the connection limit. After changing the agent's file, run `slotkeeper reload`. Neither that nor `slotkeeper edit-config` needs a database connection.",
  },
  server_broken: {
    means: 'The storage has failed or does not complete writes, or the postmaster hangs. Health checks answer 503.',
    byItself:
      'With `ha: manage`, a leader is replaced if another member can take over: within seconds after a storage error, otherwise after `primary_start_timeout`.',
    toDo: 'Check the kernel log and the storage of this host. With `ha: manage`, to replace a leader at once, run `slotkeeper failover --candidate <member> --force`.',
  },
  wal_level: {
    means:
      '`wal_level` is too low for logical decoding. No logical slot can be created on this server, or used after a failover to it.',
    toDo: 'With `ha: observe`, set `wal_level = logical` on every member and restart them. Beside Patroni, run `patronictl edit-config -p wal_level=logical`, then `patronictl restart <scope>`. With `ha: manage`, `slotkeeper restart --rolling` is enough.',
  },
  system_identifier: {
    means: 'This server does not belong to the cluster of this scope. The agent does not change it.',
    byItself:
      'With `ha: observe` and beside Patroni, the scope passes to a primary that `pg_upgrade` has made of the last one.',
    toDo: "Correct `scope` or `namespace` in the agent's file. If the scope is correct and has another primary, rebuild the server from that one. With `ha: observe`, if this server replaces the scope's cluster for good, run `consul kv delete <namespace>/<scope>/initialize`.",
  },
  privilege_replication: {
    means: "The agent's role lacks the privilege to use replication slots.",
    toDo: 'Run `ALTER ROLE <role> REPLICATION` on the primary.',
  },
  privilege_read_file: {
    means:
      "The agent's role lacks the privilege to read slot files. While this server is the primary, no standby can copy a slot from it.",
    toDo: 'Run the `GRANT` in the message on the primary, in the database that the agent connects to.',
  },
  privilege_log_snapshot: {
    means:
      "The agent's role lacks the privilege to log the running transactions. While this server is an idle primary, new slots do not reach the standbys.",
    byItself: 'On a busy primary, PostgreSQL logs them every 15 seconds.',
    toDo: 'Run the `GRANT` in the message on the primary, in the database that the agent connects to.',
  },
  privilege_switch_wal: {
    means:
      "The agent's role lacks the privilege to switch WAL files. If this server is promoted, consumers that were ahead of it miss changes.",
    toDo: 'Run the `GRANT` in the message on the primary, in the database that the agent connects to, before the next failover.',
  },
  privilege_monitor: {
    means:
      "The agent's role lacks the privilege to see other roles' replication connections, so it cannot tell which standbys stream from this server.",
    toDo: 'Run `GRANT pg_monitor TO <role>` on the primary.',
  },
  fsync: {
    means:
      '`fsync` is off, although the configuration does not ask for that. An operating system crash can silently corrupt the data.',
    toDo: 'Enable it with the commands in the message. If the machine has crashed while it was off, clone a healthy member with `slotkeeper reinit <member>`.',
  },
  full_page_writes: {
    means:
      '`full_page_writes` is off, although the configuration does not ask for that. An operating system crash can leave partially written pages.',
    toDo: 'Enable it with the commands in the message.',
  },
  synchronous_commit: {
    means:
      'Synchronous mode is on, but `synchronous_commit` defeats it: commits are acknowledged before a standby has them. A failover may lose them.',
    toDo: 'Reset the setting with the commands in the message.',
  },
  synchronous_standby_names: {
    means:
      'The list of synchronous standbys that slotkeeper sets is overridden on this server. No standby is treated as synchronous, so none may take over. Or `synchronous_mode` is off, and elections ignore the list that you have set.',
    toDo: 'Remove the command-line option that sets `synchronous_standby_names`, then run `slotkeeper restart --rolling`. To replace your own list, turn `synchronous_mode` on.',
  },
  no_synchronous_standby: {
    means:
      'Synchronous mode is on or `synchronous_standby_names` is set, and too few standbys are synchronous. The primary has the only copy of new commits, or commits wait.',
    byItself: 'A standby becomes synchronous as soon as it has caught up.',
    toDo: 'Start a standby, or repair its replication. One that is tagged `nosync` does not count. If you set `synchronous_standby_names` yourself, it must list the `application_name` of that standby.',
    over: '`pg_stat_replication` on the primary shows enough synchronous standbys.',
  },
  not_promotable: {
    means:
      "A promotion of this standby would fail or discard commits. Its limits are below the primary's, it has a recovery target, its disk is nearly full, a command of its recovery cannot be executed, or a file is missing or not accessible.",
    toDo: 'Fix the cause that the message names before you need this standby. Raise limits such as `max_connections` on the standbys first.',
  },
  replay_stalled: {
    means:
      'This standby has received WAL that it has not replayed for a minute, although replay is neither paused nor delayed. Its slots cannot advance, and a promotion must replay that WAL first.',
    toDo: 'End the query that replay waits for, or lower `max_standby_streaming_delay`. If there is none, see the PostgreSQL log.',
  },
  consumer_not_admitted: {
    means:
      'This standby would refuse the login with which a consumer last connected to the primary, or ask it for other credentials, or its `pg_hba.conf` has changed since the last reload. The slot would survive a failover, but its consumer could not read it.',
    toDo: 'Give this standby the same `pg_hba.conf` lines, `ssl` and `listen_addresses` as the primary, and reload it. If the consumer now uses another login, the problem ends when it connects.',
  },
  check_fails: {
    means:
      "The agent cannot complete its check of the promotion, of the consumers' logins or of the output plugins, although it has the right to make it. The last result no longer counts as evidence.",
    byItself: 'The agent retries every 5 s.',
    toDo: 'Fix the error in the message. A check that does not end points to a disk that hangs.',
  },
  statement_refused: {
    means:
      'PostgreSQL keeps refusing a statement that the agent needs to maintain slots or settings, for a cause that the agent does not know.',
    byItself: 'The agent retries at increasing intervals.',
    toDo: 'Fix the error in the message.',
  },
  standby_silent: {
    means:
      'A standby has WAL to confirm and has not replied for several seconds, even if PostgreSQL still shows it as `streaming`.',
    byItself:
      'Commits stop waiting for it, unless it is the last standby in strict mode. It is used again when it has caught up.',
    toDo: 'Check its host, its storage and the network.',
    over: '`slotkeeper list` shows it as streaming.',
  },
  quorum_unsupported: {
    means:
      'A member runs a release that cannot read `synchronous_mode: quorum`. It may take over without checking for missing commits.',
    byItself: 'Every commit waits for that member while it streams. Quorum commit begins when all agents support it.',
    toDo: 'Upgrade slotkeeper on that member, or run `slotkeeper edit-config --set synchronous_mode=true`.',
    over: '`slotkeeper list` shows quorum standbys.',
  },
  not_rewindable: {
    means: 'This server cannot be rewound after a failover. It would be cloned again, or stay down.',
    toDo: 'Run `slotkeeper edit-config --set postgresql.parameters.wal_log_hints=on`, then `slotkeeper restart --rolling`.',
  },
  pending_restart: {
    means: 'Some changed settings take effect only after a server restart.',
    toDo: 'Run `slotkeeper restart --rolling --pending`. Omit `--rolling` if the cluster is paused or no standby can take over.',
    over: '`slotkeeper list` shows no pending restart.',
  },
  settings_reverted: {
    means:
      'PostgreSQL did not start with its new configuration, so the agent started it with the last working settings.',
    byItself: 'The new configuration is tried again at the next start. The agent does not restart the server for it.',
    toDo: 'Correct the settings or the file in the message, or provide what the host lacks and run `slotkeeper restart --rolling`.',
    over: 'The configuration has been changed, or the server has started with it.',
  },
  recovery_paused: {
    means:
      'WAL replay is paused on this standby: by `pg_wal_replay_pause()`, or because the primary has a higher `max_connections` or a similar limit.',
    toDo: 'If a restart is pending, run `slotkeeper restart --rolling --pending`. Otherwise run `SELECT pg_wal_replay_resume()`.',
  },
  server_start: {
    means:
      'The server is running, but would fail to restart with the files that slotkeeper found. Only `plan` and `doctor` report this.',
    toDo: "Correct what the message names, or `postgresql.config_dir` in the agent's file, before the agent manages this server.",
  },
  start_stalled: {
    means:
      'This standby has been starting for a minute without a stream. After a rewind or a copy it needs WAL from its upstream before it accepts connections.',
    toDo: 'Read the PostgreSQL log on this host. If a requested WAL segment has been removed, run `slotkeeper reinit <member>`. If the server is still replaying WAL, wait.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  server_start_failed: {
    means: 'PostgreSQL fails to start.',
    byItself:
      'The agent retries. If this member was the leader, another member takes over after `primary_start_timeout`.',
    toDo: 'Fix the error in the PostgreSQL log on this host. Common causes are a full disk, an invalid setting and a missing file.',
    over: '`slotkeeper list` shows the member as running.',
  },
  server_stop_failed: {
    means: 'PostgreSQL must be stopped, but does not shut down.',
    byItself: 'With `ha: manage`, the agent retries.',
    toDo: 'A shutdown waits for logical consumers to confirm all changes, so stop the consumers of any slots that the message names. Otherwise check the PostgreSQL log on this host, and check for stalled storage.',
  },
  promotion_failed: {
    means: 'This member was elected, but PostgreSQL could not be promoted.',
    byItself: 'Another eligible member takes over.',
    toDo: 'Fix the error in the PostgreSQL log on this host. If there is no leader, run `slotkeeper failover --candidate <member>`.',
    over: '`slotkeeper list` shows a leader.',
  },
  bootstrap_failed: {
    means: 'A new cluster could not be bootstrapped on this member.',
    byItself: 'This agent or another member retries.',
    toDo: "Correct the `bootstrap` section in the agent's file.",
    over: '`slotkeeper list` shows a leader.',
  },
  clone_failed: {
    means: "The leader's data could not be copied to this member.",
    byItself: 'The agent retries at increasing intervals.',
    toDo: "Check the agent's log on this host and the PostgreSQL log on the leader. Common causes are a full disk, `pg_hba.conf` and a wrong password. If `max_wal_senders` is exceeded, raise it with `slotkeeper edit-config`, then run `slotkeeper restart --rolling --pending`.",
    over: '`slotkeeper list` shows the member as streaming.',
  },
  restore_failed: {
    means: 'The data could not be restored from a backup.',
    byItself: 'The agent retries at increasing intervals.',
    toDo: "Check the agent's log, and run the restore command manually.",
    over: '`slotkeeper list` shows the member as running.',
  },
  rewind_failed: {
    means: 'This former primary has WAL that the leader lacks, and `pg_rewind` failed.',
    byItself: 'The agent retries at increasing intervals.',
    toDo: "Fix the cause that the message names. If the required WAL is gone, clone the member again with `slotkeeper reinit <member>`. A copy also needs the leader's timeline history file.",
    over: '`slotkeeper list` shows the member as streaming.',
  },
  data_removal_failed: {
    means:
      'The data must be replaced, but a copy would fail, unarchived WAL would be lost, or files cannot be deleted.',
    byItself: 'The agent retries. The server stays down.',
    toDo: 'Fix the cause that the message names.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  wal_not_archived: {
    means:
      "A restore from the WAL archive would be incomplete. The archive lacks WAL of this former primary, the leader cannot fill a hole that a failover left there, or its newest timeline is not the leader's.",
    byItself:
      'The agent retries `archive_command`. A former primary keeps its files in a spool directory. WAL of an abandoned timeline is never archived.',
    toDo: 'Fix `archive_command` on this member. If the message asks for it, set `postgresql.recovery_conf.restore_command`, or delete the truncated file from the archive. For a spool directory and an `archive_library`, archive the files yourself or take a new backup, and then delete the spool directory. Delete a directory of diverged WAL once its transactions are no longer needed. For a foreign timeline, stop any other server that archives there, and run `slotkeeper switchover`.',
    over: 'The spool directory is gone, and `slotkeeper doctor` finds no missing history file and no foreign timeline.',
  },
  configuration_failed: {
    means:
      'A part of the configuration is invalid or could not be applied. An invalid parameter keeps its previous value.',
    byItself: 'The agent retries.',
    toDo: "Correct the setting in the message, with `slotkeeper edit-config` or under `postgresql` in the agent's file.",
  },
  data_directory_foreign: {
    means: 'The data directory contains files that are not a PostgreSQL cluster. The agent writes nothing there.',
    toDo: "Correct `postgresql.data_dir` in the agent's file, or move those files away.",
  },
  rest_failing: {
    means:
      'The thread that serves the REST interface has failed three times in a row. Load balancers and Consul checks may take this member out of service, although its server runs.',
    byItself: 'The agent starts the thread again every second. The problem ends when it has run for a minute.',
    toDo: "Read the cause in the agent's log. If files of the program are missing, reinstall slotkeeper and restart the agent.",
  },
  server_not_visible: {
    means:
      'A server runs on the data directory, but the agent cannot see its processes. It runs in another PID namespace, or `/proc` hides it. The agent cannot stop or fence it, so a failover could leave two primaries.',
    byItself:
      'The agent neither signals that server nor starts another one, and does not count it as stopped. With `ha: manage` an agent refuses to start beside it.',
    toDo: "Run the agent as the server's user and in its PID namespace: `--pid=container:NAME` with Docker, `shareProcessNamespace: true` with Kubernetes. Or stop the server and let the agent start it. If it is certain that no server runs and another program has its port, delete `postmaster.pid`.",
  },
  data_directory_unreadable: {
    means: 'The server is stopped, and the agent cannot read its data directory. The server is not started.',
    byItself: 'The agent retries.',
    toDo: "Check that the file system is mounted, and that the agent's user owns the directory.",
  },
  notes_unreadable: {
    means:
      'The agent cannot read the state that it keeps next to the data. Without it, the agent cannot tell whether this member may become the leader.',
    byItself: 'The agent retries.',
    toDo: 'Correct the permissions of the file in the message, or check the disk.',
  },
  ledger_unreadable: {
    means: 'The ledger, the file in which the agent records its slots, is corrupt or unreadable.',
    byItself:
      'The agent starts a new ledger and verifies each slot again. Until then, slots may be shown as `not_ready`.',
    toDo: 'If this recurs, check the disk.',
  },
  timeline_history_unreadable: {
    means:
      "The agent cannot read this primary's timeline history, so a failover is not recorded in `slotkeeper history`.",
    byItself: 'The agent retries.',
    toDo: 'Give the role the `REPLICATION` attribute, and add a `replication` entry for it to `pg_hba.conf`.',
  },
} satisfies Readonly<Record<string, Entry>>;
