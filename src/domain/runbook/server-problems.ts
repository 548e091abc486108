import { inProse } from '../../base/command.ts';
import { foreignTimelineFix } from '../foreign-timeline.ts';
import { hiddenServerFix } from '../hidden-server.ts';
import { hint, type Advice } from '../hints/hint.ts';
import { type Site, setParameter, rebuild, rebuildUnidentified } from '../hints/site.ts';
import { step, example } from '../hints/steps.ts';
import type { Entry } from './entry.ts';

const checkStorage = "check this host's kernel log, storage and processes";
const correctScope = "correct scope or namespace in the agent's file";
const correctSetting = "correct it with `slotkeeper edit-config`, in the agent's file, or wherever it was set";
const seeLog = 'see the PostgreSQL log';

function turnOn(site: Site, name: string): Advice {
  return hint`${step.resetSystem(site.member, name)}; if it keeps its value, ${setParameter(site, name, 'on', 'reload')}`;
}

/** Problems of a server, its role in the database, and its data. */
export const serverProblems = {
  server_too_old: {
    means: 'This PostgreSQL version is too old to advance a logical slot. The agent does not change the server.',
    toDo: 'upgrade PostgreSQL',
  },
  login_refused: {
    means:
      'PostgreSQL accepts connections, but the agent cannot log in or run its query. The server keeps its role and its clients. Slots are not maintained on it. A promotion uses the open session. Once that has ended, a standby cannot be promoted, and no synchronous standby is added.',
    cases: {
      timeout: [
        'After a timeout',
        "the server does not answer in time: check its load, its storage, and locks that block the agent's queries",
      ],
      address: [
        'If nothing listens',
        "correct postgresql.listen in the agent's file and restart the agent, or correct the server's listen_addresses and port",
      ],
      refused: [
        'If the server refuses the login',
        "fix that error, for example pg_hba.conf, the role, the connection limit, or postgresql.authentication in the agent's file; after changing that file, run `slotkeeper reload`",
      ],
      other: [
        'Otherwise',
        "fix that error, for example the password or the TLS settings under postgresql.authentication in the agent's file; after changing that file, run `slotkeeper reload`",
      ],
    },
    also: 'Neither that command nor `slotkeeper edit-config` needs a database connection.',
  },
  server_broken: {
    means: 'The storage has failed or does not complete writes, or the postmaster hangs. Health checks answer 503.',
    byItself:
      'With `ha: manage`, a leader is replaced if another member can take over: within seconds after a storage error, otherwise after `primary_start_timeout`.',
    cases: {
      standby: ['On a standby', checkStorage],
      leader: [
        'On the leader',
        ({ mode, scope, member }, successor: string = '<standby>', patroniName: string = successor) => {
          if (mode === 'manage')
            return hint`${checkStorage}; to replace this leader at once, ${step.failover(scope, successor, false)}`;
          const stop = hint`${step.stopPrimary(member, null)}, or kill all its processes if it does not shut down`;
          // Patroni cannot demote a postmaster that hangs.
          if (mode === 'beside')
            return hint`${checkStorage}; if it keeps hanging, ${stop}. If Patroni then neither starts nor replaces it, ${step.patroniFailover(scope, patroniName)}`;
          return hint`${checkStorage}; to replace this primary, ${stop}. Then ${step.promote(successor)}. The former primary must not be started again before it has been rejoined as a standby`;
        },
      ],
    },
  },
  wal_level: {
    means:
      '`wal_level` is too low for logical decoding. No logical slot can be created on this server, or used after a failover to it.',
    toDo: (site) =>
      // A managing agent has already configured the level.
      site.mode === 'manage'
        ? step.restartMembers(site.canRoll, 'all')
        : setParameter(site, 'wal_level', 'logical', 'restart'),
    also: 'Every member needs the setting.',
  },
  system_identifier: {
    means: 'This server does not belong to the cluster of this scope. The agent does not change it.',
    byItself:
      'With `ha: observe` and beside Patroni, the scope passes to a primary that `pg_upgrade` has made of the last one.',
    cases: {
      scope: ['If the scope is wrong', correctScope],
      agent: ["If Patroni's cluster has been upgraded", "start the agent on the primary's host"],
      standby: [
        'If the scope has another primary',
        (site) =>
          site.mode === 'manage'
            ? `${correctScope}, or move the data away, so that the agent copies the leader's`
            : hint`${correctScope}, or ${rebuildUnidentified(site)}`,
      ],
      successor: [
        'With `ha: observe`, if it has none',
        (_, prefix: string = '<namespace>/<scope>/') =>
          hint`${correctScope}; or, only if this server replaces the scope's cluster for good, ${step.forgetIdentity(prefix)}`,
      ],
    },
  },
  privilege_replication: {
    means: "The agent's role lacks the privilege to use replication slots.",
    toDo: (_, role: string = '"<role>"') => step.grantReplication(role),
  },
  privilege_read_file: {
    means:
      "The agent's role lacks the privilege to read slot files. While this server is the primary, no standby can copy a slot from it.",
    toDo: ({ database }, role: string = '"<role>"') => step.grantReadFile(role, database),
  },
  privilege_log_snapshot: {
    means:
      "The agent's role lacks the privilege to log the running transactions. While this server is an idle primary, new slots do not reach the standbys.",
    byItself: 'On a busy primary, PostgreSQL logs them every 15 seconds.',
    toDo: ({ database }, role: string = '"<role>"') => step.grantLogSnapshot(role, database),
  },
  privilege_switch_wal: {
    means:
      "The agent's role lacks the privilege to switch WAL files. If this server is promoted, consumers that were ahead of it miss changes.",
    toDo: ({ database }, role: string = '"<role>"') => step.grantSwitchWal(role, database),
  },
  privilege_monitor: {
    means:
      "The agent's role lacks the privilege to see other roles' replication connections, so it cannot tell which standbys stream from this server.",
    toDo: (_, role: string = '"<role>"') => step.grantMonitor(role),
  },
  fsync: {
    means:
      '`fsync` is off, although the configuration does not ask for that. An operating system crash can silently corrupt the data.',
    modes: ['manage'],
    toDo: (site) => turnOn(site, 'fsync'),
    also: hint`If the machine has crashed while it was off, ${example.reinit()}.`,
  },
  full_page_writes: {
    means:
      '`full_page_writes` is off, although the configuration does not ask for that. An operating system crash can leave partially written pages.',
    modes: ['manage'],
    toDo: (site) => turnOn(site, 'full_page_writes'),
  },
  synchronous_commit: {
    means:
      'Synchronous mode is on, but `synchronous_commit` defeats it: commits are acknowledged before a standby has them. A failover may lose them.',
    modes: ['beside', 'manage'],
    toDo: (site) => turnOn(site, 'synchronous_commit'),
  },
  synchronous_standby_names: {
    means:
      'The list of synchronous standbys that slotkeeper sets is overridden on this server. No standby is treated as synchronous, so none may take over. Or `synchronous_mode` is off, and elections ignore the list that you have set.',
    modes: ['manage'],
    cases: {
      overridden: [
        'If it is overridden',
        // `--rolling` would wait for a synchronous standby to switch over to.
        hint`remove the option that sets synchronous_standby_names, then ${step.restartMembers(false, 'all')}`,
      ],
      ignored: [
        'To replace your own list',
        step.configureManaged([
          ['synchronous_mode', 'true'],
          ['synchronous_mode_strict', 'true'],
        ]),
      ],
    },
  },
  no_synchronous_standby: {
    means:
      'Synchronous mode is on or `synchronous_standby_names` is set, and too few standbys are synchronous. The primary has the only copy of new commits, or commits wait.',
    byItself: 'A standby becomes synchronous as soon as it has caught up.',
    cases: {
      managed: [
        'In synchronous mode',
        'start a standby or repair its replication; one that is tagged nosync does not count',
      ],
      ownList: [
        'With a list of your own',
        'start a standby or repair its replication, and check that the setting lists its application_name',
      ],
      names: [
        'If the hint names members',
        (_, names: string = '<member>') =>
          `PostgreSQL cannot wait for ${inProse(names)}: use names of at most 63 ASCII characters`,
      ],
      login: ['If the agent cannot log in', "restore the agent's login, then run `slotkeeper reload`"],
    },
    over: '`pg_stat_replication` on the primary shows enough synchronous standbys.',
  },
  not_promotable: {
    means:
      "A promotion of this standby would fail or discard commits. Its limits are below the primary's, it has a recovery target, its disk is nearly full, a command of its recovery cannot be executed, or a file is missing or not accessible.",
    cases: {
      limit: [
        'A limit is too low',
        (site, name: string = 'max_connections', value: number | string = '<value>') =>
          setParameter(site, name, value, 'restart'),
      ],
      target: [
        'A recovery target',
        ({ member }, name: string = 'recovery_target') =>
          hint`remove ${name} from this standby's configuration and ${step.restartServer(member)}, or tag it nofailover if it is meant to stop there`,
      ],
      command: [
        'A command cannot be executed',
        (_, name: string = 'the setting') =>
          `install that program on this host and make it executable, or correct ${name}`,
      ],
      disk: [
        'The disk is nearly full',
        'enlarge that file system, or remove files that are not in the data directory; never remove files in pg_wal',
      ],
      tablespace: [
        'A tablespace is missing',
        (site) =>
          hint`mount the volume of that tablespace; this standby may have replayed WAL without it, so then ${rebuild(site)}`,
      ],
      signal: [
        '`standby.signal` is missing',
        "create it as an empty file of the server's user; without it, the next start makes this server a second primary",
      ],
      pidFile: [
        '`postmaster.pid` is missing',
        ({ member }) =>
          hint`PostgreSQL stops by itself within a minute; unless its manager starts it again, ${step.startStandby(member)}`,
      ],
      control: ['`global/pg_control` is missing', (site) => rebuildUnidentified(site)],
      file: ['Another file is missing', (site) => rebuild(site)],
      catalogs: [
        'A database cannot be opened',
        (site) =>
          hint`correct the permission or the setting behind that error; if a file of the database is missing or damaged, ${rebuild(site)}`,
      ],
      denied: ['A file is not accessible', "give it to the server's user, and let that user read and write it"],
    },
    also: 'Raise limits on the standbys first.',
  },
  replay_stalled: {
    means:
      'This standby has received WAL that it has not replayed for a minute, although replay is neither paused nor delayed. Its slots cannot advance, and a promotion must replay that WAL first.',
    toDo: 'look for long queries on this standby and for the wait_event of the startup backend in pg_stat_activity, and see the PostgreSQL log',
    also: 'End the query that replay waits for, or lower `max_standby_streaming_delay`.',
  },
  consumer_not_admitted: {
    means:
      'This standby would refuse the login with which a consumer last connected to the primary, or ask it for other credentials. Or its `pg_hba.conf` has changed since the last reload, and the rules in effect are not known to admit that login. The slot would survive a failover, but its consumer could not read it.',
    cases: {
      rule: [
        '`pg_hba.conf` differs',
        ({ mode, member }) =>
          mode === 'manage'
            ? "give postgresql.pg_hba (pg_hba_primary, if that is set) the line that admits it on the primary, in the cluster configuration or in this agent's file"
            : hint`copy the line that admits it from the primary's pg_hba.conf to this standby's, then ${step.reloadServer(member)}`,
      ],
      changed: ['It has changed', ({ member }) => hint`review the change, then ${step.reloadServer(member)}`],
      errors: [
        'It has an error',
        ({ member }) =>
          hint`correct the lines that \`SELECT * FROM pg_hba_file_rules WHERE error IS NOT NULL;\` shows here, then ${step.reloadServer(member)}`,
      ],
      role: [
        'The role may not log in',
        (_, role: string = 'it', database: string = 'the database') =>
          `on the primary, give ${inProse(role)} LOGIN, REPLICATION and CONNECT on ${inProse(database)}, or connect the consumer with another role`,
      ],
      password: [
        'It has no valid password',
        (_, role: string = 'it') =>
          `on the primary, give ${inProse(role)} the password that the consumer uses, and a later VALID UNTIL if it has one`,
      ],
      listen: [
        'The standby listens only on loopback',
        ({ member }) => hint`add this host's address to listen_addresses, and ${step.restartServer(member)}`,
      ],
      timeout: ['`wal_sender_timeout` is too low', "set it to the primary's value, and reload this standby"],
      ssl: [
        'It offers no TLS',
        'give this standby a certificate, set ssl to on, and reload it; if ssl is on, the PostgreSQL log says why it was not loaded',
      ],
    },
    also: 'If the consumer now uses another login, the problem ends when it connects.',
  },
  check_fails: {
    means:
      "The agent cannot complete its check of the promotion, of the consumers' logins or of the output plugins, although it has the right to make it. The last result no longer counts as evidence.",
    byItself: 'The agent retries every 5 s.',
    toDo: "fix that error; the PostgreSQL log and the system's log may have details",
    also: 'A check that does not end points to a disk that hangs.',
  },
  statement_refused: {
    means:
      'PostgreSQL keeps refusing a statement that the agent needs to maintain slots or settings, for a cause that the agent does not know.',
    byItself: 'The agent retries at increasing intervals.',
    toDo: 'fix that error; the PostgreSQL log may have details',
  },
  standby_silent: {
    means:
      'A standby has WAL to confirm and has not replied for several seconds, even if PostgreSQL still shows it as `streaming`.',
    byItself:
      'Commits stop waiting for it, unless it is the last standby in strict mode. It is used again when it has caught up.',
    toDo: (_, standby: string = 'the standby') =>
      `check the host of ${inProse(standby)}, its storage, and the network between it and the primary`,
    over: '`slotkeeper list` shows it as streaming.',
  },
  quorum_unsupported: {
    means:
      'A member runs a release that cannot read `synchronous_mode: quorum`. It may take over without checking for missing commits.',
    byItself: 'Every commit waits for that member while it streams. Quorum commit begins when all agents support it.',
    toDo: hint`upgrade slotkeeper there, or ${step.configureManaged([['synchronous_mode', 'true']])}`,
    over: '`slotkeeper list` shows quorum standbys.',
  },
  not_rewindable: {
    means: 'This server cannot be rewound after a failover. It would be cloned again, or stay down.',
    modes: ['manage'],
    toDo: (site) => setParameter(site, 'wal_log_hints', 'on', 'restart'),
  },
  pending_restart: {
    means: 'Some changed settings take effect only after a server restart.',
    toDo: ({ canRoll }) => step.restartMembers(canRoll, 'pending'),
    also: 'Omit `--rolling` if the cluster is paused or no standby can take over.',
    over: '`slotkeeper list` shows no pending restart.',
  },
  settings_reverted: {
    means:
      'PostgreSQL did not start with its new configuration, so the agent started it with the last working settings.',
    byItself: 'The new configuration is tried again at the next start. The agent does not restart the server for it.',
    toDo: correctSetting,
    also: hint`If the host lacked something, provide it and ${step.restartMembers(true, 'all')}.`,
    over: 'The configuration has been changed, or the server has started with it.',
  },
  recovery_paused: {
    means:
      'WAL replay is paused on this standby: by `pg_wal_replay_pause()`, or because the primary has a higher `max_connections` or a similar limit.',
    cases: {
      limits: ['If a restart is pending', ({ canRoll }) => step.restartMembers(canRoll, 'pending')],
      other: [
        'Otherwise',
        ({ member }) =>
          hint`if the PostgreSQL log reports insufficient parameter settings, follow the hint for pending_restart or not_promotable. If it does not, and replay was not paused on purpose, ${step.resumeReplay(member)}`,
      ],
    },
  },
  server_start: {
    means:
      'The server is running, but would fail to restart with the files that slotkeeper found. Only `plan` and `doctor` report this.',
    toDo: "fix the reported error, or correct postgresql.config_dir in the agent's file, before slotkeeper manages this server",
  },
  start_stalled: {
    means:
      'This standby has been starting for a minute without a stream. After a rewind or a copy it needs WAL from its upstream before it accepts connections.',
    toDo: ({ scope, member }) =>
      hint`if its log says that a requested WAL segment has been removed, ${step.reinit(scope, member)}; if it is still replaying WAL, wait`,
    over: '`slotkeeper list` shows the member as streaming.',
  },
  server_start_failed: {
    means: 'PostgreSQL fails to start.',
    byItself:
      'The agent retries. If this member was the leader, another member takes over after `primary_start_timeout`.',
    toDo: seeLog,
    also: 'Common causes are a full disk, an invalid setting and a missing file.',
    over: '`slotkeeper list` shows the member as running.',
  },
  server_stop_failed: {
    means: 'PostgreSQL must be stopped, but does not shut down.',
    byItself: 'With `ha: manage`, the agent retries.',
    cases: {
      consumers: [
        'If the message names slots',
        'stop each consumer that is still connected, or make it confirm; if none is, see the PostgreSQL log',
      ],
      other: ['Otherwise', `${seeLog}, and check for stalled storage`],
    },
  },
  promotion_failed: {
    means: 'This member was elected, but PostgreSQL could not be promoted.',
    byItself: 'Another eligible member takes over.',
    toDo: seeLog,
    also: 'If there is no leader, run the command that `slotkeeper status` prints.',
    over: '`slotkeeper list` shows a leader.',
  },
  bootstrap_failed: {
    means: 'A new cluster could not be bootstrapped on this member.',
    byItself: 'This agent or another member retries.',
    toDo: "correct the bootstrap section of the agent's file",
    over: '`slotkeeper list` shows a leader.',
  },
  clone_failed: {
    means: "The leader's data could not be copied to this member.",
    byItself: 'The agent retries at increasing intervals.',
    toDo: 'see the logs of the agent and of the source server',
    also: 'Common causes are a full disk, `pg_hba.conf` and a wrong password. If `max_wal_senders` is exceeded, the hint has the commands that raise it.',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  restore_failed: {
    means: 'The data could not be restored from a backup.',
    byItself: 'The agent retries at increasing intervals.',
    toDo: "see the agent's log, and try the restore command yourself",
    over: '`slotkeeper list` shows the member as running.',
  },
  rewind_failed: {
    means: 'This former primary has WAL that the leader lacks, and `pg_rewind` failed.',
    byItself: 'The agent retries at increasing intervals.',
    cases: {
      data: [
        'If the required WAL is gone',
        ({ scope, member }) => hint`fix the reported cause, or take a fresh copy: ${step.reinit(scope, member)}`,
      ],
      other: ['Otherwise', 'fix the reported cause'],
    },
    also: "A copy also needs the leader's timeline history file.",
    over: '`slotkeeper list` shows the member as streaming.',
  },
  data_removal_failed: {
    means:
      'The data must be replaced, but a copy would fail, unarchived WAL would be lost, or files cannot be deleted.',
    byItself: 'The agent retries. The server stays down.',
    toDo: 'fix the reported cause',
    over: '`slotkeeper list` shows the member as streaming.',
  },
  wal_not_archived: {
    means:
      "A restore from the WAL archive would be incomplete. The archive lacks WAL of this former primary, the leader cannot fill a hole that a failover left there, or its newest timeline is not the leader's.",
    byItself:
      'The agent retries `archive_command`. A former primary keeps its files in a spool directory. WAL of an abandoned timeline is never archived.',
    cases: {
      incomplete: [
        'If the archive is incomplete',
        'fix the reported cause; files in a spool directory can also be saved elsewhere, and then deleted there',
      ],
      foreign: ['For a foreign timeline', foreignTimelineFix],
    },
    also: 'Usually `archive_command` fails on this member. If the message asks for it, set `postgresql.recovery_conf.restore_command`, or delete the truncated file from the archive. With an `archive_library`, archive the spool directory yourself or take a new backup before you delete it. Delete a directory of diverged WAL once its transactions are no longer needed.',
    over: 'The spool directory is gone, and `slotkeeper doctor` finds no missing history file and no foreign timeline.',
  },
  configuration_failed: {
    means:
      'A part of the configuration is invalid or could not be applied. An invalid parameter keeps its previous value.',
    byItself: 'The agent retries.',
    toDo: correctSetting,
  },
  data_directory_foreign: {
    means: 'The data directory contains files that are not a PostgreSQL cluster. The agent writes nothing there.',
    toDo: "correct postgresql.data_dir in the agent's file, or move those files away",
  },
  rest_failing: {
    means:
      'The thread that serves the REST interface has failed three times in a row. Load balancers and Consul checks may take this member out of service, although its server runs.',
    byItself: 'The agent starts the thread again every second. The problem ends when it has run for a minute.',
    toDo: 'reinstall slotkeeper if files are missing, and restart the agent',
    also: "The agent's log has the cause.",
  },
  server_not_visible: {
    means:
      'A server runs on the data directory, but the agent cannot see its processes. It runs in another PID namespace, or `/proc` hides it. The agent cannot stop or fence it, so a failover could leave two primaries.',
    byItself:
      'The agent neither signals that server nor starts another one, and does not count it as stopped. With `ha: manage` an agent refuses to start beside it.',
    toDo: hiddenServerFix,
    also: 'Or stop the server and let the agent start it. If it is certain that no server runs and another program has its port, delete `postmaster.pid`.',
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
    toDo: 'check postgresql.authentication.replication.password, that the role has REPLICATION, and that pg_hba.conf admits it',
  },
} satisfies Readonly<Record<string, Entry>>;
