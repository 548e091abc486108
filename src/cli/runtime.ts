import { PerformanceObserver } from 'node:perf_hooks';
import process from 'node:process';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** By default the space for young objects grows to 32 MiB. In a much smaller one, the objects of a turn get into the old space. */
const youngBytes = 8 * 1024 * 1024;

/** Makes V8 favor a small heap and little compilation, because an agent runs for months on every database host. */
export function tuneRuntime(): void {
  limitYoungSpace();
  // With many slots, garbage reaches the old space, which by default may grow to four times its live size.
  setFlagsFromString('--heap-growing-percent=50');
  // There is so little to collect that waking other threads would cost more.
  setFlagsFromString('--no-parallel-scavenge');
  // The planner has hundreds of small functions that are only warm. Optimizing them takes hours and 12 MiB, and saves CPU time
  // only near the largest number of slots: about a tenth.
  setFlagsFromString('--no-turbofan');
  // For the thread of the REST interface, which cannot be given this flag.
  setFlagsFromString('--expose-gc');
}

/** A running process cannot set the maximum, only stop the growth. V8 shrinks the space when idle, and then it may grow again. */
function limitYoungSpace(): void {
  let inForce: number | null = null;
  const adjust = (): void => {
    const bytes = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')?.space_size ?? 0;
    const factor = bytes < youngBytes ? 2 : 1;
    if (factor !== inForce) setFlagsFromString(`--semi-space-growth-factor=${factor}`);
    inForce = factor;
  };
  adjust();
  new PerformanceObserver(adjust).observe({ type: 'gc' });
  // V8 resets the flag whenever it creates the heap of another thread.
  process.on('worker', (thread) =>
    thread.once('online', () => {
      inForce = null;
      adjust();
    }),
  );
}
