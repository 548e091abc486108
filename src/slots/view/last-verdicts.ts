import { invalidationOf, type SlotVerdict } from '../../domain/slot.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { findSlot, followedSlots, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/**
 * Without a leader: this standby's verdicts from when it last knew the primary's slots, by which an operator chooses
 * the standby to promote. A copy that has been dropped or invalidated since is left out. Null = there are none.
 */
export function lastVerdicts(view: View): readonly SlotVerdict[] | null {
  const { asStandby } = view.memory;
  const look = freshLook(view.local);
  if (mandateOf(view.self).promotes || followedSlots(view) !== null) return null;
  if (look?.role !== 'standby' || asStandby?.timeline !== look.timeline || asStandby.verdicts.length === 0) return null;
  return asStandby.verdicts.filter(({ slot, type, verdict }) => {
    const copy = findSlot(look, slot);
    return (
      type === 'logical' && (verdict.kind !== 'ready' || (copy?.type === 'logical' && invalidationOf(copy) === null))
    );
  });
}
