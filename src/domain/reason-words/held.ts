import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

/** Members with their states, such as `node2 is stopped, node3 is behind`. */
export function statesText(states: ReadonlyMap<string, string>): string {
  return [...states].map(([name, state]) => `${name} is ${state}`).join(', ');
}

/** Why a wanted action on slots waits: the reasons of holds. */
export const heldReasons = {
  /** A problem that is also reported by itself; `problem`: its code. */
  problem: ({ what }: { readonly problem: string; readonly what: string }) => what,
  failed: ({
    count,
    seconds,
    message,
  }: {
    readonly count: number;
    readonly seconds: number;
    readonly message: string;
  }) => `${count === 1 ? 'failed' : `failed ${count} times`}, next attempt in ${seconds} s: ${message}`,
  consul_silent: () => 'Consul does not answer',
  no_keys: () =>
    'Consul returned no keys of this cluster: the token may not read them, the scope or namespace is wrong, or no agent has started yet',
  no_config: () => 'no valid cluster configuration has been read yet',
  no_ledger: () => 'the agent has not read its record of the slots that it manages yet',
  paused: () => 'the cluster is paused',

  not_primary: () => 'this server is not known to be the primary now',
  not_looked_at: () => 'the server has not been polled yet',
  timeline_unknown: () => 'it may be a former primary: the agent can neither log in nor read its WAL',
  gap_not_recorded: () => 'a recreated slot or a promotion may have left a gap, which is not in slot_history yet',
  primary_slots_unknown: () => "the primary's slots are unknown: there is no leader, or it has not published them yet",
  led_last: () => 'this server was the last leader, so its slots are kept for their consumers',
  handed_over: () => 'the server is being handed over',
  settings_overruled: () => 'its settings were changed, but the change has not taken effect',

  loss_would_be_hidden: ({ why, from }: { readonly why: string; readonly from: Lsn }) =>
    `${why}; recreating it would hide the loss of changes from ${formatLsn(from)} on`,
  loss_not_recorded: () => 'its loss is not recorded in slot_history yet',
  lost_for_consumer: ({ why, from }: { readonly why: string; readonly from: Lsn }) =>
    `${why}; changes from ${formatLsn(from)} on are lost to its consumer`,
  templates_first: ({ members }: { readonly members: readonly string[] }) =>
    `waiting for ${members.join(', ')} to create the template slot from which it is copied there`,
  idle_slot_has_changes: ({ standbys, from }: { readonly standbys: readonly string[]; readonly from: Lsn }) =>
    `it must advance before it can be copied to ${standbys.join(', ')}, but its consumer has not read the changes from ${formatLsn(from)} on`,
  in_use_before_mark: () => 'it is in use, so it cannot be marked for native synchronization',
  no_privilege_for_snapshots: ({ members }: { readonly members: readonly string[] }) =>
    `new slots on ${members.join(', ')} wait for pg_log_standby_snapshot(), but the agent lacks the privilege`,

  /** Why a slot will be dropped, and why not yet. */
  drop_waits: ({ cause, until }: { readonly cause: Cause; readonly until: DropObstacle }, say: Say) =>
    `${say(cause)}, ${dropObstacles[until]}`,
  drop_waits_for_disuse: ({ cause, seconds }: { readonly cause: Cause; readonly seconds: number }, say: Say) =>
    `${say(cause)}; it is dropped once it has been unused for ${seconds} s`,
  undeclared: () => 'it was removed from the configuration',
  removed_explicitly: () => 'it was removed from the configuration explicitly',
  grace_expired: () => 'it is no longer in the configuration, and its grace period has expired',
  drained: () => 'it is no longer in the configuration and has no undelivered changes',
  drop_not_recorded: () => 'the drop of a slot is not recorded in slot_history yet',
  drop_needs_key: ({ key }: { readonly key: string }) => `the key ${key} is missing or cannot be read completely`,
  needs_newer_agent: ({ message }: { readonly message: string }) => message,
  no_template_on_primary: () => 'a primary needs no template',
  template_unneeded: () => 'no slot needs this template any more',
  not_followed: () => 'it is no longer protected',
  nobody_streams: () => 'no member needs it to stream from this server',
  xmin_left_behind: () => 'it holds the xmin of a member that now streams from another server',
  made_by_postgres: () => 'it must be dropped before PostgreSQL can synchronize slots and create its own',
  recreated: ({ cause }: { readonly cause: Cause }, say: Say) => `it is being recreated: ${say(cause)}`,
  lost: ({ why }: { readonly why: string }) => why,
  template_recreated: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `the template is being recreated: ${say(cause)}`,
  stays_ahead: () => 'it stays ahead of its consumer',
  stops_synchronisation: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it blocks PostgreSQL's slot synchronization, but ${say(cause)}`,

  name_taken: () => 'another slot here has the same name',
  physical_slot_here: () => 'a physical slot here has the same name',
  is_physical: () => 'it is a physical slot',
  ignored: () => 'it matches ignore_slots',
  made_by_consumer: () => 'a consumer created it directly on this standby',
  first_copy_of_table: () => "it belongs to a subscription's initial table copy",
  in_use: () => 'it is in use',
  in_use_before_replacement: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it is in use, but must be replaced: ${say(cause)}`,
  decoded_here: () => 'a consumer is reading it on this standby',
  replay_behind: () => 'this standby has not replayed that far yet',

  no_primary_slot_name: () => 'primary_slot_name is not set, so catalog rows cannot be protected',
  feedback_not_on: () => 'hot_standby_feedback is not on yet',
  feedback_overruled: () => 'it was enabled, but the server still reports it as off',
  setting_overruled: () => 'it was set, but the change has not taken effect',
  primary_without_slots: () => 'no logical slot can be created here until the primary has one',

  copied_lately: () => 'it was copied recently',
  could_not_be_copied: ({ message }: { readonly message: string }) => `it could not be copied: ${message}`,
  restart_forbidden: () => 'failover_slots.restart does not allow the restart that a file copy needs',
  replay_paused: () => 'replay is paused on this standby',
  other_major: ({ here, primary }: { readonly here: string; readonly primary: string }) =>
    `slot files differ between PostgreSQL ${here} (this server) and ${primary} (the primary)`,
  no_other_replica: ({ states }: { readonly states: ReadonlyMap<string, string> }) =>
    `no other replica is in service now: ${statesText(states)}`,
  no_leader_url: () => "the leader's member key has no conn_url",
  upstream_first: ({ upstream }: { readonly upstream: string }) =>
    `it must first be copied to ${upstream}, the upstream of this standby`,
  start_not_replayed: ({
    replayed,
    isPaused,
    start,
  }: {
    readonly replayed: Lsn;
    readonly isPaused: boolean;
    readonly start: Lsn | null;
  }) =>
    `this standby has replayed to ${formatLsn(replayed)}${isPaused ? ', where replay is paused' : ''}, and the slot starts at ${start === null ? 'an unknown position' : formatLsn(start)}`,
  too_much_wal: ({ start, held, allowed }: { readonly start: Lsn; readonly held: bigint; readonly allowed: bigint }) =>
    `it starts at ${formatLsn(start)} and would hold ${held} bytes of WAL, more than max_slot_wal_keep_size allows (${allowed})`,
  no_session_for_turn: () => 'a Consul session is needed to take the turn to restart',
  others_turn: ({ member }: { readonly member: string | null }) =>
    `it is the turn of ${member ?? 'another member'} to restart`,

  upstream_slot_missing: ({ slot }: { readonly slot: string }) => `the primary has no physical slot ${slot}`,
  upstream_slot_empty: ({ slot }: { readonly slot: string }) =>
    `the physical slot ${slot} on the primary reserves no WAL yet`,
  upstream_slot_in_use: ({ slot }: { readonly slot: string }) =>
    `another server streams through the physical slot ${slot} on the primary`,
  awaits_synchronisation: () => 'waiting for PostgreSQL to synchronize it',
  synchronised_on_cascade: () => 'PostgreSQL created it, but does not synchronize slots to a cascading standby',
  synchronisation_off: () =>
    "only PostgreSQL's synchronization can advance or drop it, and sync_replication_slots is off",
  not_marked: () => 'it is no longer marked for synchronization on the primary, so PostgreSQL drops it',
};

const dropObstacles = {
  no_config: 'but no valid cluster configuration has been read yet',
  paused: 'but the cluster is paused',
  in_use: 'but it is in use',
  asked_for: 'but failover_slots.synchronize_slot_names still selects it',
} as const;
export type DropObstacle = keyof typeof dropObstacles;
