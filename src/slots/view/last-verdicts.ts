import { slotsToKeep } from '../../cluster/slot-risk.ts';
import type { ServerLook } from '../../domain/server.ts';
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
  return asStandby.verdicts.filter(
    ({ slot, type, verdict }) => type === 'logical' && (verdict.kind !== 'ready' || hasValidCopy(look, slot)),
  );
}

/**
 * Without a leader: of how many slots this standby has no copy. It knows that also if it cannot verify its copies, as after a
 * restart of the agent. Null = unknown.
 */
export function absentSlots(view: View): number | null {
  const look = freshLook(view.local);
  if (mandateOf(view.self).promotes || followedSlots(view) !== null || look?.role !== 'standby') return null;
  const wanted = slotsToKeep(view.consul.keys?.status?.value);
  return wanted.length === 0 ? null : wanted.filter((slot) => !hasValidCopy(look, slot)).length;
}

function hasValidCopy(look: ServerLook, slot: string): boolean {
  const copy = findSlot(look, slot);
  return copy?.type === 'logical' && invalidationOf(copy) === null;
}
