import type { Entry } from './entry.ts';

const slotsSayReady = '`slotkeeper slots` says `ready` for the slot on every standby.';

/** Problems of logical slots and of what standbys need for them. */
export const slotProblems = {
  slot_unprotected: {
    means: 'A consumer has made this slot itself, and no standby has it. The next failover loses it.',
    toDo: 'Declare the slot with the command in the message. Up to PostgreSQL 15 each standby restarts once for it. A slot that need not survive a failover belongs into `ignore_slots`.',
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
      'The configuration declares a slot, and the primary has another one under that name: of another type, plugin or database.',
    byItself: 'The slot that is there stays, and keeps its copies. The declared one is not made.',
    toDo: 'Correct the declaration with `slotkeeper edit-config`. If nobody needs the slot that is there, drop it on the primary.',
  },
  slot_creation_failed: {
    means: 'PostgreSQL refused to make a declared slot on the primary. The message has its words.',
    byItself: 'The agent tries again, less and less often.',
    toDo: 'Correct the declaration with `slotkeeper edit-config`, or install the output plugin on every host.',
    over: slotsSayReady,
  },
  slot_database_missing: {
    means: 'A declared slot names a database that does not exist.',
    byItself: 'The slot is made as soon as the database is there.',
    toDo: 'Create the database, or correct the name with `slotkeeper edit-config`.',
    over: slotsSayReady,
  },
  slot_waits_for_transaction: {
    means: 'PostgreSQL makes a logical slot only when all transactions that run have ended. An old one holds this up.',
    byItself: 'The slot is made when that transaction ends.',
    toDo: 'Wait, or end the transaction with the statement in the message. Forgotten prepared transactions never end by themselves.',
    over: slotsSayReady,
  },
  max_replication_slots: {
    means: 'All places for replication slots on this server are taken. Another slot does not fit.',
    toDo: 'Drop slots that nobody needs, or raise `max_replication_slots` on every member and restart them.',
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
      'A slot holds more WAL than `max_slot_wal_keep_size` allows. The next checkpoint may remove it, and then the consumer loses changes.',
    toDo: 'At once: raise `max_slot_wal_keep_size` (`ALTER SYSTEM`, then `SELECT pg_reload_conf()`), if the disk has room. Then start the consumer, or find out why it is slow.',
    over: 'The lag of the slot in `slotkeeper slots` goes down.',
  },
  restart_never: {
    means:
      'Some slots can get onto this standby only by a restart, which `failover_slots.restart` forbids, or when their consumers go on.',
    byItself: 'Each slot is made as soon as its consumer has confirmed something newer.',
    toDo: "Start the consumer. If it is connected but has nothing to read, write a heartbeat into its database: `SELECT pg_logical_emit_message(true, 'heartbeat', '')`. Or allow the restart: `slotkeeper edit-config --set failover_slots.restart=allow`.",
    inShort:
      'let its consumer read a new change, or slotkeeper restart each standby once: `slotkeeper edit-config --set failover_slots.restart=allow`',
    over: slotsSayReady,
  },
  consumer_on_standby: {
    means:
      'A consumer reads its slot on this standby instead of on the primary, mostly because it kept an old address after a failover.',
    byItself: 'The agent ends its connection, so that the consumer looks for the primary again.',
    toDo: 'If it comes back: give it an address that follows the primary, such as `slotkeeper connect`. A JVM needs `-Dsun.net.inetaddr.ttl=1`.',
  },
  standby_slot_unused: {
    means:
      'Somebody made a logical slot on this standby, and nobody reads from it. It holds WAL here and dead rows on the primary.',
    toDo: 'If its consumer does not come back, drop the slot with the statement in the message. Otherwise start the consumer.',
  },
  idle_slot_wal: {
    means:
      'An unused physical slot retains WAL and can fill the disk. It is reported from 2 GiB, or from 64 MiB if its member cannot stream.',
    toDo: 'Start or repair the standby; run `slotkeeper reinit` if the WAL that it needs is gone. `max_slot_wal_keep_size` limits what any slot retains.',
    over: 'The warning disappears from `slotkeeper status`.',
  },
  idle_slot_xmin: {
    means:
      'Nobody streams through this physical slot any more, but it still keeps vacuum on the primary from removing dead rows.',
    toDo: 'Drop it on this server with the statement in the message. slotkeeper makes a declared one anew, without the old xid.',
  },
  primary_slot_name: {
    means:
      'This standby streams without a physical slot. Vacuum on the primary may remove catalog rows that its logical slots need, so none of them is `ready`.',
    toDo: 'Declare a physical slot for the member, and set `primary_slot_name` to it, as the message says.',
    inShort: 'set `primary_slot_name` there (`slotkeeper doctor` says how)',
    over: slotsSayReady,
  },
  hot_standby_feedback: {
    means:
      '`hot_standby_feedback` is off on this standby, and the agent could not switch it on. Without it no logical slot here is `ready`.',
    byItself: 'The agent tries again.',
    toDo: 'Switch it on with the statement in the message. If it stays off, take the option away with which the server is started.',
    inShort: 'switch `hot_standby_feedback` on there (`slotkeeper doctor` says how)',
    over: slotsSayReady,
  },
  output_plugin_refused: {
    means:
      'This server does not load the output plugin, since `output_plugin_libraries` does not list it. Consumers get nothing here, now or after a failover.',
    toDo: 'Run the command in the message. Every member needs it, since each can become the primary.',
  },
  output_plugin_missing: {
    means: 'The output plugin is not installed on this host. Consumers get nothing here, now or after a failover.',
    toDo: 'Install the package with the plugin on this host, in the version of this PostgreSQL.',
  },
  consumers_ahead: {
    means:
      'Consumers have read more from the former primary than this one has. PostgreSQL skips everything that commits before the new primary has reached their position.',
    toDo: "Give the agent's role the privileges in the message: then the agent moves the WAL past that position. Consumers that have read since the failover need a new snapshot.",
    over: '`slotkeeper slots --history` names the ranges that are lost.',
  },
  down_after_copy: {
    means: 'This standby was stopped to copy slots onto it, and PostgreSQL does not start again.',
    byItself: 'The agent goes on trying to start it. No other standby is stopped for a copy meanwhile.',
    toDo: "Mend what PostgreSQL's log on this host names, and start the server.",
    over: '`slotkeeper list` shows the member as running.',
  },
  native_setting: {
    means: "PostgreSQL's own slot synchronisation needs a setting on this standby that the agent could not make.",
    toDo: 'Make it with the statement in the message. If it has no effect, take away the option with which the server is started.',
    over: slotsSayReady,
  },
  native_orphan: {
    means:
      "A slot on this standby was not made by PostgreSQL's slot synchronisation, and stops it for all slots. The agent may not drop it, for the reason in the message.",
    toDo: 'If nobody needs the slot, drop it with the statement in the message.',
    over: slotsSayReady,
  },
  native_orphan_in_use: {
    means: "A consumer uses a slot on this standby that stops PostgreSQL's slot synchronisation for all slots.",
    byItself: 'The agent drops the slot when the consumer has gone.',
    toDo: 'Stop that consumer, and have it read from the primary.',
    over: slotsSayReady,
  },
  native_stuck: {
    means:
      'PostgreSQL synchronised this slot while the standby streamed from the primary. Now the standby streams from another standby, and nobody can move or drop the slot.',
    toDo: 'Let the standby stream from the primary again, or rebuild it. Otherwise its disk fills with WAL.',
  },
  gate_setting: {
    means: 'The agent could not change the list of standbys that consumers wait for.',
    byItself: 'The list stays as it is. A standby that dies keeps its place, and then consumers stand still.',
    toDo: "Give the agent's role the privilege in the message, or take away the option with which the server is started.",
  },
  gate_not_enforced: {
    means:
      'The configuration asks consumers to wait for standbys, and nothing on this server makes them wait. A consumer can get ahead of the next primary.',
    toDo: 'Use PostgreSQL 17 with slots that have `failover`, or load `pg_failover_slots`. If you do not need this, take `failover_slots.standby_slot_names` away.',
    over: '`slotkeeper slots` says that the gate is enforced.',
  },
  gate_incomplete: {
    means:
      'Consumers wait for fewer standbys than the configuration asks for. The others are down or too far behind. A consumer can get ahead of the next primary.',
    byItself: 'A standby is waited for again when it has caught up.',
    toDo: 'Start the standbys that are named. Each needs a physical slot on the primary (`primary_slot_name`).',
    over: '`slotkeeper slots` names them among those that consumers wait for.',
  },
  gate_waits: {
    means: 'Consumers get nothing new: they wait for a standby that is down or behind.',
    toDo: 'Start the standby, or run the command in the message, which lets consumers go on without it.',
    over: 'The lag of the slots in `slotkeeper slots` goes down.',
  },
  gate_name_unknown: {
    means: '`failover_slots.standby_slot_names` has a name that is neither a living member nor a physical slot.',
    toDo: 'Correct it with `slotkeeper edit-config`, or start the member.',
  },
  patroni_drops_slots: {
    means: 'Patroni drops the logical slots that slotkeeper makes on standbys. They are never `ready` for long.',
    toDo: "Tell Patroni to leave them alone: `slotkeeper edit-config --set 'ignore_slots=[{type: logical}]'`.",
    over: slotsSayReady,
  },
  patroni_copies_slots: {
    means: 'Patroni copies these slots itself, and restarts standbys for it.',
    toDo: 'Move them from `slots` to `failover_slots.slots` with `slotkeeper edit-config`.',
  },
  slots_ignored: {
    means:
      '`ignore_slots` covers all logical slots, as a Patroni needs it. No Patroni is here any more, so the next failover loses them.',
    toDo: '`slotkeeper edit-config --set ignore_slots=null`.',
    over: slotsSayReady,
  },
} satisfies Readonly<Record<string, Entry>>;
