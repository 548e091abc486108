import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isToBeMarked } from '../view/marks.ts';
import { nativeSince } from '../view/method.ts';
import { mayPublish } from './leader-key.ts';
import { followedOnPrimary } from './status.ts';

/**
 * PostgreSQL's own slot synchronisation needs the `failover` mark on existing slots, which somebody must set on the primary.
 * slotkeeper never removes a mark.
 */
export function planNativePrimary(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || majorOf(look.versionNum) < nativeSince || !mayPublish(view)) return [];
  if (view.config === null || view.ledger === null) return [];
  const followed = followedOnPrimary(view, look);
  return [
    ...followed.filter((slot) => !slot.failover && isToBeMarked(view, look, slot.name)).flatMap(mark),
    ...takeBack(view, look, followed),
  ];
}

function mark(slot: LogicalSlot): readonly Intent[] {
  if (invalidationOf(slot) !== null) return [];
  // PostgreSQL waits until nobody uses the slot. Its consumer would find the slot in use meanwhile.
  if (slot.active) return [hold(`slot ${slot.name}`, { code: 'in_use_before_mark' })];
  return [act({ kind: 'set_failover', slot: slot.name, failover: true })];
}

/**
 * Resets what slotkeeper set here while this server was a standby. The setting does no harm on a primary and is needed after the
 * next switchover. So it is reset only when no slot is left for PostgreSQL to synchronise.
 */
function takeBack(view: View, look: ServerLook, followed: readonly LogicalSlot[]): readonly Intent[] {
  const name = 'sync_replication_slots';
  if (view.ledger?.settingsSet.includes(name) !== true || look.settings.syncReplicationSlots !== true) return [];
  if (followed.some((slot) => slot.failover || isToBeMarked(view, look, slot.name))) return [];
  if (configOf(view)?.failoverSlots.method === 'native') return [];
  const why = 'PostgreSQL no longer synchronizes any slot';
  return [act({ kind: 'alter_settings', changes: [{ name, value: null }], why })];
}
