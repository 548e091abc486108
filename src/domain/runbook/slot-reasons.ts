import type { slotReasons } from '../reason-words/slots.ts';
import type { standbyReasons } from '../reason-words/standbys.ts';
import { afterLoss } from './after-loss.ts';
import type { Entry } from './entry.ts';

const startConsumer =
  "Start the consumer. If it is connected but has nothing to read, write a heartbeat into its database: `SELECT pg_logical_emit_message(true, 'heartbeat', '')`.";

/** Why a slot is not `ready`: the codes in `slotkeeper slots`, REST and Consul's check. */
export const slotReasonEntries: Readonly<Record<Exclude<keyof typeof slotReasons, 'told'>, Entry>> = {
  not_created: { means: 'The agent is about to make this declared slot. If it can not, a problem says why.' },
  not_created_by_leader: {
    means: 'This primary does not hold the leader key, so its agent makes no slots.',
    toDo: 'If it lasts, see with `slotkeeper list` who holds the key, and with `slotkeeper plan` why this member does not.',
  },
  being_created: {
    means: 'PostgreSQL makes the slot when the transactions that run now have ended.',
    toDo: 'If it lasts, `slotkeeper doctor` names the oldest transaction. End it.',
  },
  no_wal_reserved: {
    means: 'Nobody has streamed through this physical slot yet. It holds WAL from the first time on.',
  },
  temporary: { means: "The slot ends with its consumer's connection. Temporary slots are never kept on standbys." },
  no_position: { means: 'PostgreSQL is still making the slot.' },
  invalidated: {
    means:
      'PostgreSQL has given the slot up, for the reason in the message. On the primary its consumer has lost changes.',
    byItself: 'On a standby the slot is made anew.',
    toDo: `On the primary: ${afterLoss}`,
  },
  wal_removed: {
    means: 'The primary has removed WAL that the standby behind this physical slot still needs.',
    byItself:
      'The slot is replaced; that of an absent member when the member returns. A standby with a `restore_command` gets the WAL from the archive.',
    toDo: 'Otherwise take a fresh copy: `slotkeeper reinit <member>`. So that it does not happen again, raise `max_slot_wal_keep_size`.',
  },
  wal_missing: {
    means:
      'This standby does not have the WAL at which the slot begins. After a promotion its consumer would get nothing.',
    byItself: 'The slot is made anew.',
  },
  changes_lost: {
    means: 'The consumer of this slot can not get its changes from the position in the message on.',
    toDo: afterLoss,
    over: '`slotkeeper slots` does not call the slot lost any more.',
  },
  far_behind: {
    means:
      'The copy on this standby is far behind. After a failover the consumer gets much again that it has had, and loses nothing.',
    byItself: 'The copy follows as soon as the standby has replayed that far.',
  },
  unprotected: {
    means: 'A consumer has made this slot itself, and no standby has it. The next failover loses it.',
    toDo: 'Declare the slot with the command in the message. Up to PostgreSQL 15 each standby restarts once for it.',
  },
  not_on_primary: {
    means: 'The slot is on this standby and not on the primary.',
    byItself: 'The agent drops it if slotkeeper made it.',
  },
  consumers_own: {
    means: 'A consumer has made this slot on the standby for itself. A failover does not carry it over.',
    toDo: 'If nobody needs it any more, drop it: it holds WAL here.',
  },
  name_taken_by_consumer: {
    means:
      'A consumer has made a slot on this standby under the name of one on the primary. That one has no copy here.',
    toDo: 'Let one of the two consumers use another name, and drop the slot here.',
    inShort: 'drop the slot that a consumer made under its name there',
  },
  name_taken_by_physical: {
    means: 'A physical slot on this standby has the name of a logical one on the primary. That one has no copy here.',
    toDo: 'Drop the physical slot with the statement in the message, if no server streams through it.',
  },
  other_slot: {
    means:
      'The slot here has another database, plugin or `two_phase` than that on the primary. It does not serve the consumer.',
    byItself: 'The agent replaces it.',
  },
  replacement_waits: {
    means: 'The copy here is of no use, and is replaced when what the message names is over.',
    toDo: 'If it lasts, look up what the second half of the message says.',
  },
  primary_had_none: {
    means: 'The primary had no logical slot for a while, which ended those of standbys. It is made anew.',
  },
  ahead: {
    means:
      'The slot here is further on than its consumer. After a promotion the consumer would miss what lies between.',
    byItself: 'It is over when the consumer has passed that position.',
    toDo: startConsumer,
  },
  not_replayed: {
    means: 'This standby has not replayed as far as the slot is.',
    toDo: 'If it lasts, see whether replay is paused (`SELECT pg_wal_replay_resume()`) or a long query holds it up.',
  },
  other_timeline: {
    means: 'This standby has not followed the new primary yet.',
    toDo: "If it lasts, see PostgreSQL's log here, and `slotkeeper doctor`.",
  },
  older_than_source: {
    means: 'The copy here is of an earlier slot of the same name. Catalog rows that it needs may be gone.',
    byItself: 'It is over when its consumer has moved the slot far enough.',
    toDo: startConsumer,
  },
  not_here: {
    means: 'The slot is not on this standby yet. The rest of the message says what it waits for.',
    toDo: 'If it lasts, `slotkeeper plan` on that host says what the agent does about it.',
  },
  restart_not_allowed: {
    means: 'The slot gets here only by a restart of this standby, which the configuration forbids.',
    toDo: '`slotkeeper edit-config --set failover_slots.restart=allow`. Each standby restarts once, one at a time.',
  },
  copy_failed: {
    means: 'The slot could not be copied to this standby. The message says why.',
    byItself: 'The agent tries again, less and less often.',
    toDo: 'Mend what the message names.',
  },
  plugin_not_listed: {
    means: 'This server does not load the output plugin, so the consumer would get nothing here.',
    toDo: 'Add it to `output_plugin_libraries` on every member. `slotkeeper doctor` has the command.',
    inShort: 'add its output plugin to `output_plugin_libraries` there',
  },
  plugin_not_installed: {
    means: 'The output plugin is not installed on this host, so the consumer would get nothing here.',
    toDo: 'Install the package with the plugin, in the version of this PostgreSQL.',
    inShort: 'install its output plugin there',
  },
  template_missing: { means: 'The agent first makes the template slot, of which the slots here are copies.' },
  template_damaged: { means: 'The template slot, of which the slots here are copies, is made anew.' },
  template_being_created: {
    means: 'The template slot is made when the transactions that run on the primary have ended.',
    toDo: 'If it lasts, `slotkeeper doctor` names the oldest transaction. End it.',
  },
  older_than_template: {
    means: 'The slot was on the primary before slotkeeper could make copies of it here.',
    byItself: 'It is made as soon as its consumer has confirmed something newer.',
    toDo: startConsumer,
  },
  older_than_template_waits: {
    means: 'The slot was on the primary before slotkeeper could make copies of it here.',
    byItself: 'It is made as soon as its consumer has confirmed something newer.',
    toDo: `${startConsumer} Or allow one restart of the standby: \`slotkeeper edit-config --set failover_slots.restart=allow\`.`,
  },
};

