import type { Entry } from './entry.ts';

const slotsSayReady = '`slotkeeper slots` shows the slot as `ready` on every standby.';

/** Problems of logical slots and of what standbys need for them. */
export const slotProblems = {
  slot_unprotected: {
    means: 'A consumer created this slot, and no standby has a copy. The next failover loses it.',
    toDo: 'Run the command that the agent logs for it. On PostgreSQL 15 and older, each standby restarts once to copy the slot. If the slot need not survive a failover, add its name to `ignore_slots`; beside Patroni, set a `failover_slots.synchronize_slot_names` that does not match it.',
    over: slotsSayReady,
  },
  slot_retiring: {
    means: 'A protected slot has disappeared from the configuration without an explicit removal. This may be a typo.',
    byItself:
      'The slot stays protected for `failover_slots.removal_grace`. Then the standbys drop their copies, and the primary drops the slot if slotkeeper created it. Such a slot is dropped earlier if it is logical, unused and has no undelivered changes.',
    toDo: 'To keep the slot, restore its declaration or the filter with `slotkeeper edit-config`. To remove it now, run the command in the message.',
  },
  slot_conflict: {
    means:
      'The configuration declares a slot, but the primary has a slot of that name with a different type, plugin or database.',
    byItself: 'The existing slot and its copies are kept. The declared slot is not created.',
    toDo: 'Correct the declaration with `slotkeeper edit-config`. If the existing slot is not needed, drop it on the primary.',
  },
  slot_creation_failed: {
    means: "A declared slot could not be created on the primary. The message quotes PostgreSQL's error.",
    byItself: 'The agent retries at increasing intervals.',
    toDo: 'Correct the declaration with `slotkeeper edit-config`, or install the output plugin on every host.',
    over: slotsSayReady,
  },
  slot_database_missing: {
    means: 'A declared slot names a database that does not exist.',
    byItself: 'The slot is created as soon as the database exists.',
    toDo: 'Create the database, or correct the name with `slotkeeper edit-config`.',
    over: slotsSayReady,
  },
  slot_publication_missing: {
    means:
      'The database of a slot lacks a declared publication or, from PostgreSQL 18 on, has none for a `pgoutput` slot. The consumer fails, or from PostgreSQL 18 on silently misses changes. It is also reported if the agent cannot read that database.',
    byItself:
      'A slot that does not exist yet is created a few seconds after its publications. Skipped changes are recorded in `slotkeeper slots --history` once the publication exists.',
    toDo: 'Create the publication, or correct its name with `slotkeeper edit-config`. The consumer of an existing slot then needs a new snapshot.',
    over: slotsSayReady,
  },
  slot_predates_publication: {
    means:
      'This `pgoutput` slot has changes from before its publication existed. Up to PostgreSQL 17, decoding fails there with "publication does not exist", although the publication exists now.',
    toDo: "Check that the consumer uses that publication. Then stop it, and advance the slot with the statement in the message. That discards its undelivered changes, so take a new snapshot of the consumer's tables afterwards. To prevent this, declare slots with `publications`.",
  },
  slot_waits_for_transaction: {
    means:
      'A long-running transaction blocks the creation of a logical slot. PostgreSQL waits for all running transactions to end.',
    byItself: 'The slot is created when that transaction ends.',
    toDo: 'Wait, or end the transaction with the statement in the message. An abandoned prepared transaction never ends by itself.',
    over: slotsSayReady,
  },
  max_replication_slots: {
    means: 'This server has reached `max_replication_slots`, so no further slot can be created.',
    toDo: 'Drop unused slots, or raise `max_replication_slots` on every member and restart them.',
    inShort: 'raise `max_replication_slots` on every member and restart them',
  },
  wal_skip_limited: {
    means:
      'After a failover to this standby, the WAL skip would exceed the free space in `pg_wal`, or `max_slot_wal_keep_size` where the agent cannot make room with `ALTER SYSTEM`. The skip would be shortened or omitted, so a consumer that is ahead could miss changes.',
    toDo: 'Free disk space, raise `max_slot_wal_keep_size` or let the consumer catch up. An agent that is a superuser, with `allow_alter_system` on, makes room itself.',
    over: 'The warning disappears from `slotkeeper status`.',
  },
  wal_retention: {
    means:
      'A slot retains more WAL than `max_slot_wal_keep_size` allows. The next checkpoint may invalidate it, and its consumer then loses changes.',
    toDo: 'If the disk has room, immediately raise `max_slot_wal_keep_size` (a reload is enough). Then start the consumer, or find out why it is slow.',
    over: "The slot's lag in `slotkeeper slots` decreases.",
  },
  slot_retains_wal: {
    means:
      'A logical slot retains 2 GiB of WAL, or much compared with the free disk space or with `max_slot_wal_keep_size`. PostgreSQL stops when `pg_wal` is full. The message estimates the time left.',
    toDo: "Start the consumer, or find out why it does not confirm. A consumer whose database is quiet needs a heartbeat there: `SELECT pg_logical_emit_message(true, 'heartbeat', '')`. Remove a slot that is no longer needed. `max_slot_wal_keep_size` protects the disk at the cost of the slot.",
    over: 'The warning disappears from `slotkeeper status` when the slot retains half as much.',
  },
  restart_impossible: {
    means:
      "Some slots need a file copy on this standby, but its agent cannot stop and start the server. It does not find `pg_ctl`, cannot see the server's processes, or would end the server's container.",
    byItself:
      'The agent leaves the server running. From PostgreSQL 16 on, most slots become ready once their consumers advance.',
    toDo: "On a host, set `postgresql.bin_dir` and restart the agent. With containers, run the agent in the server's container, which must keep running when the postmaster stops.",
    over: slotsSayReady,
  },
  restart_never: {
    means:
      'Some slots cannot become ready on this standby until their consumers advance or you allow a restart. `failover_slots.restart` forbids the restart.',
    byItself: 'Each slot becomes ready once its consumer has advanced far enough.',
    toDo: "Start the consumer. If it is connected but has nothing to read, write a heartbeat to its database: `SELECT pg_logical_emit_message(true, 'heartbeat', '')`. Or allow the restart: `slotkeeper edit-config --set failover_slots.restart=allow`.",
    inShort:
      'let its consumer read a new change, or allow one restart of each standby: `slotkeeper edit-config --set failover_slots.restart=allow`',
    over: slotsSayReady,
  },
  consumer_on_standby: {
    means:
      'A consumer is reading its slot on this standby instead of the primary, usually because it kept an old address after a failover.',
    byItself: 'The agent terminates the connection, so that the consumer reconnects to the primary.',
    toDo: 'If this recurs, give the consumer an address that follows the primary, such as that of `slotkeeper connect`. A JVM needs `-Dsun.net.inetaddr.ttl=1`.',
    inShort:
      'give its consumer an address that follows the primary, such as that of `slotkeeper connect`; a JVM also needs `-Dsun.net.inetaddr.ttl=1`',
  },
  standby_slot_unused: {
    means:
      'A logical slot was created directly on this standby and is unused. It retains WAL here and dead rows on the primary.',
    toDo: 'Start its consumer. If the consumer will not return, drop the slot with the statement in the message.',
  },
  slot_left_behind: {
    means:
      'An unused slot has stayed on this server, usually after a change of roles. It retains WAL, and may block VACUUM on the primary. The message says why the agent leaves it alone.',
    toDo: 'If nothing needs the slot here, drop it with the statement in the message. Declare a physical slot that every member should have: the agents then keep it current.',
  },
  idle_slot_wal: {
    means:
      'An unused physical slot retains WAL and can fill the disk. It is reported from 2 GiB, or from 64 MiB if its member cannot stream or the disk is nearly full.',
    toDo: 'Start or repair the standby, or rebuild it if the WAL that it needs is gone. `max_slot_wal_keep_size` limits what any slot retains.',
    over: 'The warning disappears from `slotkeeper status`.',
  },
  idle_slot_xmin: {
    means: 'This physical slot is no longer used, but still prevents VACUUM on the primary from removing dead rows.',
    toDo: 'Drop it on this server with the statement in the message. If it is declared, slotkeeper recreates it without the old xmin.',
  },
  primary_slot_name: {
    means:
      'This standby streams without a physical slot. VACUUM on the primary may remove catalog rows that its logical slots need, so none of them is `ready`.',
    toDo: 'With `ha: observe`, declare a physical slot for the member and set `primary_slot_name` to it. In the other modes, enable `postgresql.use_slots`. The message has the commands.',
    inShort: 'make it stream through a physical slot',
    over: slotsSayReady,
  },
  hot_standby_feedback: {
    means:
      '`hot_standby_feedback` is off on this standby, and the agent could not enable it. Without it, no logical slot here is `ready`.',
    byItself: 'The agent retries.',
    toDo: 'Enable it with the command in the message. If it stays off, remove the command-line option that overrides it.',
    inShort: 'enable `hot_standby_feedback` there',
    over: slotsSayReady,
  },
  output_plugin_refused: {
    means:
      'This server refuses to load the output plugin, because `output_plugin_libraries` does not list it. Consumers cannot read from this server, now or after a failover.',
    toDo: 'Run the command in the message. Every member needs the setting, because any of them can become the primary.',
  },
  output_plugin_missing: {
    means:
      'The output plugin is not installed on this host. Consumers cannot read from this server, now or after a failover.',
    toDo: "Install the plugin's package for this PostgreSQL version on this host.",
  },
  consumers_ahead: {
    means:
      "Consumers have read further on the former primary than this primary's WAL extends. They miss every transaction that commits before the new primary reaches their position.",
    toDo: "Grant the agent's role the privileges in the message, so that it can advance the WAL past that position. Consumers that have read since the failover need a new snapshot.",
    over: '`slotkeeper slots --history` shows the lost ranges.',
  },
  down_after_copy: {
    means: 'This standby was stopped for a slot copy, and PostgreSQL fails to start again.',
    byItself: 'The agent keeps trying to start it. No other standby is stopped for a copy in the meantime.',
    toDo: 'Fix the error in the PostgreSQL log on this host, and start the server.',
    over: '`slotkeeper list` shows the member as running.',
  },
  native_setting: {
    means: "PostgreSQL's native slot synchronization needs a setting on this standby that the agent could not apply.",
    toDo: 'Apply it with the command in the message. If that has no effect, remove the command-line option that overrides it.',
    over: slotsSayReady,
  },
  native_orphan: {
    means:
      "A slot on this standby was not created by PostgreSQL's slot synchronization, and blocks the synchronization of all slots. The message says why the agent cannot drop it.",
    toDo: 'If the slot is not needed, drop it with the statement in the message.',
    over: slotsSayReady,
  },
  native_orphan_in_use: {
    means: "A consumer is using a slot on this standby that blocks PostgreSQL's synchronization of all slots.",
    byItself: 'The agent drops the slot when the consumer disconnects.',
    toDo: 'Stop that consumer, and connect it to the primary.',
    over: slotsSayReady,
  },
  native_stuck: {
    means:
      'PostgreSQL synchronized this slot while the standby streamed from the primary. The standby now streams from another standby, so the slot can be neither advanced nor dropped.',
    toDo: 'Make the standby stream from the primary again, or rebuild it. Otherwise its disk fills with WAL.',
  },
  gate_setting: {
    means: 'The agent could not change the list of standbys that consumers wait for.',
    byItself: 'The list stays unchanged. If a listed standby fails, consumers stall.',
    toDo: "Grant the agent's role the privilege in the message, or remove the command-line option that overrides the setting.",
  },
  gate_not_enforced: {
    means:
      'The configuration requires consumers to wait for standbys, but nothing on this server enforces that. A consumer can get ahead of the next primary.',
    toDo: 'Use PostgreSQL 17 with `failover` slots, or load `pg_failover_slots`. If you do not need the gate, remove `failover_slots.standby_slot_names`.',
    over: '`slotkeeper slots` shows the gate as enforced.',
  },
  gate_incomplete: {
    means:
      'Consumers wait for fewer standbys than the configuration requires. The others are down or too far behind. A consumer can get ahead of the next primary.',
    byItself: 'A standby is added again once it has caught up.',
    toDo: 'Start the standbys named in the message. Each needs a physical slot on the primary (`primary_slot_name`).',
    over: '`slotkeeper slots` lists them among the standbys that consumers wait for.',
  },
  gate_waits: {
    means: 'Consumers receive no new changes, because they wait for a standby that is down or lagging.',
    toDo: 'Start the standby, or run the command in the message to let consumers continue without it.',
    over: "The slots' lag in `slotkeeper slots` decreases.",
  },
  gate_name_unknown: {
    means: '`failover_slots.standby_slot_names` contains a name that is neither a live member nor a physical slot.',
    toDo: 'Correct it with `slotkeeper edit-config`, or start the member.',
  },
  patroni_drops_slots: {
    means: 'Patroni drops the logical slots that slotkeeper creates on standbys, so they never stay `ready`.',
    toDo: "Make Patroni ignore them: `slotkeeper edit-config --set 'ignore_slots+={type: logical}'`. This keeps the other entries.",
    over: slotsSayReady,
  },
  patroni_copies_slots: {
    means: 'Patroni copies these slots itself, and restarts standbys to do so.',
    toDo: 'Move them from `slots` to `failover_slots.slots` with `slotkeeper edit-config`.',
  },
  slots_ignored: {
    means:
      '`ignore_slots` matches all logical slots, as is required beside Patroni. Patroni no longer runs here, so the next failover loses them.',
    toDo: "Remove that entry, and keep the others: `slotkeeper edit-config --set 'ignore_slots-={type: logical}'`.",
    over: slotsSayReady,
  },
} satisfies Readonly<Record<string, Entry>>;
