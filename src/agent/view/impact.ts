// Which work an observation is worth: deriving the slots' state again, planning again, or polling the server. What depends on the
// kind of an action is a column of `domain/action-table.ts`. Any other observation is worth a whole turn.
//
// `refreshedIfNoNews` asks a different question, and asks it first: whether an observation differs from the View at all.

import { traitsOf } from '../../domain/action-table.ts';
import type { Done, Outcome } from '../../domain/action.ts';
import { isSlotMove } from '../../slots/view/advances.ts';
import { movedSlot } from '../../slots/view/moved-slots.ts';
import type { Observation } from '../../turn/observation.ts';
import { reportsPromptly } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** What an observation can change, and so which work of a turn is worth doing. */
export interface Impact {
  /** Whether the slots' memory and verdicts must be derived again. A write to Consul counts only once the watch shows it. */
  readonly onSlots: boolean;
  /**
   * `none`: an action has started, and there is nothing to plan until it ends. `routine`: an action has only moved positions, as
   * planned, so the plan stays unless a verdict has changed.
   */
  readonly onPlan: 'none' | 'routine' | 'new';
}

const none: Impact = { onSlots: false, onPlan: 'none' };
const full: Impact = { onSlots: true, onPlan: 'new' };

export function impactOf(observation: Observation): Impact {
  if (observation.kind === 'batch') {
    const [first = none, ...others] = observation.parts.map(impactOf);
    return others.reduce(together, first);
  }
  if (observation.kind === 'started') {
    const { action } = observation;
    return { onSlots: !isSlotMove(action) && traitsOf(action.kind).onlyRecords !== true, onPlan: 'none' };
  }
  if (observation.kind !== 'outcome' || observation.outcome.kind === 'failed') return full;
  const { done } = observation.outcome;
  const traits = traitsOf(done.action.kind);
  const isAsPlanned = traits.isRoutine === true && !hasStoppedShort(done);
  return { onSlots: traits.onlyRecords !== true, onPlan: isAsPlanned ? 'routine' : 'new' };
}

/** Whether an advance has ended before its target. */
function hasStoppedShort(done: Done): boolean {
  const moved = movedSlot(done);
  return moved !== null && moved.now.position < moved.target;
}

function together(a: Impact, b: Impact): Impact {
  return { onSlots: a.onSlots || b.onSlots, onPlan: a.onPlan === b.onPlan ? a.onPlan : 'new' };
}

/** Whether the agent must poll the server at once after this outcome. */
export function needsPollAfter(outcome: Outcome, view: View): boolean {
  if (outcome.kind === 'failed') return traitsOf(outcome.action.kind).needsPoll;
  const moved = movedSlot(outcome.done);
  if (moved === null) return traitsOf(outcome.done.action.kind).needsPoll;
  // The advance stopped where replay ended, and replay may have continued. Or another process has moved the slot further.
  const hasMissedTarget = moved.now.position !== moved.target;
  return hasMissedTarget || reportsPromptly(view);
}
