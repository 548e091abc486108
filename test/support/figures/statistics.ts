/** `over`: the measurement was given up at this value. */
export type Sample = number | { readonly over: number };

export interface Series<Value extends Sample = number> {
  readonly samples: number;
  readonly min: Value;
  /** The mean of the two middle samples, if their number is even. */
  readonly median: Value;
  /** By nearest rank, so that it equals the maximum below 20 samples. */
  readonly p95: Value;
  readonly max: Value;
}

export function valueOf(sample: Sample): number {
  return typeof sample === 'number' ? sample : sample.over;
}

/** Throws without samples. A sample that was given up could have been of any size, so every rank from it on is a lower bound. */
export function seriesOf(samples: readonly number[]): Series;
export function seriesOf(samples: readonly Sample[]): Series<Sample>;
export function seriesOf(samples: readonly Sample[]): Series<Sample> {
  const { length } = samples;
  if (length === 0) throw new Error('nothing was measured');
  const sorted = samples.toSorted((a, b) => valueOf(a) - valueOf(b));
  const at = (lower: number, upper = lower): Sample => {
    const value = (valueOf(sorted[lower]!) + valueOf(sorted[upper]!)) / 2;
    return sorted.slice(0, upper + 1).every((one) => typeof one === 'number') ? value : { over: value };
  };
  const [median, p95] = [at((length - 1) >> 1, length >> 1), at(Math.ceil(0.95 * length) - 1)];
  return { samples: length, min: at(0), median, p95, max: at(length - 1) };
}

export function round(value: number, digits = 1): number {
  return Number(value.toFixed(digits));
}
