import { concatMap, exhaustMap, map, type Observable, pairwise, startWith, timer } from 'rxjs';
import type { Clock } from '../base/clock.ts';
import type { Problem } from '../domain/problem.ts';
import { waitAtMost } from './coalesced.ts';
import type { Credential } from './credential.ts';
import { credentialProblems } from './problems.ts';

/** Polling also works where inotify does not: behind swapped symbolic links and on network file systems. */
const pollMs = 2_000;

export interface ProblemChange {
  readonly problem: Problem;
  readonly present: boolean;
  readonly key: string;
}

/** Refreshes the credentials while subscribed, and emits each problem that appears or ends. */
export function watchCredentials(credentials: Credential, clock: Clock): Observable<ProblemChange> {
  return timer(0, pollMs, clock.scheduler).pipe(
    // One slow credential must not delay the others.
    exhaustMap(() => waitAtMost(pollMs / 2, credentials.refresh())),
    map(() => credentialProblems(credentials.state(), clock.wallMs())),
    startWith<readonly Problem[]>([]),
    pairwise(),
    concatMap(([before, now]) => [
      ...without(before, now).map((problem) => ({ problem, present: false, key: problem.what })),
      ...without(now, before).map((problem) => ({ problem, present: true, key: problem.what })),
    ]),
  );
}

function without(problems: readonly Problem[], others: readonly Problem[]): readonly Problem[] {
  return problems.filter(({ what }) => !others.some((other) => other.what === what));
}
