import { distinctUntilChanged, map, type Observable, skipWhile } from 'rxjs';
import type { ProblemChange } from '../credentials/watch.ts';

/** Reports a lifeline that cannot be started. A running primary is left alone, because its agent still enforces the lease. */
export function lifelineProblems(obstacle$: Observable<string | null>): Observable<ProblemChange> {
  return obstacle$.pipe(
    skipWhile((why) => why === null),
    distinctUntilChanged(),
    map((why) => ({
      problem: {
        code: 'lifeline_unavailable',
        severity: 'error',
        what: why === null ? '' : `${why}, so nothing would stop a primary on this host if its agent died`,
        fix: "check that slotkeeper and Node.js are still installed, and the agent's limits on memory, processes and open files",
      },
      key: 'lifeline_unavailable',
      present: why !== null,
    })),
  );
}
