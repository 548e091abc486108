import type { heldReasons } from '../reason-words/held.ts';
import { afterLoss } from './after-loss.ts';
import type { Entry } from './entry.ts';

const dropLater = 'The slot is to be dropped, and the message says what that waits for.';

/** Why an action on slots waits: the codes of holds in `slotkeeper plan` and the log. */
export const heldReasonEntries: Readonly<Record<Exclude<keyof typeof heldReasons, 'problem'>, Entry>> = {
  failed: {
    means: 'What the agent tried has failed, and is tried again after the time in the message.',
    toDo: 'If it goes on, mend what the message names.',
  },
  consul_silent: {
    means: 'Consul does not answer, so the agent does nothing that others have to know of.',
    toDo: 'See whether the Consul agent on this host runs, and whether its servers have a leader: `consul operator raft list-peers`.',
  },
  no_config: {
    means: 'The agent has not read a good cluster configuration yet, so it does not know which slots are wanted.',
    toDo: 'If `slotkeeper show-config` names a mistake, correct it with `slotkeeper edit-config`.',
  },
  no_ledger: { means: 'The agent has still to read which slots it made before.' },
  paused: { means: 'The cluster is paused.', toDo: '`slotkeeper resume` when your work is done.' },
  not_primary: { means: 'Only the primary does this, and this server is not known to be it.' },
  not_looked_at: { means: 'The agent has still to look at the server.' },
  gap_not_recorded: { means: 'The agent first writes down which changes are lost, then publishes the new slot.' },
  primary_slots_unknown: {
    means: 'Standbys do nothing with slots before the primary has published its own.',
    toDo: 'If it lasts, see with `slotkeeper list` whether there is a leader and its agent runs.',
  },
  led_last: {
    means: 'This server led last, and nobody leads now. Its slots are kept as they are for their consumers.',
    toDo: 'If nobody takes over, see `slotkeeper doctor`.',
  },
  handed_over: { means: 'The agent is handing the server over, and begins nothing new.' },
  settings_overruled: {
    means: 'The agent has changed a setting, and the server does not take it.',
    toDo: 'Start the server without the option that says otherwise.',
  },
  loss_would_be_hidden: {
    means: 'The slot is gone, and its consumer has lost changes. A new slot would hide that.',
    toDo: afterLoss,
  },
  loss_not_recorded: { means: 'The agent first writes down what is lost, then makes the slot anew.' },
  lost_for_consumer: {
    means: 'The slot is there, but gives its consumer nothing any more.',
    toDo: afterLoss,
  },
  templates_first: { means: 'Standbys first get ready to copy the slot, mostly for a few seconds. Then it is made.' },
  idle_slot_has_changes: {
    means: 'The slot would have to move before standbys can take it over, but changes wait in it for its consumer.',
    toDo: 'Start the consumer.',
  },
  in_use_before_mark: {
    means: "The slot is to be marked for PostgreSQL's own synchronisation, which needs a moment without its consumer.",
    toDo: 'If it lasts, restart the consumer.',
  },
  no_privilege_for_snapshots: {
    means:
      "New slots on standbys wait until the primary logs its transactions, which the agent's role may not ask for.",
    toDo: 'Run the `GRANT` that `slotkeeper doctor` names.',
  },
  drop_waits: { means: dropLater },
  drop_waits_for_disuse: { means: dropLater, toDo: 'If somebody still uses the slot, stop that consumer.' },
  undeclared: { means: 'Somebody has taken the slot out of the configuration, so slotkeeper drops it.' },
  removed_explicitly: { means: 'An operator has set the slot to null, so it is dropped without a grace period.' },
  grace_expired: { means: 'The slot was not declared again within `failover_slots.removal_grace`, so it is dropped.' },
  drained: { means: 'The slot is no longer declared and its consumer has confirmed every change, so it is dropped.' },
  drop_not_recorded: { means: 'The agent records a drop on the primary before it takes the next step.' },
  drop_needs_key: {
    means: 'Without this key the agent cannot know which slots are still needed, so it drops none.',
    toDo: 'Correct the key `config` with `slotkeeper edit-config`. The leader rewrites the key `status` by itself.',
  },
  needs_newer_agent: {
    means: 'The step needs a key or a file that a newer slotkeeper wrote in a format unknown to this one.',
    toDo: 'Upgrade slotkeeper on this member.',
  },
  no_template_on_primary: { means: 'This server has become the primary, and drops its template slot.' },
  template_unneeded: { means: 'No slot is copied from this template any more, so it is dropped.' },
  not_followed: {
    means: 'The primary does not have the slot any more, or does not want it kept, so the copy is dropped.',
  },
  nobody_streams: { means: 'No member streams through this physical slot from here, so it is dropped.' },
  xmin_left_behind: {
    means: 'The slot keeps dead rows for a standby that no longer streams from here, so it is dropped.',
  },
  made_by_postgres: { means: "The agent drops its copy, so that PostgreSQL's own synchronisation can make the slot." },
  recreated: { means: 'The slot is dropped and made anew, for the reason in the message.' },
  lost: { means: 'The slot gives its consumer nothing any more.', toDo: afterLoss },
  template_recreated: { means: 'The template slot is dropped and made anew.' },
  stays_ahead: { means: 'The copy is further on than its consumer and stays so. It is made anew.' },
  stops_synchronisation: {
    means:
      "The slot stops PostgreSQL's own synchronisation for all slots, and may not be dropped for the reason in the message.",
    toDo: 'If nobody needs the slot, drop it on this standby.',
  },
  name_taken: { means: 'Another slot has the name that is needed.', toDo: 'Drop that slot, if nobody needs it.' },
  physical_slot_here: {
    means: 'A physical slot has the name of a logical one.',
    toDo: 'Drop it, if nobody streams through it.',
  },
  is_physical: {
    means: 'It is a physical slot. The agent does not touch it.',
    toDo: 'Drop it, if nobody streams through it.',
  },
  ignored: { means: '`ignore_slots` covers the slot, so the agent does not touch it.' },
  made_by_consumer: { means: 'A consumer made the slot on this standby for itself. The agent does not touch it.' },
  first_copy_of_table: { means: 'The slot belongs to a subscription that copies a table. It goes when that is done.' },
  in_use: { means: 'Somebody uses the slot.', toDo: 'If it lasts, stop that consumer.' },
  in_use_before_replacement: {
    means: 'The slot is to be replaced, and somebody uses it on this standby.',
    toDo: 'Stop that consumer, and have it read from the primary.',
  },
  decoded_here: {
    means: 'Somebody reads changes from the slot on this standby.',
    toDo: 'Have it read from the primary.',
  },
  replay_behind: { means: 'The standby has still to replay up to where the slot is to be.' },
  no_primary_slot_name: {
    means: 'The standby streams without a physical slot, so feedback would protect nothing.',
    toDo: 'Set `primary_slot_name`. `slotkeeper doctor` has the commands.',
  },
  feedback_not_on: { means: 'Slots are made here as soon as `hot_standby_feedback` is on.' },
  feedback_overruled: {
    means: 'The agent has switched `hot_standby_feedback` on, and the server says that it is off.',
    toDo: 'Start the server without the option that switches it off.',
  },
  setting_overruled: {
    means: 'The agent has made a setting, and the server does not take it.',
    toDo: 'Start the server without the option that says otherwise.',
  },
  primary_without_slots: { means: 'On PostgreSQL 19 a standby can have a logical slot only when the primary has one.' },
  copied_lately: { means: 'So that the standby does not restart again and again, the next copy waits.' },
  could_not_be_copied: {
    means: 'The slot could not be copied. It is tried again.',
    toDo: 'Mend what the message names.',
  },
  restart_forbidden: {
    means: 'The slot gets here only by a restart, which the configuration forbids.',
    toDo: '`slotkeeper edit-config --set failover_slots.restart=allow`.',
  },
  no_way_to_restart: {
    means: 'The agent does not know how to restart this server, which a file copy needs.',
    toDo: "Set `postgresql.bin_dir` in the agent's file.",
  },
  replay_paused: { means: 'Replay is paused on this standby.', toDo: '`SELECT pg_wal_replay_resume()`.' },
  other_major: {
    means: 'Slot files can be copied only between servers of one major version.',
    toDo: 'Upgrade the standby, or the primary.',
  },
  no_other_replica: {
    means: 'This is the only standby in service. It does not restart before another one can be read from.',
    toDo: 'Start the others.',
  },
  no_leader_url: {
    means: 'The leader has not said where it is reached.',
    toDo: "If it lasts, set `postgresql.connect_address` in its agent's file.",
  },
  upstream_first: { means: 'The standby that this one streams from gets the slot first.' },
  start_not_replayed: { means: 'The slot is made when this standby has replayed to where it begins.' },
  too_much_wal: {
    means: 'The slot would hold more WAL here than `max_slot_wal_keep_size` allows, and be lost at once.',
    toDo: 'Raise `max_slot_wal_keep_size` on this standby, or start the consumer.',
  },
  no_session_for_turn: {
    means: 'The agent has no session in Consul, without which it can not take its turn to restart.',
  },
  others_turn: { means: 'Standbys restart one after the other. Another one has its turn.' },
  upstream_slot_missing: {
    means: 'The physical slot that this standby needs is not on the primary.',
    toDo: "If it lasts, declare it: `slotkeeper edit-config --set 'slots.<name>={type: physical}'`.",
  },
  upstream_slot_empty: { means: 'The physical slot on the primary has still to be used for the first time.' },
  upstream_slot_in_use: {
    means: 'Another server streams through the physical slot of this member.',
    toDo: 'Give that server a slot of its own.',
  },
  awaits_synchronisation: { means: 'PostgreSQL brings the slot here itself.' },
  synchronised_on_cascade: {
    means: 'PostgreSQL brought the slot here, and moves nothing on a standby that streams from another one.',
    toDo: 'Let the standby stream from the primary, or rebuild it.',
  },
  synchronisation_off: {
    means: 'PostgreSQL brought the slot here, and only its synchronisation can move or drop it, which is off.',
    toDo: '`ALTER SYSTEM SET sync_replication_slots = on`, then `SELECT pg_reload_conf()`.',
  },
  not_marked: { means: 'The slot is not for synchronisation any more. PostgreSQL drops it here.' },
};
