import { concat, distinctUntilChanged, exhaustMap, map, Observable, of, scan, switchMap, timer } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { failsafeLeaderIn } from '../../cluster/failsafe-leader.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Observation } from '../../turn/observation.ts';
import type { ClusterState, Silence } from './direction.ts';

/** How long Consul may hold a read without news. Each answer proves that its last keys are still valid. */
export const holdMs = 5_000;
/** After this time without an answer the members themselves are asked. Consul adds up to a sixteenth to its wait. */
const quietMs = holdMs + holdMs / 16 + 2_000;
/** After this time without an answer, Consul's last keys are no longer valid. */
const longSilenceMs = 10_000;
const askEveryMs = 1_000;

export interface WatchOptions {
  /** What is read from Consul (`watchPrefix`). */
  readonly words$: Observable<Observation>;
  /** Asks a member's REST interface whether clients may write there; null = no answer. Never rejects. */
  readonly isPrimary: (apiUrl: string, signal: AbortSignal) => Promise<boolean | null>;
  readonly clock: Clock;
}

interface Told {
  readonly keys: ClusterKeys | null;
  /** When Consul answered last. */
  readonly answeredAtMs: number;
  /** Null = it answers. */
  readonly trouble: string | null;
}

/**
 * The state of the cluster, whenever it may have changed. While Consul does not answer, every member is asked each
 * second, as a load balancer does. So a primary that continues without Consul (`failsafe_mode`) keeps its clients.
 */
export function watchClusterState(options: WatchOptions): Observable<ClusterState> {
  const { words$, clock } = options;
  const nothing: Told = { keys: null, answeredAtMs: clock.monotonicMs(), trouble: null };
  return words$.pipe(
    scan(toldAfter, nothing),
    // Further failures while Consul is silent must not interrupt the questions to the members.
    distinctUntilChanged((before, now) => before.trouble !== null && now.trouble !== null),
    switchMap((told) =>
      told.trouble === null
        ? concat(of({ keys: told.keys, silence: null }), askMembers(told, 'Consul does not answer', quietMs, options))
        : askMembers(told, `Consul does not answer (${told.trouble})`, 0, options),
    ),
  );
}

/** Asks all members each second, for the first time after `firstMs`. */
function askMembers(
  { keys, answeredAtMs }: Told,
  why: string,
  firstMs: number,
  { isPrimary, clock }: WatchOptions,
): Observable<ClusterState> {
  return timer(firstMs, askEveryMs, clock.scheduler).pipe(
    exhaustMap(() => answersOf(keys, isPrimary)),
    map((answers) => {
      const isLong = clock.monotonicMs() - answeredAtMs >= longSilenceMs;
      return { keys, silence: { why, isLong, answers } };
    }),
  );
}

function toldAfter(before: Told, word: Observation): Told {
  if (word.kind === 'consul_trouble') return { ...before, trouble: word.why };
  return { keys: word.kind === 'keys' ? word.keys : before.keys, answeredAtMs: word.atMs, trouble: null };
}

/** Asks all members at the same time; unsubscribing aborts the requests. */
function answersOf(keys: ClusterKeys | null, isPrimary: WatchOptions['isPrimary']): Observable<Silence['answers']> {
  return new Observable((subscriber) => {
    const stop = new AbortController();
    const urls = new Map([...(keys?.members ?? [])].map(([name, { value }]) => [name, value?.apiUrl ?? null]));
    const failsafe = keys === null ? null : failsafeLeaderIn(keys);
    if (failsafe !== null) urls.set(failsafe.name, failsafe.apiUrl);
    const asked = [...urls].map(async ([name, apiUrl]) => {
      return [name, apiUrl === null ? null : await isPrimary(apiUrl, stop.signal)] as const;
    });
    Promise.all(asked).then(
      (answers) => {
        subscriber.next(new Map(answers));
        subscriber.complete();
      },
      (bug: unknown) => subscriber.error(bug),
    );
    return () => stop.abort();
  });
}
