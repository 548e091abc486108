import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { leaderName } from '../../domain/cluster.ts';
import { type Lsn, maxKnownLsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import { positionOf, type ServerLook } from '../../domain/server.ts';
import type { PhysicalSlot } from '../../domain/slot.ts';
import { toldPosition } from '../../turn/failsafe-acceptance.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { failsafePositionOf } from '../../turn/lead-facts.ts';
import {
  configOf,
  findSlot,
  freshLook,
  holdsLeader,
  isIgnored,
  isTransient,
  physicalSlots,
} from '../../turn/select.ts';
import { agreedTerm } from '../../turn/tenure.ts';
import type { Memory, View } from '../../turn/view.ts';
import { type SlotUse, wantedPhysicalSlots } from '../view/physical-slots.ts';
import { invalidSlots, wasAskedFor } from '../view/retirement.ts';
import { isForMembersElsewhere, isOwnSlot, type NamedMember, usersOf } from '../view/slot-users.ts';
import { hasRoom, roomReason } from './budget.ts';
import { slotOfPromotedSite, slotsOfDepartedClients } from './departed-clients.ts';
import { dropUnused } from './drop-unused.ts';
import { physicalReplacements } from './invalidated-physical.ts';
import { severalPrimaries } from './leader-key.ts';

/** An idle physical slot only holds WAL, so moving it now and then is enough. */
const advanceEveryMs = 5_000;

/** Declared physical slots exist on standbys too, so that their clients find them after a failover. */
export function planStandbyPhysicalSlots(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || view.config === null || view.ledger === null || severalPrimaries(view) !== null)
    return [];
  const intents: Intent[] = physicalReplacements(view, look).map(({ intent }) => intent);
  const wanted = wantedPhysicalSlots(view);
  for (const name of wanted.keys()) {
    if (findSlot(look, name) !== undefined) continue;
    intents.push(
      hasRoom(look, 1) ? act({ kind: 'create_physical_slot', slot: name }) : hold(`slot ${name}`, roomReason(look)),
    );
  }
  for (const slot of physicalSlots(look)) {
    const isOurs = view.ledger.slots.get(slot.name)?.made === true;
    const isDeclared = view.config.slots.has(slot.name) && !view.self.tags.nofailover;
    if (!isOurs || isDeclared || wanted.has(slot.name) || isTransient(slot) || isIgnored(view.config, slot)) continue;
    if (mayBeKeptByLeader(view, slot.name)) continue;
    intents.push(dropUnused(view, slot, { code: 'nobody_streams' }));
  }
  return intents;
}

/**
 * Drops member slots that still hold an xmin after their member has moved to another upstream. Nothing else would move that xmin,
 * and dead rows would stay on the primary (FACTS 2). The slot is then created again without one. On a primary,
 * `planPrimaryDrops` does this.
 */
export function planForgottenXmin(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby') return [];
  const drop = (slot: PhysicalSlot): Intent => dropUnused(view, slot, { code: 'xmin_left_behind' });
  // Nothing else would create these again, and their members need them after the next change of roles.
  const replacements = handMadeMemberSlots(view, look)
    .filter((slot) => holdsXmin(slot) && view.config?.failoverSlots.dropExtraSlots === true)
    .map(drop)
    .map((intent) =>
      intent.kind === 'act' && intent.action.kind === 'drop_slot'
        ? act({ ...intent.action, andRecreate: true })
        : intent,
    );
  const wanted = new Set([...slotsWithForgottenXmin(view, look), ...slotsOfDepartedClients(view, look)]);
  return [...[...wanted].map(drop), ...replacements];
}

/**
 * A standby's slots that an operator created for members that now stream elsewhere, as on a former primary. They are kept for the
 * next change of roles, and follow their members like declared ones.
 */
export function handMadeMemberSlots(view: View, look: ServerLook): readonly PhysicalSlot[] {
  if (look.role !== 'standby' || view.ledger === null || severalPrimaries(view) !== null) return [];
  const isDroppedAnyway = ({ name }: PhysicalSlot): boolean =>
    view.ledger?.slots.get(name)?.made === true && view.config?.slots.has(name) !== true;
  return physicalSlots(look).filter(
    (slot) =>
      !slot.active &&
      !wantedPhysicalSlots(view).has(slot.name) &&
      !isIgnored(view.config, slot) &&
      !isDroppedAnyway(slot) &&
      isForMembersElsewhere(view, look, slot),
  );
}

export function holdsXmin({ xmin, catalogXmin }: PhysicalSlot): boolean {
  return xmin !== null || catalogXmin !== null;
}

