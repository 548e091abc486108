import { inProse } from '../../base/command.ts';
import { hint, type Advice } from '../hints/hint.ts';
import { type Site, setParameter, rebuild, dropSlot } from '../hints/site.ts';
import { step, example } from '../hints/steps.ts';
import type { Entry } from './entry.ts';

/** The short advice for a slot that waits for its consumer or a restart. */
export function readOrRestart(isDroppedByPatroni: boolean): Advice {
  return hint`let its consumer read a new change, or ${step.allowRestart(isDroppedByPatroni)}`;
}

const slotsSayReady = '`slotkeeper slots` shows the slot as `ready` on every standby.';
const followPrimary =
  'give its consumer an address that follows the primary, such as that of `slotkeeper connect`; a JVM also needs `-Dsun.net.inetaddr.ttl=1`';
const newSnapshots = 'give the consumers that have read since the failover new slots and a new snapshot';
export const findWhyConsumerStands = 'find out why its consumer does not advance';

function withoutOption({ member }: Site): Advice {
  return hint`remove the command-line option that overrides it, and ${step.restartServer(member)}`;
}

/** Problems of logical slots and of what standbys need for them. */
export const slotProblems = {
  slot_unprotected: {
    means: 'A consumer created this slot, and no standby has a copy. The next failover loses it.',
    toDo: example.declareSlot(),
    also: 'The hint has the exact command. If the slot need not survive a failover, add its name to `ignore_slots`; beside Patroni, set a `failover_slots.synchronize_slot_names` that does not match it.',
    over: slotsSayReady,
  },
  slot_retiring: {
    means: 'A protected slot has disappeared from the configuration without an explicit removal. This may be a typo.',
    byItself:
      'The slot stays protected for `failover_slots.removal_grace`. Then the standbys drop their copies, and the primary drops the slot if slotkeeper created it. Such a slot is dropped earlier if it is logical, unused and has no undelivered changes.',
    toDo: (_, slot: string = '<slot>') =>
      hint`to keep it, declare it again with \`slotkeeper edit-config\` or its slot key; to remove it now, ${step.removeSlot(slot)}`,
    details: [
      'A logical slot that slotkeeper created is dropped at the deadline, or from 25 seconds on if it is unused and has no undelivered changes. That check needs PostgreSQL 12, `test_decoding` and one free slot; without them the full period applies.',
      'A physical slot that slotkeeper created for a declaration is dropped at the deadline, when it is unused.',
      'Any other slot stays on the primary. The standbys drop their copies at the deadline, unless `failover_slots.synchronize_slot_names` selects it.',
      'An undeclared slot that is newly named in `ignore_slots` loses its protection immediately.',
      "The deadline survives agent restarts and failovers, and is measured by the leader's wall clock. No grace period ends during a pause, or while the key `config` is invalid or missing.",
    ],
  },
  slot_conflict: {
    means:
      'The configuration declares a slot, but the primary has a slot of that name with a different type, plugin or database.',
    byItself: 'The existing slot and its copies are kept. The declared slot is not created.',
    toDo: (_, slot: string = '<slot>', correct: string = 'correct its declaration', areLogical: boolean = true) => {
      const drop = hint`${correct}; or, if the existing slot is not needed, ${step.dropOnPrimary(slot)}`;
      // The agent takes the drop of a declared logical slot for a loss, and never hides one.
      return areLogical ? hint`${drop}, and when it is then reported as lost, ${step.recreateSlot(slot)}` : drop;
    },
  },
  slot_creation_failed: {
    means: "A declared slot could not be created on the primary. The message quotes PostgreSQL's error.",
    byItself: 'The agent retries at increasing intervals.',
    toDo: (_, correct: string = 'correct its declaration') =>
      `${correct}, or install what is missing, such as the output plugin, on every host`,
    over: slotsSayReady,
  },
  slot_database_missing: {
    means: 'A declared slot names a database that does not exist.',
    byItself: 'The slot is created as soon as the database exists.',
    toDo: (_, correct: string = 'correct its declaration') => `create the database, or ${correct}`,
    over: slotsSayReady,
  },
  slot_publication_missing: {
    means:
      'The database of a slot lacks a declared publication or, from PostgreSQL 18 on, has none for a `pgoutput` slot. The consumer fails, or from PostgreSQL 18 on silently misses changes. It is also reported if the agent cannot read that database.',
    byItself:
      'A slot that does not exist yet is created a few seconds after its publications. Skipped changes are recorded in `slotkeeper slots --history` once the publication exists.',
    cases: {
      declared: [
        'If it is declared',
        (_, which: string = 'the publication', correct: string = 'correct its declaration') =>
          `in that database, create ${which} for your tables, or ${correct}`,
      ],
      any: ['Otherwise', "in that database, create the publication that the slot's consumer asks for"],
      unreadable: [
        'If the database cannot be read',
        (_, database: string = '<database>') =>
          `allow the agent's role to connect to the database ${inProse(database)} on the primary`,
      ],
    },
    also: 'The consumer of an existing slot then needs a new snapshot.',
    over: slotsSayReady,
    details: [
      "From PostgreSQL 18 on, the primary's agent lists the publications of each database with a `pgoutput` slot every 5 seconds while WAL is written. Above 10 databases the interval grows by 0.5 seconds for each, up to a minute.",
      "The gap is recorded whether or not a published table changed. If the replacement of a dropped publication has another name, declare it in the slot's `publications`.",
      'A publication that did not exist before causes a gap only if a connected consumer advanced meanwhile. So create it before you add it to the declaration of a slot in use. No gap is recorded if you change `publications` to one that existed all along.',
      'If the agent restarts or the primary changes while the publication is missing, the problem is reported again. The gap then has an unknown start, and is recorded only if a connected consumer advances after that.',
      'Not detected: a publication that is dropped and recreated between two checks, or while the agent is down.',
      'Not detected: the dropped publication of a slot without `publications`, if the database has another one.',
      'Not detected: a table that is removed from a publication, or a change of its filters.',
    ],
  },
  slot_predates_publication: {
    means:
      'This `pgoutput` slot has changes from before its publication existed. Up to PostgreSQL 17, decoding fails there with "publication does not exist", although the publication exists now.',
    toDo: (_, slot: string = '<slot>', database: string = '<database>') =>
      hint`stop its consumer, and ${step.skipChanges(slot, database)}; then take a new snapshot of the consumer's tables`,
    also: 'First check that the consumer uses that publication. To prevent this, declare slots with `publications`.',
    details: [
      "To find this, the agent decodes a temporary copy of an unused slot, which needs PostgreSQL 12 and two free slots. It connects to the slot's database every 5 to 60 seconds, and not while the server is idle.",
      "To protect the primary's disk, it decodes at most 32 MB of unconfirmed WAL, and nothing if `restart_lsn` is more than 64 MB behind. Without the right to set `temp_file_limit` (a superuser, or a role with the SET privilege on it), it decodes only 256 kB. A change beyond those limits is not found.",
      'PostgreSQL does not record which publications a consumer asks for. Before PostgreSQL 18, a slot without `publications` is therefore compared with the publication of its own name. If there is none, it is reported only if it is older than every publication of its database.',
      'Not detected: a consumer that needs a newer publication of another name, while the database also has an older one. To have such a slot checked, declare it with its `publications`. It keeps its position.',
    ],
  },
  slot_waits_for_transaction: {
    means:
      'A long-running transaction blocks the creation of a logical slot. PostgreSQL waits for all running transactions to end.',
    byItself: 'The slot is created when that transaction ends.',
    cases: {
      open: [
        'For an open transaction',
        (_, pid: number | string = '<pid>', xid: number | string = '<xid>') =>
          hint`wait until it ends, or ${step.endTransaction(pid, xid)}`,
      ],
      prepared: [
        'For a prepared one',
        (_, gid: string = '<gid>', database: string = '<database>') =>
          hint`wait until its coordinator ends it; if it is abandoned, ${step.commitPrepared(gid, database)}, or ${step.rollbackPrepared(gid, database)}`,
      ],
    },
    over: slotsSayReady,
  },
  max_replication_slots: {
    means: 'This server has reached `max_replication_slots`, so no further slot can be created.',
    toDo: 'raise max_replication_slots on every member, which takes effect at its next restart, or remove the slots that no consumer or standby needs',
    inShort: 'raise `max_replication_slots` on every member',
  },
  wal_skip_limited: {
    means:
      'After a failover to this standby, the WAL skip would exceed the free space in `pg_wal`, or `max_slot_wal_keep_size` where the agent cannot make room with `ALTER SYSTEM`. The skip would be shortened or omitted, so a consumer that is ahead could miss changes.',
    cases: {
      disk: ['If the disk is too full', 'free disk space for pg_wal'],
      limit: [
        'Otherwise',
        'raise max_slot_wal_keep_size, let the consumer catch up, or let the agent raise wal_keep_size. That needs ALTER SYSTEM as a superuser, no such option on the command line of the server, and no error in pg_file_settings',
      ],
    },
    over: 'The warning disappears from `slotkeeper status`.',
  },
  wal_retention: {
    means:
      'A slot retains more WAL than `max_slot_wal_keep_size` allows. The next checkpoint may invalidate it, and its consumer then loses changes.',
    toDo: (_, cause: Advice = findWhyConsumerStands) =>
      hint`if the disk has room, raise max_slot_wal_keep_size at once (a reload is enough); ${cause}`,
    also: 'If the agent sees another cause, such as an open transaction, the hint names it, as for `slot_retains_wal`.',
    over: "The slot's lag in `slotkeeper slots` decreases.",
  },
  short_idle_timeout: {
    means:
      '`idle_replication_slot_timeout` is less than five minutes. A failover can keep a consumer away for longer, and the next checkpoint then invalidates its slot.',
    toDo: (site) => {
      const name = 'idle_replication_slot_timeout';
      const isForAll = (site.mode === 'manage' || site.mode === 'beside') && !site.forbidsAlterSystem;
      if (!isForAll) return setParameter(site, name, '1d', 'reload');
      // The cluster configuration does not override ALTER SYSTEM. It reaches every member, so it must not introduce a timeout.
      return hint`${step.resetSystem(site.member, name)}. If the warning stays, ${setParameter(site, name, '0', 'reload')}`;
    },
    also: 'Any value is suitable that exceeds the longest consumer outage that you want to survive, and so is 0, which turns the timeout off.',
  },
  slot_retains_wal: {
    means:
      'A logical slot retains 2 GiB of WAL, or much compared with the free disk space or with `max_slot_wal_keep_size`. PostgreSQL stops when `pg_wal` is full. The message estimates the time left.',
    cases: {
      disconnected: [
        'If its consumer is away',
        (_, removal: Advice = example.dropOnPrimary()) =>
          hint`start its consumer; if the slot is no longer needed, ${removal}`,
      ],
      connected: [
        'If it is connected',
        (_, database: string = '<database>') =>
          hint`find out why its consumer does not confirm; if its database is quiet, regularly ${step.writeHeartbeat(database)}`,
      ],
      transaction: [
        'If a transaction is open or prepared',
        (_, transaction: string = 'that transaction', end: Advice = 'end it with the command in the hint') =>
          hint`the consumer has confirmed most of that WAL, but ${transaction} still holds it: ${end}`,
      ],
      confirmed: [
        'If the agent sees no such transaction',
        (_, database: string = '<database>') =>
          hint`the consumer has confirmed most of that WAL, which is released soon after the transactions in it have ended. If none is open and the database is quiet, ${step.writeHeartbeat(database)}`,
      ],
      gate: ['If the gate stalls it', 'its consumer waits for a standby; follow the hint for gate_waits'],
      copy: [
        'For a copy on a standby',
        "fix what the primary reports for that slot, or add disk space; if it reports nothing, see this standby's log for why the slot does not advance",
      ],
      other: [
        'For another slot there',
        ({ member }, slot: string = '<slot>') => hint`if nothing needs the slot, ${step.dropOnStandby(member, slot)}`,
      ],
    },
    also: 'Stop a consumer that is no longer needed, and the hint says how to remove its slot. `max_slot_wal_keep_size` protects the disk at the cost of the slot.',
    over: 'The warning disappears from `slotkeeper status` when the slot retains half as much.',
    details: [
      'On the primary it is a warning from 2 GiB, from three quarters of `max_slot_wal_keep_size`, or from half as much as is free in `pg_wal`. If the disk will be full within an hour, it is a warning from a tenth of the free space, and an error from as much as is free.',
      "On a standby it is a warning from 2 GiB more than the primary's slot retains, or from twice as much as is free.",
      'The hint names the oldest transaction if it has been open for 30 seconds and the consumer has confirmed more than half of the retained WAL.',
      'Nothing below 64 MiB is reported. The free space is ignored while `max_slot_wal_keep_size` would be reached first. On the primary, the WAL that a failover skipped is left out. The estimate uses the last five minutes.',
      'If the problem returns within two minutes, it stays until the slot has kept up for two minutes.',
    ],
  },
  restart_impossible: {
    means:
      "Some slots need a file copy on this standby, but its agent cannot stop and start the server. It does not find `pg_ctl`, cannot see the server's processes, would collide with systemd's own restart, or would end the server's container.",
    byItself:
      'The agent leaves the server running. From PostgreSQL 16 on, most slots become ready once their consumers advance.',
    toDo: "set postgresql.bin_dir on a host, or postgresql.commands under systemd, and restart the agent; with containers, run the agent in the server's, which must outlive the postmaster",
    over: slotsSayReady,
  },
  restart_never: {
    means:
      'Some slots cannot become ready on this standby until their consumers advance or you allow a restart. `failover_slots.restart` forbids the restart.',
    byItself: 'Each slot becomes ready once its consumer has advanced far enough.',
    cases: {
      either: [
        'If the consumer can help',
        (_, heartbeats: Advice = example.writeHeartbeat(), allow: Advice = example.allowRestart()) =>
          hint`let their consumers read a new change, for which you can ${heartbeats}; or ${allow}`,
      ],
      restart: [
        'Before PostgreSQL 16, for a slot without a copy',
        (_, allow: Advice = example.allowRestart()) => allow,
      ],
    },
    inShort: readOrRestart(false),
    over: slotsSayReady,
    details: [
      'If a restart is allowed, a copy that stays unusable is replaced by a file copy once its consumer has been idle for 10 seconds. That covers a copy that needs older WAL or catalog rows than the standby has, a slot that is older than the template, and a native synchronization without progress.',
      'An invalidated copy, or one that lacks its WAL, is replaced at once. From PostgreSQL 16 on, that waits 10 seconds if it needs a file copy.',
      '`failover_slots.restart: never` also prevents turning `hot_standby_feedback` off and on (see `link_protects_less`). Both steps wait during a pause.',
      'A second file copy of the same slot waits 10 seconds, and each further one four times as long, up to an hour.',
    ],
  },
  restart_stops_commits: {
    means:
      'Some slots need a restart of a synchronous standby that no other can replace. Commits would wait until it has replayed its WAL since the last restartpoint.',
    byItself:
      'The copy is made as soon as another standby can confirm commits. If there is none to wait for, it is made when that WAL is at most 64 MB.',
    cases: {
      away: [
        'If the message names another standby',
        hint`start that standby, let it catch up, or forget it if it is gone for good. If commits may stop during the restart, ${step.allowRestart(false)}`,
      ],
      unconfirmed: [
        'If another stream confirms no commits in time',
        hint`repair the stream that the slot's reason names. If that is a backup or a consumer, list the standbys by name in synchronous_standby_names. The copy is repeated within ten minutes. If commits may stop during the restart, ${step.allowRestart(false)}`,
      ],
      replay: [
        'If replay is not delayed',
        ({ member }) =>
          hint`${step.checkpoint()}, and then ${step.restartpoint(member)}. If the problem stays, repeat both at a quiet moment, and then ${step.allowRestart(false)}`,
      ],
      delay: [
        'With `recovery_min_apply_delay`',
        'remove recovery_min_apply_delay on this standby until it has the slots, or make another standby synchronous',
      ],
    },
    inShort: 'let that standby restart, as `slotkeeper explain restart_stops_commits` describes',
    over: slotsSayReady,
    details: [
      '`failover_slots.restart: allow` ends this check for all later slots too, until you remove the setting.',
      'Right before the stop, the standby that would replace this one must confirm two new WAL records in a row, each within 3 seconds. It must also replay them if the server, a role or a database has `synchronous_commit = remote_apply`. Under `*`, that applies to every stream that PostgreSQL might choose.',
      "A standby cluster's leader waits whenever the remote primary's `synchronous_standby_names` includes it, because it cannot see whether another standby there confirms commits. The first checkpoint then belongs on that remote primary.",
    ],
  },
  consumer_on_standby: {
    means:
      'A consumer is reading its slot on this standby instead of the primary, usually because it kept an old address after a failover.',
    byItself: 'The agent terminates the connection, so that the consumer reconnects to the primary.',
    toDo: followPrimary,
    inShort: followPrimary,
  },
  standby_slot_unused: {
    means:
      'A logical slot was created directly on this standby and is unused. It retains WAL here and dead rows on the primary.',
    toDo: ({ member }, slot: string = '<slot>') =>
      hint`if its consumer will not return, ${step.dropOnStandby(member, slot)}`,
  },
  slot_left_behind: {
    means:
      'An unused slot has stayed on this server, usually after a change of roles. It retains WAL, and may block VACUUM on the primary. The message says why the agent leaves it alone.',
    cases: {
      unused: [
        'Usually',
        (site, slot: string = '<slot>', isDeclared: boolean = false) =>
          hint`if nothing needs it, ${isDeclared ? 'remove its declaration and ' : ''}${dropSlot(site, slot)}`,
      ],
      lastCopy: [
        'For the last copy of a lost slot',
        'keep it, because a switchover to this server may save the consumer a new snapshot; recreating the slot replaces this copy',
      ],
      tableSync: [
        'For a table synchronization slot on the primary',
        (_, slot: string = '<slot>', query: string = 'the query in the hint') =>
          hint`in the subscription's database on the subscriber, run ${query}. If that shows a table, let its copy finish, or enable or repair the subscription; otherwise ${step.dropOnPrimary(slot)}`,
      ],
      synchronized: ['For one that PostgreSQL has synchronized', ({ member }) => step.synchronizeSlots(member)],
    },
    also: 'Declare a physical slot that every member should have: the agents then keep it current.',
    details: [
      'A rewind or a new base backup removes all slots of a server. A former primary that rejoins without either keeps them, and a promoted standby keeps its own, except for the template.',
      "A protected logical slot becomes the standby's copy, or is replaced by one. Any other logical slot is dropped on a standby. It is reported instead if `ignore_slots` or `drop_extra_slots: false` keeps it, or if it is the last copy of a lost slot.",
      "A physical slot is a member's if it has the member's name, or if the member's `primary_slot_name` names it. If that member leads or streams elsewhere, the slot on a standby follows it. It is recreated if it holds an xmin, even if you created it, unless `drop_extra_slots` is off. On the primary, a slot that you created is reported instead.",
      "A physical slot that is declared for another client follows the primary's slot. It is recreated without its xmin once the client streams from the primary.",
      'Any other physical slot is reported on a standby if it holds an xmin, or has not moved 30 seconds after the promotion. On the primary, both must be true. Beside Patroni, physical slots are only reported.',
      'A table synchronization slot is reported when it has had no connection for 30 seconds.',
    ],
  },
  idle_slot_wal: {
    means:
      'An unused physical slot retains WAL and can fill the disk. It is reported from 2 GiB, or from 64 MiB if its member cannot stream or it retains twice the free space.',
    cases: {
      away: [
        'If its standby is away',
        (site, slot: string = '<slot>') =>
          hint`start its standby, or set max_slot_wal_keep_size; if the slot is no longer needed, remove any declaration of it and ${dropSlot(site, slot)}`,
      ],
      broken: [
        'If it cannot stream',
        (_, standby: string = 'the member') => `repair replication on ${inProse(standby)}, which reports no_stream`,
      ],
    },
    over: 'The warning disappears from `slotkeeper status`.',
  },
  idle_slot_xmin: {
    means: 'This physical slot is no longer used, but still prevents VACUUM on the primary from removing dead rows.',
    toDo: ({ member }, slot: string = '<slot>') =>
      hint`if no standby will return to it, ${step.dropOnStandby(member, slot)}`,
    also: 'If it is declared, slotkeeper recreates it without the old xmin.',
  },
  primary_slot_name: {
    means:
      'This standby streams without a physical slot. VACUUM on the primary may remove catalog rows that its logical slots need, so none of them is `ready`.',
    toDo: (site, slot: string = '<slot>', isDeclared: boolean = false) => {
      if (site.mode === 'beside')
        return hint`${step.patroniUseSlots(site.scope)}, and remove use_slots from Patroni's file if it is there`;
      if (site.mode === 'manage') return step.configureManaged([['postgresql.use_slots', 'true']]);
      const use = setParameter(site, 'primary_slot_name', slot, 'reload');
      return isDeclared ? use : hint`${step.declarePhysicalSlots([slot])}, then ${use}`;
    },
    inShort: 'make it stream through a physical slot',
    over: slotsSayReady,
  },
  hot_standby_feedback: {
    means:
      '`hot_standby_feedback` is off on this standby, and the agent could not enable it. Without it, no logical slot here is `ready`.',
    byItself: 'The agent retries.',
    cases: {
      refused: ['If the agent may not set it', (site) => setParameter(site, 'hot_standby_feedback', 'on', 'reload')],
      overridden: ['If it stays off', withoutOption],
    },
    inShort: 'enable `hot_standby_feedback` there',
    over: slotsSayReady,
  },
  output_plugin_refused: {
    means:
      'This server refuses to load the output plugin, because `output_plugin_libraries` does not list it. Consumers cannot read from this server, now or after a failover.',
    toDo: (site, list: readonly string[] = ['<plugins>']) =>
      setParameter(site, 'output_plugin_libraries', list, 'reload'),
    also: 'Every member needs the setting, because any of them can become the primary.',
  },
  output_plugin_missing: {
    means:
      'The output plugin is not installed on this host. Consumers cannot read from this server, now or after a failover.',
    toDo: (_, plugin: string = 'the plugin') =>
      `install the package that provides ${inProse(plugin)} for this PostgreSQL version on this host`,
  },
  consumers_ahead: {
    means:
      "Consumers have read further on the former primary than this primary's WAL extends. They miss every transaction that commits before the new primary reaches their position.",
    cases: {
      limit: ['If the skip exceeds the limit', 'raise max_slot_wal_keep_size'],
      disk: ['If it exceeds the disk', 'free disk space for pg_wal'],
      privilege: [
        "If the agent's role may not switch WAL files",
        ({ database }, role: string = '"<role>"') => hint`${step.grantSwitchWal(role, database)}, and ${newSnapshots}`,
      ],
      other: ['Otherwise', newSnapshots],
    },
    over: '`slotkeeper slots --history` shows the lost ranges.',
  },
  down_after_copy: {
    means: 'This standby was stopped for a slot copy, and PostgreSQL fails to start again.',
    byItself: 'The agent keeps trying to start it. No other standby is stopped for a copy in the meantime.',
    toDo: 'fix the reported error, which the PostgreSQL log may explain; the agent then starts the server',
    over: '`slotkeeper list` shows the member as running.',
  },
  native_setting: {
    means: "PostgreSQL's native slot synchronization needs a setting on this standby that the agent could not apply.",
    cases: {
      refused: [
        'If the agent may not set it',
        (site, name: string = 'sync_replication_slots') => setParameter(site, name, 'on', 'reload'),
      ],
      overridden: ['If it has no effect', withoutOption],
      // No statement sets it, because the rest of the setting must stay and may contain a password.
      database: [
        'For `dbname`',
        ({ mode, member }) => {
          if (mode === 'beside') return 'upgrade Patroni to a version that writes dbname into primary_conninfo';
          if (mode === 'manage') return 'run `slotkeeper reload`, which rewrites primary_conninfo';
          return hint`add dbname=postgres to primary_conninfo, keeping its other options, then ${step.reloadServer(member)}`;
        },
      ],
    },
    over: slotsSayReady,
  },
  native_orphan: {
    means:
      "A slot on this standby was not created by PostgreSQL's slot synchronization, and blocks the synchronization of all slots. The message says why the agent cannot drop it.",
    toDo: ({ member }, slot: string = '<slot>') =>
      hint`if the slot is not needed here, ${step.dropOnStandby(member, slot)}`,
    over: slotsSayReady,
  },
  native_orphan_in_use: {
    means: "A consumer is using a slot on this standby that blocks PostgreSQL's synchronization of all slots.",
    byItself: 'The agent drops the slot when the consumer disconnects.',
    toDo: 'stop that consumer, and connect it to the primary',
    over: slotsSayReady,
  },
  native_stuck: {
    means:
      'PostgreSQL synchronized this slot while the standby streamed from the primary. The standby now streams from another standby, so the slot can be neither advanced nor dropped.',
    toDo: (site) =>
      site.mode === 'observe'
        ? hint`to make this standby stream from the primary, ${step.repoint(site.member)}; to keep the cascade, replace its data with a base backup of its upstream`
        : hint`make this standby stream from the primary, or ${rebuild(site)}`,
    also: 'Otherwise its disk fills with WAL.',
  },
  gate_setting: {
    means: 'The agent could not change the list of standbys that consumers wait for.',
    byItself: 'The list stays unchanged. If a listed standby fails, consumers stall.',
    cases: {
      refused: [
        'If the agent may not change it',
        ({ major, database }, role: string = '"<role>"', names: readonly string[] = ['synchronized_standby_slots']) =>
          major < 15
            ? "make the agent's role a superuser: only those may do that before PostgreSQL 15"
            : step.grantAlterSystem(role, database, names),
      ],
      overridden: ['If it has no effect', withoutOption],
    },
  },
  gate_not_enforced: {
    means:
      'The configuration requires consumers to wait for standbys (the gate), but nothing on this server enforces that. A consumer can get ahead of the next primary.',
    cases: {
      version: [
        'Before PostgreSQL 17',
        'add pg_failover_slots to the present shared_preload_libraries, upgrade to PostgreSQL 17, or remove failover_slots.standby_slot_names from the configuration',
      ],
      slots: [
        'For slots without `failover`',
        hint`${step.useNativeMethod()}, or add \`failover: true\` to the slot's declaration. Then stop its consumer for a moment, because a slot in use cannot get the option`,
      ],
      patroni: [
        "With Patroni's `manage_synchronized_standby_slots`",
        'check that Patroni is 5.0 or later and PostgreSQL 17 or later, and that ALTER SYSTEM has not set synchronized_standby_slots; or set failover_slots.standby_slot_names',
      ],
    },
    over: '`slotkeeper status` no longer shows the problem.',
  },
  gate_incomplete: {
    means:
      'Consumers wait for fewer standbys than the configuration requires. The others are down or too far behind. A consumer can get ahead of the next primary.',
    byItself: 'A standby is added again once it has caught up.',
    toDo: 'start the standbys, each with primary_slot_name set to a physical slot on the primary',
    over: '`slotkeeper slots` lists them among the standbys that consumers wait for.',
  },
  gate_waits: {
    means: 'Consumers receive no new changes, because they wait for a standby that is down or lagging.',
    toDo: (_, wayOn: Advice = example.limitGateGrace()) => hint`start those standbys, or ${wayOn}`,
    also: 'The hint has the command that fits the configuration.',
    over: "The slots' lag in `slotkeeper slots` decreases.",
    details: [
      'A `synchronized_standby_slots` or `pg_failover_slots.standby_slot_names` that you keep yourself is reported too, when it names a slot that has been missing, invalidated or unused for 10 seconds.',
    ],
  },
  gate_name_unknown: {
    means: '`failover_slots.standby_slot_names` contains a name that is neither a live member nor a physical slot.',
    toDo: 'correct failover_slots.standby_slot_names with `slotkeeper edit-config`, or start the member',
  },
  patroni_drops_slots: {
    means: 'Patroni drops the logical slots that slotkeeper creates on standbys, so they never stay `ready`.',
    toDo: step.ignoreLogicalSlots(),
    also: 'This keeps the other entries.',
    over: slotsSayReady,
  },
  patroni_copies_slots: {
    means: 'Patroni copies these slots itself, and restarts standbys to do so.',
    toDo: 'move them from slots to failover_slots.slots with `slotkeeper edit-config`',
  },
  slots_ignored: {
    means:
      '`ignore_slots` matches all logical slots, as is required beside Patroni. Patroni no longer runs here, so the next failover loses them.',
    toDo: (_, changes: readonly string[] = ['ignore_slots-={type: logical}']) => step.stopIgnoringSlots(changes),
    also: 'This keeps the other entries.',
    over: slotsSayReady,
  },
} satisfies Readonly<Record<string, Entry>>;
