import type { ProblemCode } from './problem.ts';
import { codeOf, type ReasonCode } from './reason.ts';
import type { Verdict } from './slot.ts';

/**
 * What a finding proves, which decides when it raises an alert (`agent/plan/alarm.ts`).
 *
 * - `loss`: a consumer lacks changes.
 * - `harm`: something is broken, or the primary may be dead.
 * - `transient`: routine work passes through this state, or a short delay costs nothing.
 * - `unchecked`: a check could not be made, which proves no damage.
 */
export type AlertKind = 'loss' | 'harm' | 'transient' | 'unchecked';

export function isUrgent(kind: AlertKind): boolean {
  return kind === 'loss' || kind === 'harm';
}

/** A new problem does not compile without a row here. */
const problemKinds: Readonly<Record<ProblemCode, AlertKind>> = {
  consumers_ahead: 'loss',

  no_leader: 'harm',
  two_primaries: 'harm',
  older_timeline: 'harm',
  diverged: 'harm',
  leader_host_failed: 'harm',
  failsafe_active: 'harm',
  failsafe_refused: 'harm',
  slot_predates_publication: 'harm',
  wal_retention: 'harm',
  output_plugin_refused: 'harm',
  output_plugin_missing: 'harm',
  down_after_copy: 'harm',
  server_broken: 'harm',
  system_identifier: 'harm',
  server_start_failed: 'harm',
  promotion_failed: 'harm',
  certificate_expired: 'harm',
  config_invalid: 'harm',

  remote_slots: 'unchecked',
  format_too_new: 'unchecked',
  key_unreadable: 'unchecked',
  login_refused: 'unchecked',
  privilege_monitor: 'unchecked',
  check_fails: 'unchecked',
  statement_refused: 'unchecked',
  server_not_visible: 'unchecked',
  data_directory_unreadable: 'unchecked',
  notes_unreadable: 'unchecked',
  ledger_unreadable: 'unchecked',
  timeline_history_unreadable: 'unchecked',
  config_unknown: 'unchecked',

  lifeline_unavailable: 'transient',
  watchdog_unusable: 'transient',
  unproven_data: 'transient',
  led_elsewhere: 'transient',
  not_taken_over: 'transient',
  remote_primary: 'transient',
  no_stream: 'transient',
  foreign_standby: 'transient',
  member_name_taken: 'transient',
  mixed_managers: 'transient',
  unguarded: 'transient',
  failsafe_unlisted: 'transient',
  session_renewal: 'transient',
  session_ttl: 'transient',
  session_node: 'transient',
  too_many_slots: 'transient',
  slot_unprotected: 'transient',
  slot_retiring: 'transient',
  slot_conflict: 'transient',
  slot_creation_failed: 'transient',
  slot_database_missing: 'transient',
  slot_publication_missing: 'transient',
  slot_waits_for_transaction: 'transient',
  max_replication_slots: 'transient',
  wal_skip_limited: 'transient',
  slot_retains_wal: 'transient',
  restart_impossible: 'transient',
  restart_never: 'transient',
  restart_stops_commits: 'transient',
  consumer_on_standby: 'transient',
  standby_slot_unused: 'transient',
  slot_left_behind: 'transient',
  idle_slot_wal: 'transient',
  short_idle_timeout: 'transient',
  idle_slot_xmin: 'transient',
  primary_slot_name: 'transient',
  hot_standby_feedback: 'transient',
  native_setting: 'transient',
  native_orphan: 'transient',
  native_orphan_in_use: 'transient',
  native_stuck: 'transient',
  gate_setting: 'transient',
  gate_not_enforced: 'transient',
  gate_incomplete: 'transient',
  gate_waits: 'transient',
  gate_name_unknown: 'transient',
  patroni_drops_slots: 'transient',
  patroni_copies_slots: 'transient',
  slots_ignored: 'transient',
  server_too_old: 'transient',
  wal_level: 'transient',
  privilege_replication: 'transient',
  privilege_read_file: 'transient',
  privilege_log_snapshot: 'transient',
  privilege_switch_wal: 'transient',
  fsync: 'transient',
  full_page_writes: 'transient',
  synchronous_commit: 'transient',
  synchronous_standby_names: 'transient',
  no_synchronous_standby: 'transient',
  not_promotable: 'transient',
  replay_stalled: 'transient',
  consumer_not_admitted: 'transient',
  standby_silent: 'transient',
  quorum_unsupported: 'transient',
  not_rewindable: 'transient',
  pending_restart: 'transient',
  settings_reverted: 'transient',
  recovery_paused: 'transient',
  server_start: 'transient',
  start_stalled: 'transient',
  server_stop_failed: 'transient',
  bootstrap_failed: 'transient',
  clone_failed: 'transient',
  restore_failed: 'transient',
  rewind_failed: 'transient',
  data_removal_failed: 'transient',
  wal_not_archived: 'transient',
  configuration_failed: 'transient',
  data_directory_foreign: 'transient',
  rest_failing: 'transient',
  config_deleted: 'transient',
  slot_key_invalid: 'transient',
  slot_keys_unsupported: 'transient',
  agent_file: 'transient',
  agent_file_kept: 'transient',
  config_file: 'transient',
  config_json: 'transient',
  config_missing: 'transient',
  config_unknown_key: 'transient',
  config_unused: 'transient',
  config_unsupported: 'transient',
  config_type: 'transient',
  config_value: 'transient',
  config_adjusted: 'transient',
  config_more: 'transient',
  config_yaml: 'transient',
  credential_unusable: 'transient',
  certificate_expiring: 'transient',
};

/** The code may come from the agent of a later release. */
export function kindOfProblem(code: string): AlertKind {
  return Object.hasOwn(problemKinds, code) ? problemKinds[code as ProblemCode] : 'transient';
}

/** The reasons that show a copy to be unusable. With the others it is not ready yet, or not verified. */
const damage: ReadonlySet<string | null> = new Set<ReasonCode>([
  'decoding_fails',
  'drill_failed',
  'file_unreadable',
  'former_primary',
  'past_wal_limit',
  'plugin_not_installed',
  'plugin_not_listed',
]);

export function kindOfVerdict(verdict: Exclude<Verdict, { kind: 'ready' }>): AlertKind {
  return verdict.kind === 'lost' || damage.has(codeOf(verdict.reason)) ? 'harm' : 'transient';
}
