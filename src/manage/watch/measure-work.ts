import { concatMap, distinctUntilChanged, EMPTY, expand, map, type Observable, switchMap, timer } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { type Measured, measuringPauseMs } from '../../domain/progress.ts';
import type { ManagedServer } from '../../postgres/managed-port.ts';
import type { Observation } from '../../turn/observation.ts';
import type { View } from '../../turn/view.ts';
import { measurableWork } from '../view/own-progress.ts';

/** Measures a clone, restore or rewind while it runs. One that ends within a second is never measured. */
export function watchProgress(
  views$: Observable<View>,
  managed: ManagedServer | null,
  clock: Clock,
): Observable<Observation> {
  const measure = managed?.measureCopy;
  if (measure === undefined) return EMPTY;
  const next$ = (lastTookMs: number): Observable<{ readonly measured: Measured; readonly tookMs: number }> =>
    timer(measuringPauseMs(lastTookMs), clock.scheduler).pipe(
      concatMap(async () => {
        const startedAtMs = clock.monotonicMs();
        const measured = await measure();
        return { measured, tookMs: clock.monotonicMs() - startedAtMs };
      }),
    );
  return views$.pipe(
    map((view) => measurableWork(view)?.action ?? null),
    distinctUntilChanged(),
    switchMap((action) => (action === null ? EMPTY : next$(0).pipe(expand(({ tookMs }) => next$(tookMs))))),
    map(({ measured }): Observation => ({
      kind: 'progress',
      measured,
      atMs: clock.monotonicMs(),
      wallMs: clock.wallMs(),
    })),
  );
}