/** On a primary, only slots that slotkeeper made. */
export function slotsWithForgottenXmin(view: View, look: ServerLook): readonly PhysicalSlot[] {
  if (!holdsMemberSlots(view, look)) return [];
  return [...wantedPhysicalSlots(view)].flatMap(([name, use]) => {
    const slot = findSlot(look, name);
    if (slot?.type !== 'physical' || !isForgotten(view, look, slot, use)) return [];
    return look.role === 'standby' || view.ledger?.slots.get(name)?.made === true ? [slot] : [];
  });
}

/** The leader decides when a declared slot or the slot of an absent member ends, and its `status` may lag behind the configuration. */
function mayBeKeptByLeader(view: View, name: string): boolean {
  const status = view.consul.keys?.status;
  if (view.self.tags.nofailover || name === memberSlotIn(view.consul.keys, view.self.name)) return false;
  return status?.value == null || status.problem !== null || wasAskedFor(view, name) || invalidSlots(view).has(name);
}

/** Whether it is known who leads, and so who streams from where; false during a promotion. */
function holdsMemberSlots(view: View, look: ServerLook): boolean {
  const { keys } = view.consul;
  const isLed = keys !== null && leaderName(keys) !== null && view.consul.contact.kind === 'good';
  return isLed && holdsLeader(view) === (look.role === 'primary');
}

function isForgotten(view: View, look: ServerLook, slot: PhysicalSlot, use: SlotUse): boolean {
  if (use === 'here' || slot.active || !holdsXmin(slot)) return false;
  if (slot.invalidation !== undefined || isTransient(slot) || isIgnored(configOf(view), slot)) return false;
  if (use === 'unknown') return isForMembersElsewhere(view, look, slot);
  return usersOf(view.consul, view.self.name, slot.name).every(([, { value, session }]) => {
    if (value === null) return false;
    const upstream = value.extras?.upstream ?? null;
    return session !== null && upstream !== view.self.name && (value.role !== 'replica' || upstream !== null);
  });
}

/**
 * Advances idle physical slots. A member's slot follows that member's position, on every server from which the member does not
 * stream. Other slots on standbys follow their position on the primary.
 */
export function planPhysicalAdvances(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look === null || severalPrimaries(view) !== null) return [];
  if (look.role === 'primary' && !holdsLeader(view) && agreedTerm(view) === null) return [];
  const intents: Intent[] = [];
  const retiring = currentStatus(view.consul.keys)?.extras?.retiring?.keys() ?? [];
  const others =
    look.role === 'standby' ? [...retiring, ...handMadeMemberSlots(view, look).map(({ name }) => name)] : [];
  for (const name of new Set([...wantedPhysicalSlots(view).keys(), ...others])) {
    const slot = findSlot(look, name);
    if (slot?.type !== 'physical' || slot.active || slot.restartLsn === null || slot.invalidation !== undefined)
      continue;
    const target = targetOf(view, look, name);
    if (target === null || target <= slot.restartLsn) continue;
    const last = view.memory.slots.get(name)?.lastAdvance ?? null;
    if (last !== null && view.nowMs - last.endedAtMs < advanceEveryMs) continue;
    intents.push(act({ kind: 'advance_physical_slot', slot: name, target }));
  }
  return intents;
}

/**
 * The member's own report and the published position are both on that member's disk, so the further one is newer. If two members
 * share a slot, the position of the one behind counts.
 */
function targetOf(view: View, look: ServerLook, name: string): Lsn | null {
  const here = positionOf(look);
  if (here === null) return null;
  // That site has written this WAL itself.
  if (name === slotOfPromotedSite(view, look)) return here;
  const ofMembers = usersOf(view.consul, view.self.name, name).map((member) => toldByMember(view.memory, member));
  if (ofMembers.length === 0 && isOwnSlot(view, look, name)) return here;
  const published = look.role === 'standby' ? currentStatus(view.consul.keys)?.slots.get(name) : undefined;
  const isShared = ofMembers.length > 1;
  if (isShared && ofMembers.includes(null)) return null;
  const told = look.role === 'standby' ? toldPosition(view, name) : null;
  const known = [...ofMembers, published ?? null, told].filter((lsn) => lsn !== null);
  return known.length === 0 ? null : minLsn(known.reduce(isShared ? minLsn : maxLsn), here);
}

/**
 * The replayed position counts, because it can't be lost; a Patroni publishes only `xlog_location`. While Consul is down, the
 * received position counts that a member reports when it agrees. PostgreSQL itself moves the slot of a streaming standby to that
 * position.
 */
function toldByMember(memory: Memory, [name, { value }]: NamedMember): Lsn | null {
  const inKey = value?.replayLsn ?? value?.xlogLocation ?? null;
  const answered = failsafePositionOf(memory, name);
  return maxKnownLsn(inKey, answered);
}
