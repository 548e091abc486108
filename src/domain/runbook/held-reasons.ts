import { hint } from '../hints/hint.ts';
import { example } from '../hints/steps.ts';
import type { heldReasons } from '../reason-words/held.ts';
import { afterLoss } from './after-loss.ts';
import type { Entry } from './entry.ts';

const dropLater = 'The slot will be dropped. The message says what the drop waits for.';

/** Why an action on slots waits: the codes of holds in `slotkeeper plan` and the log. */
export const heldReasonEntries: Readonly<Record<Exclude<keyof typeof heldReasons, 'problem'>, Entry>> = {
  failed: {
    means: 'An action failed. It is retried after the delay in the message.',
    toDo: 'If it keeps failing, fix the cause that the message names.',
  },
  consul_silent: {
    means: 'Consul is unreachable, so the agent postpones every action that other members must know about.',
    toDo: 'Check that the Consul agent on this host is running, and that the Consul servers have a leader: `consul operator raft list-peers`.',
  },
  no_keys: {
    means:
      'Consul returned no keys of this cluster, so its health is unknown. Consul answers a token without read permission as if there were no keys.',
    toDo: 'Check the scope and the namespace. Use a token with the rules that `slotkeeper policy reader` prints, or for an agent `slotkeeper policy agent`.',
  },
  no_config: {
    means: 'The agent has not read a valid cluster configuration yet, so it does not know which slots to keep.',
    toDo: 'If `slotkeeper show-config` reports an error, correct it with `slotkeeper edit-config`.',
  },
  no_ledger: { means: 'The agent has not yet read its ledger, the record of the slots that it created.' },
  paused: { means: 'The cluster is paused.', toDo: hint`${example.resume()} when the maintenance is finished.` },
  not_primary: { means: 'This action runs only on the primary, and this server is not known to be the primary.' },
  timeline_unknown: {
    means:
      "The primary's last checkpoint is on an older timeline than `status`. Without a login or its WAL, the agent cannot tell a promotion from a former primary, so it does not take the leader key.",
    toDo: "Restore the agent's login: see `login_refused`.",
  },
  not_looked_at: { means: 'The agent has not polled the server yet.' },
  gap_not_recorded: {
    means:
      'The agent records which changes are lost before it publishes a recreated slot, or its slots after a promotion.',
  },
  primary_slots_unknown: {
    means: 'Standbys change no slots until the primary has published its own.',
    toDo: 'If this persists, check that there is a primary, and start its agent.',
  },
  led_last: {
    means:
      'This server was the last leader, and there is no leader now. Its slots are kept unchanged for their consumers.',
    toDo: 'If no member takes over, see `slotkeeper explain no_leader`.',
  },
  handed_over: { means: 'The agent is handing the server over, and starts no new actions.' },
  settings_overruled: {
    means: 'The agent changed a setting, but the change did not take effect.',
    toDo: 'Restart the server without the command-line option that overrides it.',
  },
  loss_would_be_hidden: {
    means:
      'The slot is missing, and its consumer has lost changes. Recreating the slot automatically would hide the loss.',
    toDo: afterLoss(),
  },
  loss_not_recorded: { means: 'The agent records the loss before it recreates the slot.' },
  lost_for_consumer: {
    means: 'The slot exists, but can no longer deliver changes to its consumer.',
    toDo: afterLoss(),
  },
  templates_first: { means: 'The slot is created once the standbys are prepared to copy it, usually within seconds.' },
  idle_slot_has_changes: {
    means: 'The slot must advance before standbys can copy it, but it has changes that its consumer has not read.',
    toDo: 'Start the consumer.',
  },
  in_use_before_mark: {
    means:
      "The slot must be marked for PostgreSQL's native synchronization, which is impossible while its consumer is connected.",
    toDo: 'If this persists, restart the consumer.',
  },
  no_privilege_for_snapshots: {
    means:
      "New slots on standbys wait for the primary to log its running transactions. The agent's role lacks the privilege to request that.",
    toDo: hint`${example.grantLogSnapshot()}.`,
  },
  drop_waits: { means: dropLater },
  drop_waits_for_disuse: { means: dropLater, toDo: 'If the slot is still in use, stop its consumer.' },
  undeclared: { means: 'The slot was removed from the configuration, so slotkeeper drops it.' },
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
  no_template_on_primary: { means: 'This server has become the primary, so its template slot is dropped.' },
  template_unneeded: { means: 'No slot is copied from this template any more, so it is dropped.' },
  not_followed: {
    means: 'The slot no longer exists on the primary or is no longer protected, so the copy is dropped.',
  },
  nobody_streams: { means: 'No member streams through this physical slot from here, so it is dropped.' },
  xmin_left_behind: {
    means: 'The slot retains dead rows for a standby that no longer streams from here, so it is dropped.',
  },
  made_by_postgres: {
    means: "The agent drops its copy, so that PostgreSQL's native synchronization can create the slot.",
  },
  recreated: { means: 'The slot is dropped and recreated, for the reason in the message.' },
  lost: { means: 'The slot can no longer deliver changes to its consumer.', toDo: afterLoss() },
  template_recreated: { means: 'The template slot is dropped and recreated.' },
  stays_ahead: { means: 'The copy remains ahead of its consumer, so it is recreated.' },
  stops_synchronisation: {
    means:
      "The slot blocks PostgreSQL's native synchronization of all slots. The message says why the agent cannot drop it.",
    toDo: hint`If the slot is not needed, ${example.dropOnStandby()}.`,
  },
  name_taken: { means: 'Another slot already has the required name.', toDo: 'Drop that slot if it is not needed.' },
  physical_slot_here: {
    means: 'A physical slot has the same name as a logical slot.',
    toDo: 'Drop the physical slot if no server streams through it.',
  },
  is_physical: {
    means: 'This is a physical slot. The agent does not change it.',
    toDo: 'Drop it if no server streams through it.',
  },
  ignored: { means: 'The slot matches `ignore_slots`, so the agent does not change it.' },
  made_by_consumer: { means: 'A consumer created the slot directly on this standby. The agent does not change it.' },
  first_copy_of_table: {
    means: "The slot belongs to a subscription's initial table synchronization. It is dropped when that finishes.",
  },
  in_use: { means: 'The slot is in use.', toDo: 'If this persists, stop its consumer.' },
  in_use_before_replacement: {
    means: 'The slot must be replaced, but it is in use on this standby.',
    toDo: 'Stop that consumer, and connect it to the primary.',
  },
  decoded_here: {
    means: 'A consumer is reading from the slot on this standby.',
    toDo: 'Connect that consumer to the primary.',
  },
  replay_behind: { means: "The standby has not yet replayed WAL up to the slot's target position." },
  no_primary_slot_name: {
    means:
      'The standby streams without a physical slot, so `hot_standby_feedback` cannot protect catalog rows reliably.',
    toDo: 'See `slotkeeper explain primary_slot_name`.',
  },
  feedback_not_on: { means: 'Slots are created on this standby as soon as `hot_standby_feedback` is on.' },
  feedback_overruled: {
    means: 'The agent enabled `hot_standby_feedback`, but the server still reports it as off.',
    toDo: 'Restart the server without the command-line option that disables it.',
  },
  setting_overruled: {
    means: 'The agent changed a setting, but the change did not take effect.',
    toDo: 'Restart the server without the command-line option that overrides it.',
  },
  primary_without_slots: { means: 'On PostgreSQL 19 a standby can have a logical slot only when the primary has one.' },
  copied_lately: {
    means: 'The slot was copied recently. The next copy is delayed to avoid repeated restarts of the standby.',
  },
  could_not_be_copied: {
    means: 'The slot could not be copied. The agent retries.',
    toDo: 'Fix the cause that the message names.',
  },
  restart_forbidden: {
    means: 'Copying the slot requires a restart of this standby, which the configuration forbids.',
    toDo: hint`${example.allowRestart()}.`,
  },
  replay_paused: { means: 'WAL replay is paused on this standby.', toDo: hint`${example.resumeReplay()}.` },
  other_major: {
    means: 'Slot files can be copied only between servers of the same major version.',
    toDo: 'Upgrade the standby, or the primary.',
  },
  no_other_replica: {
    means:
      'This is the only standby in service. Its restart waits up to a minute for another one, and without a limit for one that could confirm commits in its place.',
    toDo: 'Start the other standbys, and forget the members that are gone for good.',
    details: [
      'With `failover_slots.restart: allow` the wait always ends after a minute. Commits then stop during the restart.',
    ],
  },
  no_leader_url: {
    means: 'The leader has not published its address.',
    toDo: "If this persists, set `postgresql.connect_address` in its agent's file.",
  },
  upstream_first: { means: 'The slot must first be copied to the upstream standby that this one streams from.' },
  start_not_replayed: {
    means: "The slot is created once this standby has replayed WAL up to the slot's start position.",
  },
  too_much_wal: {
    means: 'The slot would retain more WAL here than `max_slot_wal_keep_size` allows, and be invalidated immediately.',
    byItself: 'An existing copy that retains more than the limit, and more than the original, is advanced again.',
    toDo: 'Raise `max_slot_wal_keep_size` on this standby, or start the consumer.',
  },
  no_session_for_turn: {
    means: 'The agent needs a Consul session to take its turn to restart, and has none.',
  },
  others_turn: { means: "Standbys restart one at a time, and it is another standby's turn." },
  upstream_slot_missing: {
    means: 'The physical slot that this standby needs does not exist on the primary.',
    toDo: hint`If this persists, ${example.declarePhysicalSlots()}.`,
  },
  upstream_slot_empty: { means: 'The physical slot on the primary has not been used yet.' },
  upstream_slot_in_use: {
    means: "Another server streams through this member's physical slot.",
    toDo: 'Give that server its own slot.',
  },
  awaits_synchronisation: { means: "PostgreSQL's native synchronization creates the slot on this standby." },
  synchronised_on_cascade: {
    means: 'PostgreSQL synchronized the slot to this standby, but does not advance slots on a cascading standby.',
    toDo: 'Make the standby stream from the primary, or rebuild it.',
  },
  synchronisation_off: {
    means:
      'PostgreSQL synchronized the slot to this standby. Only its synchronization can advance or drop the slot, and that is disabled.',
    toDo: 'Set `sync_replication_slots = on`, and reload the server. Where Patroni or slotkeeper manages it, use `postgresql.parameters` in the cluster configuration.',
  },
  not_marked: { means: 'The slot is no longer marked for synchronization. PostgreSQL drops it on this standby.' },
};
