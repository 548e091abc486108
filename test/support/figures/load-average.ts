import { loadavg } from 'node:os';

/** The time constant of the kernel's one-minute load average. */
const decaySeconds = 60;

/**
 * The mean load during a period, from evenly spaced readings of the one-minute average. That average still contains what ran before the
 * period, and lags behind what runs in it. Its change over the period corrects both.
 */
export function meanLoadOf(readings: readonly number[], seconds: number): number {
  const mean = readings.reduce((sum, reading) => sum + reading, 0) / readings.length;
  return Math.max(0, mean + (decaySeconds * (readings.at(-1)! - readings[0]!)) / seconds);
}

/** Returns a function that ends the watch, and gives the mean load since its start. */
export function watchLoad(): () => number {
  const readings = [loadavg()[0]!];
  const fromMs = performance.now();
  const timer = setInterval(() => readings.push(loadavg()[0]!), 1_000).unref();
  return () => {
    clearInterval(timer);
    // The kernel updates the average only every five seconds.
    return meanLoadOf([...readings, loadavg()[0]!], Math.max(5, (performance.now() - fromMs) / 1_000));
  };
}