/** What a standby lacks to serve logical slots. */
export const standbyReasonEntries: Readonly<Record<keyof typeof standbyReasons, Entry>> = {
  tagged: {
    means: 'This member has a tag by which it never takes over, or nothing streams from it. It keeps no logical slots.',
    toDo: "If it is to take over one day, take the tag out of the agent's file.",
    inShort: 'take the tag away',
  },
  standby_cluster: {
    means: 'This is a standby cluster. Its logical slots begin when it becomes a cluster of its own.',
  },
  upstream_tagged: {
    means: 'The server that this standby streams from is tagged `nostream`.',
    toDo: 'Take that tag away, or let the standby stream from another member.',
  },
  agent_started: { means: 'The agent has just started, and has still to learn whether the slot is good.' },
  snapshot_missing: {
    means: 'After a promotion decoding could begin too late, and the consumer would miss changes.',
    byItself: 'It is over when the slot has moved on, mostly within a minute.',
    toDo: `To speed it up, run \`CHECKPOINT\` on the primary. If it lasts: ${startConsumer}`,
  },
  mappings_unchecked: {
    means:
      'The agent reads the WAL that the slot retains, and rebuilds any file that is missing in `pg_logical/mappings`.',
    byItself: 'It ends when that WAL has been read. Each slot is checked once.',
  },
  mappings_missing: {
    means:
      'After `VACUUM FULL` or `CLUSTER` of a catalog, decoding needs these files. Without them it can fail or omit columns.',
    byItself: 'The agent retries.',
    toDo: "Run the agent as the server's user or as root. If WAL is missing or invalid, drop the slot on this standby so that it is copied again.",
  },
  no_catalog_xmin: { means: 'The slot here has just been made, and protects no catalog rows yet.' },
  protection_not_confirmed: {
    means:
      'This standby streams from another one. The primary has not confirmed yet that it keeps the catalog rows for both.',
    toDo: 'If it lasts, see that `hot_standby_feedback` is on and `primary_slot_name` is set on every standby in between.',
  },
  catalog_rows_older: {
    means: 'The slot needs catalog rows from before the time since which the primary keeps them. They may be gone.',
    byItself: 'It is over when its consumer has moved on.',
    toDo: startConsumer,
  },
  primary_status_unknown: {
    means: 'The primary has not published its slots.',
    toDo: 'If it lasts, see with `slotkeeper list` whether there is a leader and its agent runs.',
  },
  feedback_off: {
    means: '`hot_standby_feedback` is off here. Vacuum on the primary may remove catalog rows that the slot needs.',
    byItself: 'The agent switches it on. If it can not, a problem says so.',
  },
  no_physical_slot: {
    means:
      'The standby in the message streams without a physical slot. Vacuum on the primary may remove what the slot needs.',
    toDo: 'Declare a physical slot for it, and set `primary_slot_name` there. `slotkeeper doctor` has the commands.',
  },
  upstream_unknown: {
    means: 'Nobody knows from which member that standby streams.',
    toDo: 'Let `primary_conninfo` there name a member by the address that `slotkeeper list` shows.',
  },
  no_feedback_received: {
    means: 'The primary has not heard yet which catalog rows this standby needs. That takes ten seconds at most.',
    toDo: 'If it lasts, see that the standby streams through the slot in the message.',
  },
  link_invalidated: {
    means:
      'A physical slot between this standby and the primary is invalidated, so VACUUM may remove catalog rows that the copies need.',
    byItself:
      'Member slots and declared physical slots are replaced, unless the cluster is paused or `ignore_slots` covers them.',
    toDo: 'Recreate any other slot yourself, or declare it: `slotkeeper edit-config --set slots.<name>.type=physical`.',
  },
  link_protects_less: {
    means: 'A server on the way to the primary keeps fewer catalog rows than the slot needs.',
    byItself:
      'It is over when the consumer of the slot has moved on. Where a standby may be restarted for a slot, the agent does not wait longer than ten seconds for that: it switches `hot_standby_feedback` off and on again.',
    toDo: startConsumer,
  },
  circular_replication: {
    means: 'These standbys stream from each other, and none from the primary.',
    toDo: 'Correct `primary_conninfo` on one of them, or the tag `replicatefrom`.',
  },
  not_synchronised: {
    means: "PostgreSQL's own synchronisation has not brought the slot here yet.",
    toDo: "If it lasts for minutes, see PostgreSQL's log on this standby.",
  },
  synchronisation_stopped: {
    means:
      "PostgreSQL's own synchronisation does not work here: it lacks a setting, or a slot that it did not make stops it.",
    byItself: 'The agent mends both. If it can not, a problem says so.',
  },
  not_persistent: {
    means: 'PostgreSQL has brought the slot here, but not for good yet. After a promotion it would be gone.',
    byItself: 'It is over when the consumer has moved on.',
    toDo: startConsumer,
  },
  temporary_until_consumer: {
    means:
      'PostgreSQL has brought the slot here, but not for good: the consumer still needs something that this standby lacks.',
    byItself: 'It is over when the consumer has moved on.',
    toDo: startConsumer,
    inShort: 'let its consumer read a new change',
  },
  not_compared: { means: 'The agent compares the slot with that on the primary when both have been read again.' },
  published_behind: {
    means: 'The position of the consumer that was published last is a little old. The next one settles it.',
  },
  synchronised_ahead: {
    means:
      "The slot here is further on than its consumer, and stops PostgreSQL's own synchronisation until the consumer has passed it.",
    toDo: startConsumer,
  },
};
