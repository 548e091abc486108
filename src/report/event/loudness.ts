/** The log level of a trouble, which rises with its age. */
export type Loudness = 'info' | 'warn' | 'error';

/** Trouble that ends within this time was part of a restart, of a change of the leader, or of making a slot. */
export const settledMs = 5_000;
/** Younger trouble usually ends by itself: a reload, a restart, a new leader. */
const warnAfterMs = 10_000;
const errorAfterMs = 60_000;

export function loudnessOf(ageMs: number): Loudness {
  if (ageMs < warnAfterMs) return 'info';
  return ageMs < errorAfterMs ? 'warn' : 'error';
}

/**
 * Whether a trouble that goes on is logged again: when it grows louder, and then each time its age has doubled, so
 * that a log of a whole night has a dozen lines of it and not one per turn.
 */
export function isSaidAgain(ageBeforeMs: number, ageMs: number): boolean {
  return stepOf(ageMs) > stepOf(ageBeforeMs);
}

function stepOf(ageMs: number): number {
  if (ageMs < warnAfterMs) return 0;
  return ageMs < errorAfterMs ? 1 : 2 + Math.floor(Math.log2(ageMs / errorAfterMs));
}

/** The log level for a slot that is not usable. It is not urgent, because only the next failover would need the slot. */
export function slotLoudnessOf(ageMs: number): 'debug' | Loudness {
  if (ageMs < settledMs) return 'debug';
  return ageMs < errorAfterMs ? 'info' : 'warn';
}
