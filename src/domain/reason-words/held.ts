import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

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
  no_config: () => 'no good cluster configuration has been read yet',
  no_ledger: () => 'the ledger has not been read yet',
  paused: () => 'the cluster is paused',

  not_primary: () => 'this server is not known to be the primary now',
  not_looked_at: () => 'the server has not been looked at yet',
  gap_not_recorded: () => 'a slot was made anew, and its gap is not in slot_history yet',
  primary_slots_unknown: () => "the primary's slots are not known: no leader, or it has not published them yet",
  led_last: () => 'this server led last, and nobody has since: its slots are those that consumers read from',
  handed_over: () => 'the server is handed over',
  settings_overruled: () => 'its settings were changed, and the server still says otherwise',

  loss_would_be_hidden: ({ why, from }: { readonly why: string; readonly from: Lsn }) =>
    `${why}; making it anew would hide that changes from ${formatLsn(from)} on are lost`,
  loss_not_recorded: () => 'that it was lost is not in slot_history yet',
  lost_for_consumer: ({ why, from }: { readonly why: string; readonly from: Lsn }) =>
    `${why}; changes from ${formatLsn(from)} on are lost to its consumer`,
  templates_first: ({ members }: { readonly members: readonly string[] }) =>
    `${members.join(', ')} first makes a template slot, from which the slot can be made there`,
  idle_slot_has_changes: ({ standbys, from }: { readonly standbys: readonly string[]; readonly from: Lsn }) =>
    `${standbys.join(', ')} cannot take it over before it moves, but changes from ${formatLsn(from)} on wait for its consumer`,
  in_use_before_mark: () => 'it is to be marked for synchronisation by PostgreSQL, but it is in use',
  no_privilege_for_snapshots: ({ members }: { readonly members: readonly string[] }) =>
    `${members.join(', ')} waits for them: no privilege to log them`,

  /** Why a slot will be dropped, and why not yet. */
  drop_waits: ({ cause, until }: { readonly cause: Cause; readonly until: DropObstacle }, say: Say) =>
    `${say(cause)}, ${dropObstacles[until]}`,
  drop_waits_for_disuse: ({ cause, seconds }: { readonly cause: Cause; readonly seconds: number }, say: Say) =>
    `${say(cause)}, and is dropped when nobody uses it for ${seconds} s`,
  undeclared: () => 'it was taken out of the configuration',
  removed_explicitly: () => 'it was removed from the configuration explicitly',
  grace_expired: () => 'it is no longer in the configuration, and its grace period has expired',
  drained: () => 'it is no longer in the configuration and has no undelivered changes',
  drop_not_recorded: () => 'the drop of a slot is not recorded in slot_history yet',
  drop_needs_key: ({ key }: { readonly key: string }) => `the key ${key} is missing or cannot be read completely`,
  needs_newer_agent: ({ message }: { readonly message: string }) => message,
  no_template_on_primary: () => 'a primary needs no template',
  template_unneeded: () => 'no slot needs this template any more',
  not_followed: () => 'nobody follows it',
  nobody_streams: () => 'nothing is to stream through it from here',
  xmin_left_behind: () => 'it holds the xmin of a member that streams from elsewhere now',
  made_by_postgres: () => 'PostgreSQL is to make it, and synchronises nothing before it is gone',
  recreated: ({ cause }: { readonly cause: Cause }, say: Say) => `it is made anew: ${say(cause)}`,
  lost: ({ why }: { readonly why: string }) => why,
  template_recreated: ({ cause }: { readonly cause: Cause }, say: Say) => `the template is made anew: ${say(cause)}`,
  stays_ahead: () => 'it stays ahead of its consumer',
  stops_synchronisation: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it stops PostgreSQL's slot synchronisation, but ${say(cause)}`,

  name_taken: () => 'another slot has its name here',
  physical_slot_here: () => 'a physical slot has its name here',
  is_physical: () => 'it is a physical slot',
  ignored: () => 'ignore_slots covers it',
  made_by_consumer: () => 'a consumer made it on this standby for itself',
  first_copy_of_table: () => "it belongs to a subscription's first copy",
  in_use: () => 'it is in use',
  in_use_before_replacement: ({ cause }: { readonly cause: Cause }, say: Say) =>
    `it is to be replaced, but it is in use: ${say(cause)}`,
  decoded_here: () => 'somebody decodes from it on this standby',
  replay_behind: () => 'this standby has not replayed that far yet',

  no_primary_slot_name: () => 'primary_slot_name is empty: without it catalog rows cannot be protected',
  feedback_not_on: () => 'hot_standby_feedback is not on yet',
  feedback_overruled: () => 'it was switched on, and the server still says off',
  setting_overruled: () => 'it was set, and the server still says that it is not',
  primary_without_slots: () => 'the primary has no logical slot yet, without which none can be made here',

  copied_lately: () => 'it was copied a short while ago',
  could_not_be_copied: ({ message }: { readonly message: string }) => `it could not be copied: ${message}`,
  restart_forbidden: () => 'failover_slots.restart does not allow the restart that a file copy needs',
  no_way_to_restart: () => 'the agent has neither postgresql.bin_dir nor commands to restart the server with',
  replay_paused: () => 'replay is paused on this standby',
  other_major: ({ here, primary }: { readonly here: string; readonly primary: string }) =>
    `this server is PostgreSQL ${here}, the primary ${primary}: slot files differ`,
  no_other_replica: ({ states }: { readonly states: ReadonlyMap<string, string> }) =>
    `no other replica is in service now: ${[...states].map(([name, state]) => `${name} is ${state}`).join(', ')}`,
  no_leader_url: () => "the leader's member key has no conn_url",
  upstream_first: ({ upstream }: { readonly upstream: string }) =>
    `${upstream}, which this standby streams from, gets it first`,
  start_not_replayed: ({
    replayed,
    isPaused,
    start,
  }: {
    readonly replayed: Lsn;
    readonly isPaused: boolean;
    readonly start: Lsn | null;
  }) =>
    `this standby has replayed to ${formatLsn(replayed)}${isPaused ? ', where replay is paused' : ''}, and the slot starts at ${start === null ? 'nowhere yet' : formatLsn(start)}`,
  too_much_wal: ({ start, held, allowed }: { readonly start: Lsn; readonly held: bigint; readonly allowed: bigint }) =>
    `it starts at ${formatLsn(start)} and would hold ${held} bytes of WAL, more than max_slot_wal_keep_size allows (${allowed})`,
  no_session_for_turn: () => 'there is no Consul session to take the turn to restart with',
  others_turn: ({ member }: { readonly member: string | null }) =>
    `it is the turn of ${member ?? 'somebody else'} to restart`,

  upstream_slot_missing: ({ slot }: { readonly slot: string }) => `the primary has no physical slot ${slot}`,
  upstream_slot_empty: ({ slot }: { readonly slot: string }) =>
    `the physical slot ${slot} on the primary reserves no WAL yet`,
  upstream_slot_in_use: ({ slot }: { readonly slot: string }) =>
    `somebody else streams through the physical slot ${slot} on the primary`,
  awaits_synchronisation: () => 'PostgreSQL is to synchronise it',
  synchronised_on_cascade: () => 'PostgreSQL made it, and synchronises nothing to a cascade',
  synchronisation_off: () => 'PostgreSQL made it, and nobody else can move or drop it: sync_replication_slots is off',
  not_marked: () => 'it is not marked for synchronisation on the primary any more: PostgreSQL drops it',
};

const dropObstacles = {
  no_config: 'but no good cluster configuration has been read yet',
  paused: 'but the cluster is paused',
  in_use: 'but it is in use',
  asked_for: 'but failover_slots.synchronize_slot_names asks for it',
} as const;
export type DropObstacle = keyof typeof dropObstacles;
