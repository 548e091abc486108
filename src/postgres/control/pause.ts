import type { Clock } from '../../base/clock.ts';

/** Ends at once, without an error, when the signal is aborted: the caller checks the signal. */
export async function pause(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return;
  await new Promise<void>((resolve) => {
    const timer = clock.scheduler.schedule(() => done(), ms);
    const done = (): void => {
      timer.unsubscribe();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    signal?.addEventListener('abort', done, { once: true });
  });
}
