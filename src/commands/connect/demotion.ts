import {
  combineLatest,
  connect,
  distinctUntilChanged,
  exhaustMap,
  filter,
  map,
  type Observable,
  of,
  startWith,
  switchMap,
  timer,
} from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import { failsafeLeaderIn } from '../../cluster/failsafe-leader.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { ClusterState } from './direction.ts';

const askEveryMs = 1_000;

interface Primary {
  readonly name: string;
  readonly apiUrl: string;
  readonly term: number | null;
}

/**
 * Asks the primary's agent for its role every second, because a leader that was fenced without Consul cannot update its keys.
 * `isStandby` resolves to null without an answer, which changes nothing: clients may be unable to reach the REST port.
 */
export function withDemotion(
  states$: Observable<ClusterState>,
  isStandby: (apiUrl: string, name: string) => Promise<boolean | null>,
  clock: Clock,
): Observable<ClusterState> {
  const demoted$ = (primary: Primary | null): Observable<string | null> =>
    primary === null
      ? of(null)
      : timer(0, askEveryMs, clock.scheduler).pipe(
          exhaustMap(() => isStandby(primary.apiUrl, primary.name)),
          filter((answer) => answer !== null),
          map((answer) => (answer ? primary.name : null)),
          startWith(null),
          distinctUntilChanged(),
        );
  return states$.pipe(
    connect((shared$) =>
      combineLatest([
        shared$,
        shared$.pipe(
          map(primaryIn),
          distinctUntilChanged<Primary | null>((a, b) => equal(a, b)),
          switchMap(demoted$),
        ),
      ]),
    ),
    map(([state, demoted]) => (demoted === null ? state : { ...state, demoted })),
  );
}

function primaryIn({ keys }: ClusterState): Primary | null {
  if (keys === null) return null;
  const failsafe = failsafeLeaderIn(keys);
  if (failsafe !== null) return { name: failsafe.name, apiUrl: failsafe.apiUrl, term: null };
  const name = leaderName(keys);
  const member = keys.members.get(name ?? '')?.value;
  if (name === null || member?.role !== 'primary' || member.apiUrl === null) return null;
  return { name, apiUrl: member.apiUrl, term: keys.leader?.modifyIndex ?? null };
}
