import { Observable } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { within } from '../../base/waiting.ts';

/** One call of a series that is repeated anyway. Emits its result, or nothing if it fails or times out. Unsubscribing aborts it. */
export function attempt<T>(clock: Clock, limitMs: number, call: (signal: AbortSignal) => Promise<T>): Observable<T> {
  return new Observable<T>((subscriber) => {
    const stop = new AbortController();
    within(clock, limitMs, stop.signal, call, () => new Error('no answer in time')).then(
      (result) => {
        subscriber.next(result);
        subscriber.complete();
      },
      () => subscriber.complete(),
    );
    return () => stop.abort('over');
  });
}
