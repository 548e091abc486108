import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { ReasonOf } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { type LogicalSlot, type Slot, slotNameFromMemberName } from '../../domain/slot.ts';
import { configOf, findSlot, followedByName, freshLook, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { wantedPhysicalSlots } from './physical-slots.ts';
import { type NamedMember, usersOf } from './slot-users.ts';

// A standby list that somebody else has set, while no gate is configured. slotkeeper reports what it does to consumers, and
// never changes it (S8.12).

/** The names in such a list that make consumers wait. */
export type GateBlock = ReasonOf<'gate_blocks' | 'gate_awaits_primary'>;

/**
 * Why the consumer of this copy would wait after a promotion until somebody changes the list; null = it would not. A list with
 * the slots of other standbys is sound, because those get their slots when they follow the new primary. The present primary
 * follows only after a switchover, so its slot has a reason of its own, which delays no switchover.
 */
export function blockAfterPromotion(view: View, look: ServerLook, copy: LogicalSlot): GateBlock | null {
  const isMarked = (): boolean => copy.failover || followedByName(view).get(copy.name)?.report.failover === true;
  const isUsed = (name: string): boolean => wouldBeUsed(view, look, name);
  const afterFailover = blockOf(view, look, isMarked, isUsed);
  if (afterFailover === null) return null;
  const afterSwitchover = blockOf(view, look, isMarked, (name) => isUsed(name) || isOfPrimary(view, name));
  return afterSwitchover === null ? { ...afterFailover, code: 'gate_awaits_primary' } : afterFailover;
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

/** Whether another server would stream through this slot after a failover to this standby. */
function wouldBeUsed(view: View, look: ServerLook, name: string): boolean {
  const { keys } = view.consul;
  const here = findSlot(look, name);
  if (
    keys !== null &&
    usersOf(view.consul, view.self.name, name).some((user) => wouldFollow(view.self.name, keys, user, name))
  )
    return true;
  // Only this member streams through its own slot, even if that slot also exists on this server.
  const isOwn = name === look.settings.primarySlotName;
  if (isOwn && name === memberSlotIn(keys, view.self.name)) return false;
  if (isValid(here) && here.active) return true;
  // The primary shows the slot in use because of this standby.
  if (isOwn) return false;
  // A client without an agent shows only as a slot in use on the primary. Patroni creates the slots of its own members.
  const onPrimary = (currentStatus(keys) ?? view.memory.lastStatus)?.extras?.physical;
  if (onPrimary === undefined) return !isOfPrimary(view, name);
  const wouldExist = isValid(here) || wantedPhysicalSlots(view).has(name) || isOfPatroniMember(keys, name);
  return wouldExist && onPrimary.get(name)?.active === true;
}

/** Whether this member is a standby that would stream through `slot` from this server. */
function wouldFollow(self: string, keys: ClusterKeys, [name, { value }]: NamedMember, slot: string): boolean {
  if (value === null || isPrimary(keys, name) || value.tags.nostream) return false;
  // A restart is routine, and what its key says meanwhile may be incomplete.
  if (value.state !== 'running') return value.state === 'starting' || value.state === 'restarting';
  if ((value.extras?.primarySlotName ?? slot) !== slot) return false;
  const upstream = value.extras?.upstream ?? self;
  const isCascaded = upstream !== self && keys.members.has(upstream) && !isPrimary(keys, upstream);
  return !isCascaded;
}

/** The leader, or without one the member that last reported a primary. */
function isPrimary(keys: ClusterKeys, name: string): boolean {
  const leader = leaderName(keys);
  return leader === null ? keys.members.get(name)?.value?.role === 'primary' : name === leader;
}

/** Whether the present primary would stream through this slot as a standby. */
function isOfPrimary({ consul: { keys }, self }: View, slot: string): boolean {
  if (keys === null) return false;
  return [...keys.members].some(
    ([name, { value }]) =>
      name !== self.name &&
      isPrimary(keys, name) &&
      (memberSlotIn(keys, name) === slot || value?.extras?.primarySlotName === slot),
  );
}

function isOfPatroniMember(keys: ClusterKeys | null, slot: string): boolean {
  return [...(keys?.patroniCandidates?.keys() ?? [])].some((name) => slotNameFromMemberName(name) === slot);
}
