import { wantedSlotHistory } from '../../src/slots/plan/slot-history.ts';
import type { View } from '../../src/turn/view.ts';

/** The View once `slot_history` has what the agent wants to write. A primary drops a slot only then. */
export function withDropsRecorded(view: View): View {
  const lastSlotHistory = wantedSlotHistory(view) ?? view.memory.lastSlotHistory;
  return { ...view, memory: { ...view.memory, lastSlotHistory } };
}
