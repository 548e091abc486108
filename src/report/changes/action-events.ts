import type { Plan } from '../../agent/plan/plan.ts';
import { isRepeatedMessage } from '../../base/repeated-message.ts';
import { timesIn } from '../../cluster/config.ts';
import { traitsOf } from '../../domain/action-table.ts';
import { type Action, type Attempt, type Done, isDone, type Outcome } from '../../domain/action.ts';
import { codeOf, sentenceOf } from '../../domain/reason.ts';
import { isTemplateName } from '../../domain/template.ts';
import type { View } from '../../turn/view.ts';
import type { AgentEvent, ServerWork } from '../event/event.ts';
import { isSaidAgain, settledMs } from '../event/loudness.ts';

/**
 * The events that follow from one outcome, and not from comparing two views: something was done, with this result.
 * Failures are not included: `failureEvents` reports them from the view, which knows their number and age.
 */
export function eventsOf(outcome: Outcome): readonly AgentEvent[] {
  if (outcome.kind === 'failed') {
    const { action, failure } = outcome;
    // With a SQLSTATE, the server canceled the statement. Without one, it did not answer.
    if (action.kind === 'advance_logical_slot' && failure.trouble === 'timeout' && failure.sqlstate !== null) {
      const { slot, target } = action;
      return [{ kind: 'slot_advance_slow', slot, target, tookMs: outcome.endedAtMs - outcome.startedAtMs }];
    }
    if (!failure.refused) return [];
    return [{ kind: 'action_refused', action: action.kind, slot: slotOf(action), why: failure.message }];
  }
  const { action } = outcome.done;
  const tookMs = outcome.endedAtMs - outcome.startedAtMs;
  return [
    { kind: 'action_done', action: action.kind, slot: slotOf(action), tookMs },
    ...effectsOf(outcome.done, tookMs),
    ...warningsOf(outcome.done),
  ];
}

function warningsOf(done: Done): readonly AgentEvent[] {
  if (!isDone('promote', done) && !isDone('pass_positions', done)) return [];
  return done.result.warnings.map((why) => ({ kind: 'wal_skip_degraded', why }));
}

/** What an action that was done has changed, in the words of events. Only what a person would want to know of. */
function effectsOf(done: Done, tookMs: number): readonly AgentEvent[] {
  const { action } = done;
  switch (action.kind) {
    case 'bring_slots':
    case 'copy_slots':
      return isDone('copy_slots', done) || isDone('bring_slots', done)
        ? [
            {
              kind: 'slots_copied',
              slots: done.result.copied,
              skipped: done.result.skipped,
              downMs: done.result.downMs,
            },
          ]
        : [];
    case 'create_logical_slot':
      return [{ kind: 'slot_created', slot: action.slot, type: 'logical' }];
    case 'create_physical_slot':
      return [{ kind: 'slot_created', slot: action.slot, type: 'physical' }];
    case 'create_template':
      return [{ kind: 'template_created', slot: action.slot, database: action.database, tookMs }];
    case 'copy_from_template': {
      if (!isDone('copy_from_template', done)) return [];
      const { slot, template, database } = action;
      if (isTemplateName(slot)) return [{ kind: 'template_created', slot, database, tookMs }];
      return [{ kind: 'slot_made_from_template', slot, template, database, position: done.result, tookMs }];
    }
    case 'set_failover':
      return [{ kind: 'failover_mark_set', slot: action.slot, failover: action.failover }];
    case 'move_idle_slot':
      return isDone('move_idle_slot', done) && done.result !== null
        ? [{ kind: 'idle_slot_moved', slot: action.slot, position: done.result }]
        : [];
    case 'drop_slot': {
      const { slot, type, why, role } = action;
      if (done.result !== true) return [];
      if (isTemplateName(slot)) return [{ kind: 'template_dropped', slot, why }];
      return [{ kind: 'slot_dropped', slot, type, why, isEcho: role === 'standby' }];
    }
    case 'clear_failover':
      return action.why === null ? [] : [{ kind: 'handover_given_up', why: sentenceOf(action.why) }];
    case 'set_feedback':
      return [{ kind: 'feedback_set', mode: action.mode }];
    case 'alter_settings':
      return [{ kind: 'settings_changed', settings: action.changes, why: action.why }];
    case 'reserve_wal': {
      const value = action.reserve === null ? null : `max_slot_wal_keep_size + ${action.reserve.bytes} bytes`;
      const why = value === null ? 'no slot retains skipped WAL' : 'skipped WAL must not invalidate a slot';
      return [{ kind: 'settings_changed', settings: [{ name: 'wal_keep_size', value }], why }];
    }
    case 'set_upstream_database': {
      const settings = [{ name: 'primary_conninfo', value: `dbname=${action.database}` }];
      return [
        { kind: 'settings_changed', settings, why: "PostgreSQL's slot synchronization needs a database connection" },
      ];
    }
    default: {
      const work = workOf(action);
      return work === null ? [] : [{ kind: 'server_managed', ...work, tookMs }];
    }
  }
}

