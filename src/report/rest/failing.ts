import { concat, filter, map, type Observable, of, pairwise, scan, startWith, switchMap, timer } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { AgentEvent } from '../event/event.ts';

/** So many failures in a row are a problem. The row ends when a thread has run for `calmMs`. */
const mostFailures = 3;
const calmMs = 60_000;

/** Emits the problem `rest_failing` when the thread that serves REST clients keeps ending, and again when that is over. */
export function watchRestFailures(
  events$: Observable<AgentEvent>,
  { scheduler }: Pick<Clock, 'scheduler'>,
): Observable<{ readonly problem: Problem; readonly present: boolean }> {
  const none = { count: 0, why: '' };
  return events$.pipe(
    filter((event) => event.kind === 'rest_interrupted'),
    switchMap(({ why }) => concat(of(why), timer(calmMs, scheduler).pipe(map(() => null)))),
    scan((row, why) => (why === null ? { ...row, count: 0 } : { count: row.count + 1, why }), none),
    startWith(none),
    map(({ count, why }) => ({ problem: problemOf(why), present: count >= mostFailures })),
    pairwise(),
    filter(([before, now]) => before.present !== now.present),
    map(([, now]) => now),
  );
}

function problemOf(why: string): Problem {
  return {
    code: 'rest_failing',
    severity: 'error',
    what: `the REST interface keeps failing, so health checks of this member get no answer: ${why}`,
    fix: hints.rest_failing,
  };
}
