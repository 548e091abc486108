import type { Clock } from '../../base/clock.ts';
import { bounded } from '../../process/bounded.ts';

export interface Pace {
  readonly clock: Clock;
  /** How long the first call waits for its result. A command polls only once, so it waits longer than the agent. */
  readonly firstAwaitedMs: number;
}

const soonestMs = 1_000;

/**
 * Returns a function that gives the last result of a check; null = there is none yet. The check runs in the background, every
 * `everyMs`, and soon after `inputs` has changed. A check that fails, for example while the server stops, leaves the last result.
 */
export function occasionally<Result>(
  { clock, firstAwaitedMs }: Pace,
  everyMs: number,
): (inputs: string, check: (before: Result | null) => Promise<Result>) => Promise<Result | null> {
  let result: Result | null = null;
  let last: { readonly inputs: string; readonly atMs: number } | null = null;
  let isRunning = false;
  return async (inputs, check) => {
    const atMs = clock.monotonicMs();
    if (isRunning || (last !== null && atMs - last.atMs < (last.inputs === inputs ? everyMs : soonestMs)))
      return result;
    const isFirst = last === null;
    last = { inputs, atMs };
    isRunning = true;
    const running = check(result)
      .then((found) => void (result = found))
      .catch(() => undefined)
      .finally(() => (isRunning = false));
    if (isFirst) await bounded(firstAwaitedMs, running);
    return result;
  };
}
