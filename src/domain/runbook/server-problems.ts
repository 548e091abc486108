import type { Entry } from './entry.ts';

/** Problems of a server, its role in the database, and its data. */
export const serverProblems = {
  server_too_old: {
    means: 'This PostgreSQL is too old to move a logical slot. The agent leaves the server alone.',
    toDo: 'Upgrade PostgreSQL.',
  },
  login_refused: {
    means:
      'PostgreSQL accepts connections, but the agent cannot log in or run its query. The server keeps its role and its clients. Slots are not maintained on it, no synchronous standby is added, and a standby cannot be promoted.',
    toDo: "Correct what the message names: `pg_hba`, the password, the role, the database, TLS or the connection limit. After changing the agent's file, run `slotkeeper reload`. Neither that nor `slotkeeper edit-config` needs a database connection.",
  },
  server_broken: {
    means: 'The storage has failed or does not complete writes, or the postmaster hangs. Health checks answer 503.',
    byItself:
      'With `ha: manage`, a leader is replaced if another member can take over: within seconds after a storage error, otherwise after `primary_start_timeout`.',
    toDo: 'Check the kernel log and the storage of this host. To replace a leader at once, run `slotkeeper failover --candidate <member> --force`.',
  },
  wal_level: {
    means:
      'The server does not write what logical decoding needs. No logical slot can be made, or works after a failover to it.',
    toDo: 'Set `wal_level = logical` on every member and restart them. With `ha: manage`: `slotkeeper edit-config --set postgresql.parameters.wal_level=logical`, then `slotkeeper restart`.',
  },
  system_identifier: {
    means: 'This server belongs to another cluster than the one that this scope is for. The agent leaves it alone.',
    toDo: "Correct `scope` or `namespace` in the agent's file. If the scope is right, rebuild the server from the primary.",
  },
  privilege_replication: {
    means: "The agent's role may do nothing with replication slots.",
    toDo: 'On the primary: `ALTER ROLE <role> REPLICATION`.',
  },
  privilege_read_file: {
    means:
      "The agent's role may not read slot files. While this server is the primary, no standby can copy a slot from it.",
    toDo: 'Run the `GRANT` in the message on the primary, in the database that the agent connects to.',
  },
  privilege_log_snapshot: {
    means:
      "The agent's role may not log which transactions run. While this server is an idle primary, new slots do not get onto standbys.",
    byItself: 'On a busy primary PostgreSQL does it every 15 seconds.',
    toDo: 'Run the `GRANT` in the message on the primary, in the database that the agent connects to.',
  },
  privilege_switch_wal: {
    means:
      "The agent's role may not switch WAL files. If this server is promoted, consumers that were ahead of it skip changes.",
    toDo: 'Run the `GRANT` in the message on the primary, in the database that the agent connects to, before the next failover.',
  },
  privilege_monitor: {
    means:
      "The agent's role may not see the replication connections of other roles. It cannot tell who streams from here.",
    toDo: 'On the primary: `GRANT pg_monitor TO <role>`.',
  },
  fsync: {
    means:
      '`fsync` is off, and the configuration does not say so. A crash of the machine can damage the data without a sign.',
    toDo: 'Switch it on with the statement in the message. If the machine has crashed since it was off, take a fresh copy of a sound member: `slotkeeper reinit <member>`.',
  },
  full_page_writes: {
    means:
      '`full_page_writes` is off, and the configuration does not say so. A crash of the machine can leave pages half written.',
    toDo: 'Switch it on with the statement in the message.',
  },
  synchronous_commit: {
    means:
      'Synchronous mode is on, and `synchronous_commit` makes it useless: commits are acknowledged before a standby has them. A failover may lose them.',
    toDo: 'Take the setting back with the statement in the message, and from `postgresql.parameters` if it is there.',
  },
  synchronous_standby_names: {
    means:
      'The server does not take the list of synchronous standbys from slotkeeper. No standby counts as synchronous, so none may take over.',
    toDo: 'Take away the option that sets `synchronous_standby_names` at the start of the server, then `slotkeeper restart`.',
  },
  no_synchronous_standby: {
    means:
      'Synchronous mode is on, and no standby is synchronous. The primary has the only copy of new commits, or commits wait (`synchronous_mode_strict`).',
    byItself: 'A standby becomes synchronous as soon as it has caught up.',
    toDo: 'See with `slotkeeper list` which standby does not stream, and start it.',
    over: '`slotkeeper list` shows a synchronous standby.',
  },
  standby_silent: {
    means:
      'A standby has WAL to confirm and has not replied for several seconds, even if PostgreSQL still shows it as `streaming`.',
    byItself:
      'Commits stop waiting for it, unless it is the last standby in strict mode. It is used again when it has caught up.',
    toDo: 'Check its host, its storage and the network. `slotkeeper status` shows what a failover would lose.',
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
    means: 'After a failover this server can not be rewound. It is copied anew, or stays down.',
    toDo: '`slotkeeper edit-config --set postgresql.parameters.wal_log_hints=on`, then `slotkeeper restart`.',
  },
  pending_restart: {
    means: 'Settings have changed that count only after a restart of the server.',
    toDo: '`slotkeeper restart`.',
    over: '`slotkeeper list` shows no pending restart.',
  },
  settings_reverted: {
    means:
      'PostgreSQL did not start with its new configuration, so the agent started it with the last working settings.',
    byItself: 'The new configuration is tried again at the next start. The agent does not restart the server for it.',
    toDo: 'Correct the settings or the file in the message, or provide what the host lacks and run `slotkeeper restart`.',
    over: 'The configuration has been changed, or the server has started with it.',
  },
  recovery_paused: {
    means:
      'WAL replay is paused on this standby: by `pg_wal_replay_pause()`, or because the primary has a higher `max_connections` or a similar limit.',
    toDo: 'If a restart is pending, run `slotkeeper restart --pending`. Otherwise run `SELECT pg_wal_replay_resume()`.',
  },
  server_start: {
    means:
      'The server runs, but would not start again with the files that slotkeeper found. Only `plan` and `doctor` say this.',
    toDo: "Correct what the message names, or `postgresql.config_dir` in the agent's file, before the agent manages this server.",
  },
  server_start_failed: {
    means: 'PostgreSQL does not start.',
    byItself: 'The agent tries again. If this was the leader, another member takes over after `primary_start_timeout`.',
    toDo: "Mend what PostgreSQL's log on this host names. Often it is a full disk, a wrong setting or a missing file.",
    over: '`slotkeeper list` shows the member as running.',
  },
  server_stop_failed: {
    means: 'PostgreSQL does not stop, though it has to.',
    byItself: 'The agent tries again.',
    toDo: "See PostgreSQL's log on this host, and look for a hanging disk.",
  },
  promotion_failed: {
    means: 'This member was about to become the primary, and PostgreSQL could not be promoted.',
    byItself: 'Another member that can lead takes over.',
    toDo: "Mend what PostgreSQL's log on this host names. If nobody leads: `slotkeeper failover --candidate <member>`.",
    over: '`slotkeeper list` shows a leader.',
  },
  bootstrap_failed: {
    means: 'A new cluster could not be made here.',
    byItself: 'The agent, or another member, tries again.',
    toDo: "Correct the section `bootstrap` in the agent's file.",
    over: '`slotkeeper list` shows a leader.',
  },
  clone_failed: {
    means: "The leader's data could not be copied to this member.",
    byItself: 'The agent tries again, less and less often.',
    toDo: "See the agent's log here and PostgreSQL's log on the leader. Often it is a full disk, `pg_hba.conf` or a wrong password.",
    over: '`slotkeeper list` shows the member as streaming.',
  },
  restore_failed: {
    means: 'The data could not be restored from a backup.',
    byItself: 'The agent tries again, less and less often.',
    toDo: "See the agent's log, and try the restore command by hand.",
    over: '`slotkeeper list` shows the member as running.',
  },
  rewind_failed: {
    means: 'This former primary has WAL that the leader does not have, and `pg_rewind` could not take it back.',
    byItself: 'The agent tries again, less and less often.',
    toDo: "See the agent's log. If the leader no longer has the WAL that is needed, take a fresh copy: `slotkeeper reinit <member>`.",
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
    means: 'This former primary has WAL that never reached the archive. A backup cannot be recovered across the gap.',
    byItself:
      'The agent keeps the files in a spool directory and retries `archive_command`. It never archives WAL of an abandoned timeline.',
    toDo: 'Fix `archive_command` on this member. With `archive_library`, archive the files yourself or take a new backup, and then delete the spool directory. Delete a directory of diverged WAL once nobody needs its transactions.',
    over: 'The spool directory is gone.',
  },
  configuration_failed: {
    means:
      'A part of the configuration is invalid or could not be applied. An invalid parameter keeps its previous value.',
    byItself: 'The agent tries again.',
    toDo: "Correct the setting in the message: `slotkeeper edit-config`, or `postgresql` in the agent's file.",
  },
  data_directory_foreign: {
    means: "The data directory holds something that is not PostgreSQL's. The agent puts nothing there.",
    toDo: "Correct `postgresql.data_dir` in the agent's file, or move away what is in the directory.",
  },
  data_directory_unreadable: {
    means: 'The agent can not read the data directory of a server that does not run. It starts nothing.',
    byItself: 'The agent looks again.',
    toDo: "See whether the disk is mounted, and whether the directory belongs to the agent's user.",
  },
  notes_unreadable: {
    means:
      'The agent can not read what it has noted beside the data. Without that it does not know whether this data may be led with.',
    byItself: 'The agent tries again.',
    toDo: 'Correct the rights of the file in the message, or see whether the disk is sound.',
  },
  ledger_unreadable: {
    means: 'The file in which the agent notes its slots is damaged or can not be read.',
    byItself: 'The agent begins a new one, and proves each slot again. Until then slots may say `not_ready`.',
    toDo: 'If it happens again, see whether the disk is sound.',
  },
  timeline_history_unreadable: {
    means:
      'The agent can not ask this primary for the history of its timeline. A failover is not recorded in `slotkeeper history`.',
    byItself: 'The agent tries again.',
    toDo: 'Give the role `REPLICATION`, and a line for `replication` in `pg_hba.conf`.',
  },
} satisfies Readonly<Record<string, Entry>>;
