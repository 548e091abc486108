import {
  BehaviorSubject,
  distinctUntilChanged,
  map,
  type Observable,
  type SchedulerLike,
  skipWhile,
  type Subscription,
} from 'rxjs';
import type { ProblemChange } from '../../credentials/watch.ts';
import { hints } from '../../domain/runbook/problems.ts';

/** A lifeline must answer within this time, and counts as stable once it has worked for as long. */
const trialMs = 10_000;
/** So many lifelines in a row may end without one becoming stable, because somebody may have killed them. */
const toleratedEnds = 2;

/** Judges from the lives of its processes whether this host has a working lifeline (L1.22). */
export interface Availability {
  readonly started: () => void;
  /** The process has shown that it can take a guard. A refusal does not show that. */
  readonly answered: () => void;
  /** `how` continues "the lifeline". */
  readonly ended: (how: string) => void;
  readonly close: () => void;
  /** A running primary is left alone despite the problem, because its agent still enforces the lease. */
  readonly problems$: Observable<ProblemChange>;
}

export function lifelineAvailability(scheduler: SchedulerLike): Availability {
  const obstacle$ = new BehaviorSubject<string | null>(null);
  let hasAnswered = false;
  let ends = 0;
  let trial: Subscription | null = null;
  const close = (): void => trial?.unsubscribe();
  const afterTrial = (work: () => void): void => {
    close();
    trial = scheduler.schedule(work, trialMs);
  };
  return {
    started: () => {
      hasAnswered = false;
      afterTrial(() => obstacle$.next('does not answer'));
    },
    answered: () => {
      if (hasAnswered) return;
      hasAnswered = true;
      if (ends <= toleratedEnds) obstacle$.next(null);
      afterTrial(() => {
        ends = 0;
        obstacle$.next(null);
      });
    },
    ended: (how) => {
      close();
      if (hasAnswered) ends += 1;
      if (!hasAnswered || ends > toleratedEnds) obstacle$.next(how);
    },
    close,
    problems$: obstacle$.pipe(
      skipWhile((how) => how === null),
      distinctUntilChanged(),
      map(problemChange),
    ),
  };
}

function problemChange(how: string | null): ProblemChange {
  return {
    problem: {
      code: 'lifeline_unavailable',
      severity: 'error',
      what: how === null ? '' : `the lifeline ${how}, so nothing would stop a primary on this host if its agent died`,
      fix: hints.lifeline_unavailable,
    },
    key: 'lifeline_unavailable',
    present: how !== null,
  };
}
