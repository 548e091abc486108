import { distinctUntilChanged, EMPTY, exhaustMap, map, type Observable, timer } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { Lifeline } from '../../postgres/managed-port.ts';
import type { Observation } from '../../turn/observation.ts';

const everyMs = 2_000;

/** Reports a required watchdog that is not usable, so that this is known before a primary is stopped for this member. */
export function watchWatchdog(lifeline: Lifeline | null, leaseMs: () => number, clock: Clock): Observable<Observation> {
  const obstacle = lifeline?.watchdogObstacle;
  if (obstacle === undefined) return EMPTY;
  return timer(0, everyMs, clock.scheduler).pipe(
    exhaustMap(() => obstacle(leaseMs())),
    distinctUntilChanged(),
    map((what): Observation => ({
      kind: 'problem',
      problem: {
        code: 'watchdog_unusable',
        severity: 'error',
        what: what ?? '',
        fix: hints.watchdog_unusable,
      },
      present: what !== null,
      atMs: clock.monotonicMs(),
      wallMs: clock.wallMs(),
    })),
  );
}
