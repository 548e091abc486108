import type { Action } from '../../domain/action.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot, type Slot, tableSyncSlotPattern } from '../../domain/slot.ts';
import { walHolderName } from '../../domain/template.ts';
import { type Xid, xidPrecedes } from '../../domain/xid.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, findSlot, isIgnored, isTouched, slotFailure } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from '../view/cluster-slots.ts';
import { nativeOrphans } from '../view/native.ts';
import { templateSlots } from '../view/templates.ts';
import { hasRoom } from './budget.ts';
import { dropUnused } from './drop-unused.ts';

/** An attempt fails if an advance of its source was still running. A lasting failure must not stop the synchronisation. */
const anchorAttempts = 4;

/**
 * Drops slots that PostgreSQL did not create and that block its synchronisation, whatever `drop_extra_slots` says. The primary
 * has them, and PostgreSQL creates them here again.
 */
export function planOrphans(view: View, look: ServerLook): readonly Intent[] {
  const orphans = nativeOrphans(view, look);
  const anchor = anchorAction(view, look, orphans);
  return anchor !== null ? [act(anchor)] : orphans.map((slot) => dropOrphan(view, slot));
}

/**
 * Creates the anchor: a copy of the oldest slot here, made before the blocking slots are dropped. PostgreSQL takes over a slot
 * only if this standby still has the WAL and catalog rows that the slot needs. A slot of any name that holds them is enough.
 * Without one, a slot with an absent consumer would never be taken over. Null = the anchor exists, can't be made, or is not
 * needed.
 */
function anchorAction(view: View, look: ServerLook, orphans: readonly Slot[]): Action | null {
  // An anchor that is being created or dropped holds nothing. The action then waits for its lane, and so do the drops.
  const isChanging = isTouched(view, walHolderName);
  if (!isChanging && (findSlot(look, walHolderName) !== undefined || !hasRoom(look, 1))) return null;
  if ((slotFailure(view, 'copy_from_template', walHolderName)?.count ?? 0) >= anchorAttempts) return null;
  const whole = orphans.filter((slot) => slot.type === 'logical').filter(isWhole);
  const first = whole.find((slot) => isDropped(view, slot));
  if (first === undefined) return null;
  // A slot that is in use now is dropped later. A template may advance before PostgreSQL has synchronised.
  const oldest = [...whole, ...templateSlots(look).filter(isWhole)].reduce(
    (old, slot) => (xidPrecedes(slot.catalogXmin, old.catalogXmin) ? slot : old),
    first,
  );
  const { database, plugin } = oldest;
  const target = oldest.confirmedFlushLsn;
  return { kind: 'copy_from_template', slot: walHolderName, template: oldest.name, database, plugin, target };
}

/** Whether slots are about to be dropped here, so that PostgreSQL can create its own from what the others hold. */
export function isMakingWay(view: View, look: ServerLook): boolean {
  return nativeOrphans(view, look).some((slot) => isDropped(view, slot) || isTouched(view, slot.name));
}

export type WholeSlot = LogicalSlot & {
  readonly restartLsn: Lsn;
  readonly confirmedFlushLsn: Lsn;
  readonly catalogXmin: Xid;
};

/** Whether a copy of the slot would hold the same WAL and catalog rows. */
export function isWhole(slot: LogicalSlot): slot is WholeSlot {
  const isHolding = slot.confirmedFlushLsn !== null && slot.restartLsn !== null && slot.catalogXmin !== null;
  return isHolding && invalidationOf(slot) === null && slot.walOnDisk !== false;
}

function isDropped(view: View, slot: Slot): boolean {
  return dropOrphan(view, slot).kind === 'act';
}

function dropOrphan(view: View, slot: Slot): Intent {
  const subject = `slot ${slot.name}`;
  const kept = keptOrphanBecause(view, slot);
  if (kept !== null) return hold(subject, { code: 'stops_synchronisation', cause: kept });
  if (view.consul.contact.kind !== 'good') return hold(subject, { code: 'consul_silent' });
  return dropUnused(view, slot, { code: 'made_by_postgres' });
}

/** Why a blocking slot is left to an operator; null = the agent drops it. */
export function keptOrphanBecause(view: View, slot: Slot): Reason | null {
  if (slot.type === 'physical') return { code: 'is_physical' };
  if (configOf(view) === null) return { code: 'no_config' };
  if (isIgnored(configOf(view), slot)) return { code: 'ignored' };
  const { look } = view.local;
  if (look !== null && isConsumersOwn(view.ledger, look, slot)) return { code: 'made_by_consumer' };
  if (tableSyncSlotPattern.test(slot.name)) return { code: 'first_copy_of_table' };
  return slot.active || slot.temporary ? { code: 'in_use' } : null;
}
