import type { Turn } from '../../agent/plan/plan.ts';
import { equal } from '../../base/equal.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isToldByLeader } from '../event/echo.ts';
import type { AgentEvent } from '../event/event.ts';
import { settledMs } from '../event/loudness.ts';

/** A problem, and what has been reported about it. */
interface ToldProblem {
  readonly problem: Problem;
  readonly sinceMs: number;
  /** It has lasted, and was reported: by this agent, or by the leader's. */
  readonly isTold: boolean;
  readonly isOurs: boolean;
  /** Since when it is not there any more; null = it is. */
  readonly goneSinceMs: number | null;
}

/** By code, severity and subject, so that a changed description makes no new problem. */
export type ToldProblems = ReadonlyMap<string, ToldProblem>;

/** Problems of the data in Consul are the same for every member. */
const shared: ReadonlySet<string> = new Set([
  ...['config_invalid', 'key_unreadable', 'two_primaries', 'mixed_managers', 'session_ttl'],
]);

/**
 * Problems that usually end by themselves, but later than `settledMs`: when the standbys have connected again, or when
 * Consul answers in time again.
 */
const patience: ReadonlyMap<string, number> = new Map([
  ['no_synchronous_standby', 30_000],
  ['session_renewal', 10_000],
]);

/** If Consul has not answered since, it may be unreachable altogether, which is reported separately. */
function mayBeSilence({ consul: { contact } }: View, { code }: Problem, sinceMs: number): boolean {
  return code === 'session_renewal' && contact.kind === 'good' && contact.atMs < sinceMs;
}

function byIdentity({ reported }: View, problems: readonly Problem[]): ReadonlyMap<string, Problem> {
  const reportedAs = new Map([...reported].map(([key, problem]) => [problem, key]));
  const found = new Map<string, Problem>();
  for (const problem of problems) {
    let key = [problem.code, problem.severity, problem.subject ?? reportedAs.get(problem) ?? ''].join('\n');
    // Only an exact repetition is dropped: a missing subject must not hide a problem.
    while (found.has(key) && !equal(found.get(key), problem)) key += '\n';
    found.set(key, problem);
  }
  return found;
}

/**
 * Each problem is reported when it appears, and again when it has lasted for some time. After the second report, it is
 * over only when it has been absent for `settledMs`, and the server answers.
 */
export function problemEvents(
  before: ToldProblems,
  { view, plan }: Turn,
): { readonly told: ToldProblems; readonly events: readonly AgentEvent[] } {
  const { nowMs } = view;
  const isLeader = view.consul.keys !== null && leaderName(view.consul.keys) === view.self.name;
  const events: AgentEvent[] = [];
  const told = new Map<string, ToldProblem>();
  for (const [key, problem] of byIdentity(view, plan.problems)) {
    const was = before.get(key);
    // An outage of Consul is reported separately. A failure that was already reported stays, or it would count as resolved.
    if (problem.code === 'session_renewal' && view.consul.contact.kind === 'broken' && was?.isTold !== true) continue;
    const sinceMs = was?.sinceMs ?? nowMs;
    const isEcho = shared.has(problem.code) && isToldByLeader(view);
    const isTold =
      was?.isTold === true ||
      (nowMs - sinceMs >= (patience.get(problem.code) ?? settledMs) && !mayBeSilence(view, problem, sinceMs));
    // A new leader reports what it had left to its predecessor.
    const isNews = was === undefined || isTold !== was.isTold || (isLeader && isTold && !was.isOurs);
    if (isNews) events.push({ kind: 'problem_appeared', problem, ageMs: nowMs - sinceMs, isEcho });
    const isOurs = was?.isOurs === true || (isNews && isTold && !isEcho);
    told.set(key, { problem, sinceMs, isTold, isOurs, goneSinceMs: null });
  }
  for (const [key, was] of before) {
    if (told.has(key)) continue;
    const { problem, sinceMs, isTold, isOurs } = was;
    const goneSinceMs = was.goneSinceMs ?? nowMs;
    // Most problems show only while the server answers.
    if (isTold && freshLook(view.local) === null) told.set(key, was);
    else if (isTold && nowMs - goneSinceMs < settledMs) told.set(key, { ...was, goneSinceMs });
    // A problem without a second report ends as quietly as it began.
    else events.push({ kind: 'problem_cleared', problem, ageMs: goneSinceMs - sinceMs, isEcho: !isOurs });
  }
  return { told, events };
}
