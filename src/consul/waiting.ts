import type { Clock } from '../base/clock.ts';
import { within } from '../base/waiting.ts';
import { ConsulError } from './port.ts';

/** One call to Consul: ConsulError when it is given up. */
export function answerWithin<T>(
  clock: Clock,
  limitMs: number,
  signal: AbortSignal,
  call: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return within(clock, limitMs, signal, call, (stopped) => {
    return new ConsulError(stopped ? 'stopped' : `no answer from Consul within ${Math.round(limitMs)} ms`, null);
  });
}
