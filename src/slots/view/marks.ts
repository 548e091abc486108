import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { configOf, slotFailure } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { nativeSince } from './method.ts';

/** Whether this primary should mark the slot with `failover`, for PostgreSQL's own synchronisation. */
export function isToBeMarked(view: View, look: ServerLook, name: string): boolean {
  if (majorOf(look.versionNum) < nativeSince) return false;
  const config = configOf(view);
  if (config === null) return false;
  const { slots, failoverSlots } = config;
  const declared = slots.get(name);
  const isDeclared = declared?.type === 'logical' && declared.failover === true;
  return failoverSlots.method === 'native' || isDeclared || view.memory.native.marked.includes(name);
}

/**
 * Whether standbys must leave the slot to PostgreSQL's own synchronisation: it has the `failover` mark or gets it soon. Published
 * before the change, so that no standby creates a copy that would block the synchronisation.
 */
export function isMarkedSoon(view: View, look: ServerLook, slot: LogicalSlot): boolean {
  if (slot.failover) return true;
  if (slot.active || invalidationOf(slot) !== null || !isToBeMarked(view, look, slot.name)) return false;
  return slotFailure(view, 'set_failover', slot.name) === undefined;
}
