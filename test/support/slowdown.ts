import { availableParallelism, loadavg } from 'node:os';

/** The factor for time limits: 1 up to two runnable processes per core, then in proportion to the load, and at most 10. */
export function slowdown(): number {
  const [load = 0] = loadavg();
  return Math.min(10, Math.max(1, load / availableParallelism() / 2));
}
