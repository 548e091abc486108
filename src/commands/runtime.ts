import { PerformanceObserver } from 'node:perf_hooks';
import process from 'node:process';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

interface Tuning {
  readonly fromSlots: number;
  /** By default the space for young objects grows to 32 MiB. In a much smaller one, the objects of a turn get into the old space. */
  readonly youngMiB: number;
  readonly flags: readonly string[];
}

/**
 * The planner has hundreds of small functions that are only warm. Compiling them takes 4 MiB, and optimizing them 12 more, which
 * pays only in loops over many slots. By default the old space may grow to four times its live size.
 */
const forFewSlots: Tuning = {
  fromSlots: 0,
  youngMiB: 4,
  flags: ['--no-sparkplug', '--no-maglev', '--no-turbofan', '--heap-growing-percent=50'],
};

const forMoreSlots: readonly Tuning[] = [
  { fromSlots: 20, youngMiB: 8, flags: ['--sparkplug'] },
  {
    fromSlots: 200,
    youngMiB: 16,
    // More inlining would only take longer to compile. With less growth, the whole heap would be marked every few seconds.
    flags: ['--turbofan', '--max-inlined-bytecode-size-cumulative=150', '--heap-growing-percent=150'],
  },
];

/** Like V8's flags, this belongs to the process. */
const runtime = { tuning: forFewSlots };

/** Makes V8 favor a small heap and little compilation, because an agent runs for months on every database host. */
export function tuneRuntime(): void {
  adopt(forFewSlots);
  limitYoungSpace();
  // There is so little to collect that waking other threads would cost more.
  setFlagsFromString('--no-parallel-scavenge');
  // For the thread of the REST interface, which cannot be given this flag.
  setFlagsFromString('--expose-gc');
}

/** Trades memory for speed as the number of slots grows. A compiler is never turned off again, because it may be at work. */
export function tuneForSlots(count: number): void {
  for (const tuning of forMoreSlots)
    if (count >= tuning.fromSlots && tuning.fromSlots > runtime.tuning.fromSlots) adopt(tuning);
}

function adopt(tuning: Tuning): void {
  runtime.tuning = tuning;
  for (const flag of tuning.flags) setFlagsFromString(flag);
}

/** A running process cannot set the maximum, only stop the growth. V8 shrinks the space when idle, and then it may grow again. */
function limitYoungSpace(): void {
  let inForce: number | null = null;
  const adjust = (): void => {
    const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
    // The capacity of one of its two halves. In newer versions of V8, `space_size` counts only the pages in use.
    const halfMiB = Math.round(((young?.space_used_size ?? 0) + (young?.space_available_size ?? 0)) / 2 ** 20);
    const factor = 2 * halfMiB < runtime.tuning.youngMiB ? 2 : 1;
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
