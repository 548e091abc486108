import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { ongoingFailures } from '../../slots/plan/may-start.ts';
import { keepsFailing } from '../../turn/repeated-failures.ts';
import type { View } from '../../turn/view.ts';

/** Longer than a change of the primary, during which many statements are refused for a moment. */
const refusedForMs = 20_000;

/**
 * The actions that PostgreSQL keeps refusing, whatever the error (S2.27). This is for a member that reports no other problem, and
 * for slots that are ready: a known cause explains more.
 */
export function refusalProblems(view: View): readonly Problem[] {
  return [...ongoingFailures(view)].flatMap(([action, failure]): readonly Problem[] => {
    if (failure.trouble !== 'refused' || failure.sqlstate === null || !keepsFailing(failure, refusedForMs)) return [];
    const [name] = failure.attempt.about;
    if (view.verdicts.some(({ slot, verdict }) => slot === name && verdict.kind !== 'ready')) return [];
    const what = `PostgreSQL keeps refusing what the agent needs to do: ${failure.message}`;
    const fix = hints.statement_refused;
    return [{ code: 'statement_refused', subject: action, severity: 'warning', what, fix }];
  });
}