/** What is reported before it takes effect: that the server is about to be stopped, started, or given other data. */
export function announcementOf(action: Action): readonly AgentEvent[] {
  if (action.kind === 'copy_slots') {
    const slots = action.request.slots.map(({ name }) => name);
    return [{ kind: 'slots_copy_begun', slots }];
  }
  const work = workOf(action);
  return work === null ? [] : [{ kind: 'server_work_begun', ...work }];
}

/** What an action does to the server that slotkeeper manages; null = nothing. */
function workOf(action: Action): ServerWork | null {
  const nothing = { role: null, detail: null, code: null } as const;
  switch (action.kind) {
    case 'bootstrap':
    case 'restore_data':
      return { ...nothing, action: action.kind };
    case 'promote':
      return { ...nothing, action: action.kind, role: 'primary' };
    case 'clone':
    case 'rewind':
      return { ...nothing, action: action.kind, detail: action.source.member };
    case 'remove_data':
    case 'stop_server':
      return { ...nothing, action: action.kind, detail: sentenceOf(action.why), code: codeOf(action.why) };
    case 'follow':
      return { ...nothing, action: action.kind, detail: action.plan.upstream?.member ?? null };
    case 'start_server': {
      const role = action.term === null ? 'standby' : 'primary';
      return { ...nothing, action: action.kind, role, detail: action.plan.upstream?.member ?? null };
    }
    case 'restart_server': {
      const { why, term } = action;
      const detail = why.kind === 'operator' ? null : why.settings.join(', ');
      return { action: action.kind, role: term === null ? 'standby' : 'primary', detail, code: why.kind };
    }
    default:
      return null;
  }
}

function slotOf(action: Action): string | null {
  return 'slot' in action ? action.slot : null;
}

interface FailureTurn {
  readonly view: View;
  readonly plan: Pick<Plan, 'problems'>;
}

/**
 * Reports failures that are new, have another message, or have lasted longer, and failures that are over. The ages at
 * the last two failures are compared, so nothing is reported without a new failure. `told`: the actions whose failures
 * people have been told of.
 */
export function failureEvents(
  told: ReadonlySet<string>,
  before: View | null,
  { view: next, plan: { problems } }: FailureTurn,
): readonly AgentEvent[] {
  const events: AgentEvent[] = [];
  for (const [key, failure] of next.failures) {
    const was = before?.failures.get(key);
    if (was?.count === failure.count && was.sinceMs === failure.sinceMs) continue;
    const ageMs = failure.lastAtMs - failure.sinceMs;
    const isNews = was === undefined || !isRepeatedMessage(was.message, failure.message);
    if (!isNews && !isSaidAgain(was.lastAtMs - was.sinceMs, ageMs)) continue;
    const { attempt: action, message, sqlstate, count } = failure;
    const isQuoted = problems.some(({ what }) => what.includes(message));
    // A problem is logged once, so a later change of its cause is logged here.
    const isNewCause = isNews && ageMs > settledMs;
    const isEcho = isQuoted ? !isNewCause : isToldOtherwise(next, action, { ageMs, sinceMs: failure.sinceMs });
    events.push({ kind: 'action_failed', action, message, sqlstate, count, ageMs, isEcho });
  }
  for (const [key, { attempt: action, count, sinceMs }] of before?.failures ?? []) {
    if (next.failures.has(key)) continue;
    const isEcho = !told.has(key);
    events.push({ kind: 'action_recovered', action, count, ageMs: next.nowMs - sinceMs, isEcho });
  }
  return events;
}

/** Whether the cause of the failure is reported separately: Consul or the server does not answer, or it is a problem. */
function isToldOtherwise(
  { consul: { contact }, local, config }: View,
  action: Attempt,
  { ageMs, sinceMs }: { readonly ageMs: number; readonly sinceMs: number },
): boolean {
  switch (traitsOf(action.kind).told) {
    case 'consul':
      // If Consul has not answered since, its silence is about to be reported.
      return contact.kind === 'broken' || (contact.kind === 'good' && contact.atMs < sinceMs && ageMs < 60_000);
    case 'postgresql':
      return local.contact.kind === 'broken';
    case 'leader':
      // If the leader has died, another member has taken over by then.
      return ageMs < (config ?? timesIn(null)).ttl * 1_000;
    case 'problem':
      return true;
    case null:
      return false;
  }
}
