import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { PhysicalSlot } from '../../domain/slot.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { isIgnored, isTransient, physicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { wantedPhysicalSlots } from '../view/physical-slots.ts';
import { dropUnused } from './drop-unused.ts';

/** The drop of an invalidated slot, or what it waits for. The slot is then created like any missing one. */
export interface Replacement {
  readonly slot: PhysicalSlot;
  readonly cause: Reason;
  readonly intent: Intent;
}

/**
 * Replaces invalidated member slots and declared physical slots. They retain neither WAL nor rows, so the drop loses nothing,
 * whoever created them. PostgreSQL 16 and 17 still stream through them; that stream is terminated (FACTS 2).
 */
export function physicalReplacements(view: View, look: ServerLook): readonly Replacement[] {
  return physicalSlots(look).flatMap((slot) => {
    if (slot.invalidation === undefined || !isNeeded(view, slot)) return [];
    const invalidated: Reason = { code: 'invalidated', on: null, by: slot.invalidation };
    const cause: Reason = { code: 'recreated', cause: invalidated };
    const drop = dropUnused(view, { ...slot, active: false }, cause);
    const intent =
      drop.kind === 'act' && drop.action.kind === 'drop_slot' ? act({ ...drop.action, ifInvalidated: true }) : drop;
    return [{ slot, cause, intent }];
  });
}

/** An absent member gets its new slot when it returns. Until then the slot would only retain WAL that follows a gap. */
function isNeeded(view: View, slot: PhysicalSlot): boolean {
  const use = wantedPhysicalSlots(view).get(slot.name);
  if (use === undefined || isTransient(slot) || isIgnored(view.config, slot)) return false;
  return use !== 'unknown' || slot.active || view.config?.slots.has(slot.name) === true;
}
