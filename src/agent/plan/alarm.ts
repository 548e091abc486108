// When the check of `<scope>-slots` raises an alert.
//
// Routine work passes through states that would be faults if they lasted: a new slot has no copy, an agent is missing. The health
// reports them at once, because it answers whether a failover is safe now. An alert means that somebody must act, so it waits
// until such a state has lasted or keeps returning. A loss or proof of harm does not wait.
//
// One timer for the whole health would add up unrelated work, so each finding has its own. Timers alone would also end an alert
// too early: when one finding replaces another, and when a restart of the agent resets them. So an alert ends only when nothing
// is wrong, and a restarted agent leaves the check alone until it has either that result or an alert of its own.

import { isUrgent } from '../../domain/alert-kind.ts';
import type { Problem } from '../../domain/problem.ts';
import type { Alarm, Occurrence } from '../../turn/alarm.ts';
import type { View } from '../../turn/view.ts';
import { type Finding, findingsOf } from './findings.ts';

/** How long a state must last to raise an alert. */
export const lastingMs = 30_000;
/** A shorter state is no news, and a shorter absence is no break. */
const briefMs = 5_000;
/** The break that ends what has raised an alert. It covers the time in which a restarted agent finds its problems again. */
const curedAfterMs = 60_000;
/** A state keeps returning if it lasts `countsAfterMs` this often in `returnsWithinMs`. A new slot is copied sooner. */
const returns = 4;
const countsAfterMs = 2_000;
const returnsWithinMs = 600_000;
/** The limit for a series of different states, none of which lasts. */
const longestSeriesMs = 120_000;

/** The alarm after this View; undefined = there is none to keep. */
export function nextAlarm(view: View, problems: readonly Problem[]): Alarm | undefined {
  const before = view.memory.alarm;
  const { keys } = view.consul;
  if (before === undefined || !view.self.registerService || keys === null) return before;
  const { name } = view.self;
  const hasRunBefore = keys.members.has(name) || keys.roster?.value?.has(name) === true;
  const known: Alarm = before.state === 'unread' && hasRunBefore ? { ...before, state: 'restarted' } : before;
  return alarmAfter(known, findingsOf(view, problems), view.nowMs);
}

export function alarmAfter(before: Alarm, findings: readonly Finding[], nowMs: number): Alarm {
  const wasAtRest = before.state === 'passing' && before.occurrences.size === 0;
  if (wasAtRest && findings.length === 0) return before;
  const occurrences = occurrencesAfter(before.occurrences, findings, nowMs);
  if (findings.length === 0) return { state: 'passing', occurrences, wrongSinceMs: null };
  const wrongSinceMs = before.wrongSinceMs ?? nowMs;
  if (before.isNew === true && nowMs - wrongSinceMs < briefMs)
    return { ...before, state: before.state === 'restarted' ? 'restarted' : 'brief', occurrences, wrongSinceMs };
  const due = findings.filter(({ id, kind }) => isUrgent(kind) || occurrences.get(id)?.isDue === true);
  return { state: stateOf(before.state, findings, due, nowMs - wrongSinceMs), occurrences, wrongSinceMs };
}

function stateOf(
  before: Alarm['state'],
  findings: readonly Finding[],
  due: readonly Finding[],
  wrongForMs: number,
): Alarm['state'] {
  // A critical alert continues with any finding, also one that has not lasted.
  const alerting = before === 'critical' ? findings : due;
  if (alerting.some(({ status }) => status === 'critical')) return 'critical';
  if (alerting.length > 0 || before === 'warning' || wrongForMs >= longestSeriesMs) return 'warning';
  // The check's TTL is running, so a restarted agent cannot wait for the end of a series.
  if (before === 'restarted') return wrongForMs < lastingMs ? 'restarted' : 'warning';
  return wrongForMs < briefMs ? 'brief' : 'pending';
}

function occurrencesAfter(
  before: Alarm['occurrences'],
  findings: readonly Finding[],
  nowMs: number,
): Alarm['occurrences'] {
  const occurrences = new Map<string, Occurrence>();
  for (const { id } of findings) occurrences.set(id, whilePresent(before.get(id), nowMs));
  for (const [id, known] of before) {
    const endedAtMs = known.endedAtMs ?? nowMs;
    if (!occurrences.has(id) && nowMs - endedAtMs < returnsWithinMs) occurrences.set(id, { ...known, endedAtMs });
  }
  return occurrences;
}

function whilePresent(known: Occurrence | undefined, nowMs: number): Occurrence {
  const present = resumed(known, nowMs);
  const lastedMs = nowMs - present.sinceMs;
  const isDue = present.isDue || lastedMs >= lastingMs;
  if (present.isCounted || lastedMs < countsAfterMs) return { ...present, isDue };
  const countedAtMs = [...present.countedAtMs.filter((atMs) => nowMs - atMs < returnsWithinMs), nowMs];
  const keepsReturning = countedAtMs.length >= returns;
  return { ...present, countedAtMs, isCounted: true, isDue: isDue || keepsReturning };
}

/** Continues the occurrence after a short break, or begins a new one. */
function resumed(known: Occurrence | undefined, nowMs: number): Occurrence {
  const absentMs = nowMs - (known?.endedAtMs ?? nowMs);
  const endsAfterMs = known?.isDue === true ? curedAfterMs : briefMs;
  if (known === undefined || absentMs >= endsAfterMs)
    return { sinceMs: nowMs, countedAtMs: known?.countedAtMs ?? [], isCounted: false, endedAtMs: null, isDue: false };
  // The break does not count, and it cancels as much of the time before it.
  return { ...known, sinceMs: Math.min(nowMs, known.sinceMs + 2 * absentMs), endedAtMs: null };
}
