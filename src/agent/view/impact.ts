import { traitsOf } from '../../domain/action-table.ts';
import { isSlotMove } from '../../slots/view/advances.ts';
import { movedSlot } from '../../slots/view/moved-slots.ts';
import type { Observation } from '../../turn/observation.ts';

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
  const moved = movedSlot(done);
  const isRoutine = moved === null ? done.action.kind === 'publish_status' : moved.now.position >= moved.target;
  return { onSlots: traitsOf(done.action.kind).onlyRecords !== true, onPlan: isRoutine ? 'routine' : 'new' };
}

function together(a: Impact, b: Impact): Impact {
  return { onSlots: a.onSlots || b.onSlots, onPlan: a.onPlan === b.onPlan ? a.onPlan : 'new' };
}
