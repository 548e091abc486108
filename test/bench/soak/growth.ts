import { seriesOf, type Series } from '../../support/figures/statistics.ts';

export interface Growth {
  /** The second sixth of the run. The first is left out, because heaps and `pg_wal` reach their size in it. */
  readonly early: Series;
  /** The last sixth. */
  readonly late: Series;
  readonly grows: boolean;
}

/**
 * A series grows if both its median and its minimum rise by more than `tolerance`. A leak lifts both, whereas the cycle of a garbage
 * collector or of checkpoints can shift the median alone. Throws with fewer than six samples.
 */
export function growthOf(samples: readonly number[], tolerance: number): Growth {
  const sixth = Math.floor(samples.length / 6);
  if (sixth === 0) throw new Error(`growth cannot be judged from ${samples.length} samples; it takes at least 6`);
  const [early, late] = [seriesOf(samples.slice(sixth, 2 * sixth)), seriesOf(samples.slice(-sixth))];
  return { early, late, grows: late.median - early.median > tolerance && late.min - early.min > tolerance };
}
