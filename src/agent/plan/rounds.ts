import type { Action } from '../../domain/action.ts';
import { isAdvance } from '../../slots/view/advances.ts';
import type { Hold } from '../../turn/intent.ts';
import type { View } from '../../turn/view.ts';
import { standsForMs } from './pace.ts';

const leastInRound = 16;
/** Slow advances delay the other slots no longer than this. */
const longestRoundMs = 3_000;
const longestStandMs = 1_000;

/**
 * Whether many logical slots have just begun to advance. Further advances wait for them. Otherwise the rounds would split into
 * ever smaller batches, each with its own turns and statements.
 */
export function isInRound({ running, nowMs }: View): boolean {
  let count = 0;
  for (const { action, sinceMs } of running.values())
    if (action.kind === 'advance_logical_slot' && nowMs - sinceMs < longestRoundMs) count += 1;
  return count >= leastInRound;
}

/** `standsForMs`, except that a round alone is no reason to plan at every tick: its end is an observation. */
export function standsDespiteAdvances(view: View, actions: readonly Action[], holds: readonly Hold[]): number {
  return isInRound(view) && [...view.running.values()].every(({ action }) => isAdvance(action))
    ? Math.min(longestStandMs, standsForMs({ ...view, running: new Map() }, actions, holds))
    : standsForMs(view, actions, holds);
}
