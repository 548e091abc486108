import { first, map, type MonoTypeOperatorFunction, of, type SchedulerLike, switchMap, timer } from 'rxjs';

const everyMs = 100;

/** Holds a value back while the condition is true, for `mostMs` at most. A newer value replaces a waiting one. */
export function delayWhile<T>(
  mustWait: (value: T) => boolean,
  mostMs: number,
  scheduler: SchedulerLike,
): MonoTypeOperatorFunction<T> {
  return switchMap((value: T) =>
    mustWait(value)
      ? timer(everyMs, everyMs, scheduler).pipe(
          first((tick) => (tick + 1) * everyMs >= mostMs || !mustWait(value)),
          map(() => value),
        )
      : of(value),
  );
}
