import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import type { ReasonOf } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot, Slot } from '../../domain/slot.ts';
import { configOf, findSlot, followedByName, freshLook, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { wantedPhysicalSlots } from './physical-slots.ts';

// A standby list that somebody else has set, while no gate is configured. slotkeeper reports what it does to consumers, and
// never changes it (S8.12).

/** The names in such a list that make consumers wait. */
export type GateBlock = ReasonOf<'gate_blocks'>;

/**
 * Why the consumer of this copy would wait after a promotion until somebody changes the list; null = it would not. A list with
 * the slots of other standbys is sound, because those get their slots when they follow the new primary.
 */
export function blockAfterPromotion(view: View, look: ServerLook, copy: LogicalSlot): GateBlock | null {
  const isMarked = (): boolean => copy.failover || followedByName(view).get(copy.name)?.report.failover === true;
  return blockOf(view, look, isMarked, (name) => wouldBeUsed(view, look, name));
}

export function namesInList({ settings }: ServerLook, setting: GateBlock['setting']): readonly string[] {
  const names =
    setting === 'synchronized_standby_slots'
      ? settings.synchronizedStandbySlots
      : settings.failoverSlotsExtension?.standbySlotNames;
  return names ?? [];
}

/** What the consumers of this primary wait for now; null = nothing. */
export function blockOnPrimary(view: View, look: ServerLook): GateBlock | null {
  const isInUse = (name: string): boolean => {
    const slot = findSlot(look, name);
    return isValid(slot) && slot.active;
  };
  if (look.role !== 'primary' || !look.slots.some(({ type }) => type === 'logical')) return null;
  return blockOf(view, look, () => logicalSlots(look).some(({ failover }) => failover), isInUse);
}

/** Remembers since when they wait, because a standby that restarts is no problem. */
export function rememberForeignGate(view: View): View {
  const look = freshLook(view.local);
  if (look === null) return view;
  const { gate } = view.memory;
  const blockedSinceMs = blockOnPrimary(view, look) === null ? null : (gate.blockedSinceMs ?? view.nowMs);
  if (blockedSinceMs === gate.blockedSinceMs) return view;
  return { ...view, memory: { ...view.memory, gate: { ...gate, blockedSinceMs } } };
}

/** PostgreSQL's list applies to failover slots, and needs every name. The extension's applies to all slots, and may need fewer. */
function blockOf(
  view: View,
  { settings }: ServerLook,
  hasFailover: () => boolean,
  confirms: (name: string) => boolean,
): GateBlock | null {
  if (configOf(view)?.failoverSlots.standbySlotNames !== null) return null;
  const lackingIn = (names: readonly string[] | null): readonly string[] =>
    (names ?? []).filter((name) => !confirms(name));
  const lacking = lackingIn(settings.synchronizedStandbySlots);
  if (lacking.length > 0 && hasFailover())
    return { code: 'gate_blocks', setting: 'synchronized_standby_slots', slots: lacking };
  if (settings.failoverSlotsExtension === null) return null;
  const { standbySlotNames: names, standbySlotsMinConfirmed: required } = settings.failoverSlotsExtension;
  const slots = lackingIn(names);
  const spare = required === -1 ? 0 : Math.max(0, names.length - required);
  return slots.length > spare ? { code: 'gate_blocks', setting: 'pg_failover_slots.standby_slot_names', slots } : null;
}

function isValid(slot: Slot | undefined): slot is Slot {
  return slot !== undefined && slot.walStatus !== 'lost';
}

/** Whether another server would stream through this slot after a promotion here. */
function wouldBeUsed(view: View, look: ServerLook, name: string): boolean {
  const { keys } = view.consul;
  const isOfMember = [...(keys?.members ?? [])].some(
    ([member, { value }]) =>
      member !== view.self.name && (memberSlotIn(keys, member) === name || value?.extras?.primarySlotName === name),
  );
  if (isOfMember) return true;
  // Only this member streams through the slot that has its name, even if that slot also exists on this server.
  if (name === look.settings.primarySlotName && name === memberSlotIn(keys, view.self.name)) return false;
  if (isValid(findSlot(look, name)) || wantedPhysicalSlots(view).has(name)) return true;
  // A standby without an agent shows only as a slot on the primary. Without a leader, those are unknown.
  return name !== look.settings.primarySlotName && (currentStatus(keys)?.extras?.physical.has(name) ?? true);
}
