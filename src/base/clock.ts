import type { SchedulerLike } from 'rxjs';

/**
 * The only source of time in the program. The simulator has one of its own, so nothing else may read a clock or set
 * a timer. `monotonicMs` is what leases and holds are measured on: nobody can set it, and it goes on while the machine is
 * suspended. `wallMs` is for records that people read. Timers stand still with the machine.
 */
export interface Clock {
  monotonicMs(): number;
  wallMs(): number;
  /** Timers for rxjs operators; its `now()` is `monotonicMs`. */
  readonly scheduler: SchedulerLike;
}

/** How long after a suspension the next reading of the clock notices it. */
const uptimeEveryMs = 20;

/**
 * A monotonic clock that goes on while the machine is suspended. `steadyMs` is exact, but stands still then, as Linux's
 * CLOCK_MONOTONIC does; `uptimeMs` counts from the machine's start, but in steps of up to a second. It is never ahead of the
 * true uptime, and behind it by one of those steps at most.
 */
export function sleeplessClock(steadyMs: () => number, uptimeMs: () => number): () => number {
  let aheadMs = -Infinity;
  let askedAtMs = -Infinity;
  return () => {
    if (steadyMs() - askedAtMs >= uptimeEveryMs) {
      // The uptime first: what passes between the two readings must not count twice.
      const uptime = uptimeMs();
      askedAtMs = steadyMs();
      aheadMs = Math.max(aheadMs, uptime - askedAtMs);
    }
    return steadyMs() + aheadMs;
  };
}

/** One moment on both clocks. */
export interface Moment {
  readonly atMs: number;
  readonly wallMs: number;
}

export function momentOf(clock: Clock): Moment {
  return { atMs: clock.monotonicMs(), wallMs: clock.wallMs() };
}

/** Smaller differences are normal: the clock was corrected, or the process was interrupted between the two readings. */
const leastJumpMs = 500;

/**
 * How far the wall clock has gone ahead of the monotonic one between two moments; 0 = not noticeably. A machine that was paused
 * from outside, or restored from a snapshot, looks like this once somebody has set its clock; so does one whose clock was wrong.
 */
export function wallJumpMs(before: Moment, now: Moment): number {
  const jumpMs = now.wallMs - before.wallMs - (now.atMs - before.atMs);
  return jumpMs >= leastJumpMs ? jumpMs : 0;
}
