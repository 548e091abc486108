/** Long operations on a server's data. `replay` and `decode` are later stages of a restore. */
export const operations = ['clone', 'rewind', 'restore', 'replay', 'decode', 'upgrade'] as const;
export type Operation = (typeof operations)[number];

/** One measurement of such an operation. */
export interface Measured {
  readonly doneBytes: number;
  /** Null = not known. */
  readonly totalBytes: number | null;
  /** The present stage of work that has several. */
  readonly operation?: Operation;
}

export const nothingMeasured: Measured = { doneBytes: 0, totalBytes: null };

/** How far an operation is. It is only shown: no decision depends on it. */
export interface Progress extends Measured {
  readonly operation: Operation;
  /** The member that the data comes from; null = a backup, or the member's own data. */
  readonly source: string | null;
  /** Null = not known yet. */
  readonly bytesPerSecond: number | null;
}

/** An upgrade runs while the agent is stopped, so its command publishes the progress itself. */
export interface UpgradeProgress extends Progress {
  readonly atWallMs: number;
}

/** The recent measurements, oldest first. */
export type Measurements = readonly (Measured & { readonly atMs: number })[];

/** The rate is the average over this time. */
const windowMs = 30_000;

/** A count that goes back belongs to another attempt. That has a rate of its own, and so has each stage. */
export function withMeasurement(before: Measurements, measured: Measured, atMs: number): Measurements {
  const last = before.at(-1);
  const isSameAttempt = measured.doneBytes >= (last?.doneBytes ?? 0) && measured.operation === last?.operation;
  // The time before the first byte, such as the wait for a checkpoint, says nothing about the rate.
  const earlier = isSameAttempt ? before.filter(({ doneBytes }) => doneBytes > 0) : [];
  const recent = earlier.filter((one, at) => atMs - one.atMs <= windowMs || at === earlier.length - 1);
  return [...recent, { ...measured, atMs }];
}

export function progressFrom(operation: Operation, source: string | null, measurements: Measurements): Progress {
  const [first, last] = [measurements[0], measurements.at(-1)];
  const { doneBytes, totalBytes } = last ?? nothingMeasured;
  const bytesPerSecond =
    first === undefined || last === undefined || last.atMs <= first.atMs
      ? null
      : Math.round(((doneBytes - first.doneBytes) * 1_000) / (last.atMs - first.atMs));
  // The total is an estimate.
  return {
    operation,
    source,
    doneBytes,
    totalBytes: totalBytes === null ? null : Math.max(totalBytes, doneBytes),
    bytesPerSecond,
  };
}

/** Rounded down, so that 100 means that everything is copied; null = the total is not known. */
export function percentOf({ doneBytes, totalBytes }: Measured): number | null {
  if (totalBytes === null) return null;
  return doneBytes >= totalBytes ? 100 : Math.floor((doneBytes * 100) / totalBytes);
}

/** Null = the total or the rate is not known, or nothing is being copied. */
export function secondsLeftOf({ doneBytes, totalBytes, bytesPerSecond }: Progress): number | null {
  if (totalBytes === null || bytesPerSecond === null || bytesPerSecond === 0) return null;
  return Math.ceil(Math.max(0, totalBytes - doneBytes) / bytesPerSecond);
}

const usualPollMs = 1_000;

/** The pause after a measurement that took this long. Measuring a large directory must not slow down the copy. */
export function measuringPauseMs(tookMs: number): number {
  return Math.max(usualPollMs, 20 * tookMs);
}

/** Whether a line of progress is due between two ages of an operation: at 10 s, at 30 s, every minute, and later every ten. */
export function isLineDue(ageBeforeMs: number, ageMs: number): boolean {
  return linesUntil(ageMs) > linesUntil(ageBeforeMs);
}

function linesUntil(ageMs: number): number {
  const minutes = Math.floor(ageMs / 60_000);
  return Number(ageMs >= 10_000) + Number(ageMs >= 30_000) + Math.min(minutes, 10) + Math.floor(minutes / 10);
}
