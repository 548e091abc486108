import { concatMap, exhaustMap, map, type Observable, pairwise, startWith, timer } from 'rxjs';
import type { Clock } from '../base/clock.ts';
import { equal } from '../base/equal.ts';
import type { Problem } from '../domain/problem.ts';
import { waitAtMost } from './coalesced.ts';
import type { Credential } from './credential.ts';
import { credentialProblems } from './problems.ts';

/** Polling also works where inotify does not: behind swapped symbolic links and on network file systems. */
const pollMs = 2_000;

export interface ProblemChange {
  readonly problem: Problem;
  readonly present: boolean;
}

/** Refreshes the credentials while subscribed, and emits each problem that appears, changes or ends. */
export function watchCredentials(credentials: Credential, clock: Clock): Observable<ProblemChange> {
  return timer(0, pollMs, clock.scheduler).pipe(
    // One slow credential must not delay the others.
    exhaustMap(() => waitAtMost(pollMs / 2, credentials.refresh())),
    map(() => credentialProblems(credentials.state(), clock.wallMs())),
    startWith<readonly Problem[]>([]),
    pairwise(),
    concatMap(([before, now]) => [
      ...before
        .filter(({ code }) => !now.some((it) => it.code === code))
        .map((problem) => ({ problem, present: false })),
      ...now
        .filter((problem) => !before.some((it) => equal(it, problem)))
        .map((problem) => ({ problem, present: true })),
    ]),
  );
}
