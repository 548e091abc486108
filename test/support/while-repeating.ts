import { setTimeout as delay } from 'node:timers/promises';

/** Repeats `step` until `work` has ended. Steps never overlap, none outlasts the call, and the error of one is thrown. */
export async function whileRepeating<T>(
  step: () => Promise<unknown>,
  pauseMs: number,
  work: () => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const repeat = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      await step();
      await delay(pauseMs);
    }
  };
  const working = work().finally(() => ended.abort());
  const repeating = repeat();
  await Promise.allSettled([working, repeating]);
  await repeating;
  return working;
}
