import { backoffMs, type BackoffPolicy, fractionOf } from '../../base/backoff.ts';
import { type Action, type ActionKind, keyOf, laneOf } from '../../domain/action.ts';
import type { Reason } from '../../domain/reason.ts';
import { heldByFormat } from '../../turn/newer-formats.ts';
import { isUnconfirmed } from '../../turn/select.ts';
import type { Failure, View } from '../../turn/view.ts';
import { deniedFileOf } from '../view/evidence.ts';

const consulBackoff: BackoffPolicy = { firstMs: 500, factor: 2, maxMs: 10_000 };
const slotBackoff: BackoffPolicy = { firstMs: 500, factor: 2, maxMs: 30_000 };
const serverBackoff: BackoffPolicy = { firstMs: 5_000, factor: 3, maxMs: 600_000 };

/** For actions that run programs on this host: quick to retry after a cut connection, slow when they keep failing. */
const processBackoff: BackoffPolicy = { firstMs: 1_000, factor: 2, maxMs: 60_000 };
const promptBackoff: BackoffPolicy = { firstMs: 100, factor: 2, maxMs: 1_000 };

const backoffOf: Readonly<Record<ActionKind, BackoffPolicy>> = {
  end_former_session: consulBackoff,
  publish_member: consulBackoff,
  report_namesake: consulBackoff,
  acquire_leader: consulBackoff,
  release_leader: consulBackoff,
  publish_status: consulBackoff,
  publish_initialize: consulBackoff,
  publish_history: consulBackoff,
  publish_slot_history: consulBackoff,
  register_service: consulBackoff,
  report_check: consulBackoff,
  take_turn: consulBackoff,
  give_turn: consulBackoff,
  // A restart of the standby closes all its client connections, so a failed copy is not retried soon.
  copy_slots: serverBackoff,
  start_after_copy: { firstMs: 1_000, factor: 2, maxMs: 60_000 },
  set_feedback: slotBackoff,
  hurry_feedback: slotBackoff,
  reconnect: slotBackoff,
  alter_settings: slotBackoff,
  reserve_wal: slotBackoff,
  check_window: slotBackoff,
  set_upstream_database: slotBackoff,
  sync_slots: slotBackoff,
  log_standby_snapshot: slotBackoff,
  create_logical_slot: slotBackoff,
  create_template: slotBackoff,
  copy_from_template: slotBackoff,
  set_failover: slotBackoff,
  move_idle_slot: slotBackoff,
  create_physical_slot: slotBackoff,
  advance_logical_slot: slotBackoff,
  advance_physical_slot: slotBackoff,
  probe_slot: slotBackoff,
  check_drained: slotBackoff,
  drop_slot: slotBackoff,
  end_reader: slotBackoff,
  save_ledger: slotBackoff,
  save_config: slotBackoff,
  claim_initialize: consulBackoff,
  finish_initialize: consulBackoff,
  give_up_initialize: consulBackoff,
  publish_config: consulBackoff,
  publish_terms: consulBackoff,
  publish_sync: consulBackoff,
  publish_failsafe: consulBackoff,
  publish_lease: promptBackoff,
  evict_leader: promptBackoff,
  write_back: promptBackoff,
  ask_failsafe: promptBackoff,
  clear_failover: consulBackoff,
  bootstrap: processBackoff,
  clone: processBackoff,
  restore_data: processBackoff,
  bring_slots: processBackoff,
  end_copy: promptBackoff,
  remove_data: processBackoff,
  archive_wal: { firstMs: 1_000, factor: 2, maxMs: 10_000 },
  start_server: processBackoff,
  // Actions that decide which server may accept writes are retried at once, because a deadline limits them.
  stop_server: promptBackoff,
  promote: promptBackoff,
  pass_positions: promptBackoff,
  take_over_leader: consulBackoff,
  checkpoint: promptBackoff,
  record_term: promptBackoff,
  record_scope: processBackoff,
  follow: slotBackoff,
  read_line: processBackoff,
  // `promote-cluster` waits to hear of a demotion.
  read_remote_slots: { firstMs: 500, factor: 2, maxMs: 5_000 },
  compare_wal: processBackoff,
  rewind: processBackoff,
  configure_server: slotBackoff,
  // Each request is attempted once, so a back-off would only delay the operator's next one.
  restart_server: promptBackoff,
};

/** `pass`, or why the action can't start now. `silent`: nothing is wrong, it only has to wait for its lane. */
export type StartAnswer =
  { readonly kind: 'pass' } | { readonly kind: 'silent' } | { readonly kind: 'wait'; readonly why: Reason };

/**
 * Whether the action may start in this turn. Its lane must be free, the lane's last effect must have been observed, and after
 * failures the back-off must be over.
 */
export function mayStart(view: View, action: Action): StartAnswer {
  const newer = heldByFormat(view, action.kind);
  if (newer !== null) return { kind: 'wait', why: newer };
  const denied = deniedFileOf(view, action);
  if (denied !== null) return { kind: 'wait', why: denied };
  const lane = laneOf(action);
  if (view.running.has(lane) || isUnconfirmed(view, lane)) return { kind: 'silent' };
  const failure = view.failures.size === 0 ? undefined : view.failures.get(keyOf(action));
  if (failure === undefined) return { kind: 'pass' };
  // An operator's `reinit` may be the remedy for the failure.
  const askedAtMs = action.kind === 'clone' ? view.memory.requests.reinitialize?.sinceMs : undefined;
  if (askedAtMs !== undefined && failure.lastAtMs < askedAtMs) return { kind: 'pass' };
  const fraction = fractionOf(`${view.self.name} ${keyOf(action)} ${failure.count}`);
  const nextMs = failure.lastAtMs + backoffMs(backoffOf[action.kind], failure.count, fraction);
  if (view.nowMs >= nextMs) return { kind: 'pass' };
  const seconds = Math.ceil((nextMs - view.nowMs) / 1_000);
  return { kind: 'wait', why: { code: 'failed', count: failure.count, seconds, message: failure.message } };
}

/** A retry can be late by this much, for example while its lane is busy. */
const retryLateMs = 10_000;

/**
 * The failures of actions that are still being attempted. An action that was not retried after its back-off is no longer wanted,
 * so its failure is no longer a problem.
 */
export function ongoingFailures({ failures, running, nowMs }: View): ReadonlyMap<string, Failure> {
  if (failures.size === 0) return failures;
  const atWork = new Set([...running.values()].map(({ action }) => keyOf(action)));
  return new Map(
    [...failures].filter(([key, { count, lastAtMs }]) => {
      const policy = backoffOf[key.split(':')[0] as ActionKind];
      return atWork.has(key) || nowMs - lastAtMs <= backoffMs(policy, count, 1) + retryLateMs;
    }),
  );
}
