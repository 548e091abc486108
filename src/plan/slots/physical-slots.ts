import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import type { Key, Member } from '../../domain/cluster.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { maxLsn, minLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { positionOf } from '../../domain/server.ts';
import type { PhysicalSlot } from '../../domain/slot.ts';
import { toldPosition } from '../../view/lead/acceptance.ts';
import { agreedTerm } from '../../view/lead/lease.ts';
import {
  configOf,
  findSlot,
  freshLook,
  holdsLeader,
  isIgnored,
  isTransient,
  physicalSlots,
} from '../../view/select.ts';
import type { SlotUse } from '../../view/slots/physical-slots.ts';
import { wantedPhysicalSlots } from '../../view/slots/physical-slots.ts';
import { invalidSlots, wasAskedFor } from '../../view/slots/retirement.ts';
import type { View, Memory, ConsulView } from '../../view/view.ts';
import type { Intent } from '../intent.ts';
import { act, hold } from '../intent.ts';
import { severalPrimaries } from '../leadership.ts';
import { hasRoom, roomReason } from './budget.ts';
import { slotOfPromotedSite, slotsOfDepartedClients } from './departed-clients.ts';
import { dropUnused } from './drop-unused.ts';
import { physicalReplacements } from './invalidated-physical.ts';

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
  return [...new Set([...slotsWithForgottenXmin(view, look), ...slotsOfDepartedClients(view, look)])].map((slot) =>
    dropUnused(view, slot, { code: 'xmin_left_behind' }),
  );
}

/** On a primary, only slots that slotkeeper made. */
export function slotsWithForgottenXmin(view: View, look: ServerLook): readonly PhysicalSlot[] {
  if (!holdsMemberSlots(view, look)) return [];
  return [...wantedPhysicalSlots(view)].flatMap(([name, use]) => {
    const slot = findSlot(look, name);
    if (slot?.type !== 'physical' || !isForgotten(view, slot, use)) return [];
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

function isForgotten(view: View, slot: PhysicalSlot, use: SlotUse): boolean {
  if (use !== 'elsewhere' || slot.active || (slot.xmin === null && slot.catalogXmin === null)) return false;
  if (slot.invalidation !== undefined || isTransient(slot) || isIgnored(configOf(view), slot)) return false;
  return membersOf(view.consul, slot.name).every(([, { value, session }]) => {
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
  for (const name of new Set([...wantedPhysicalSlots(view).keys(), ...(look.role === 'standby' ? retiring : [])])) {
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
  const ofMembers = membersOf(view.consul, name).map((member) => toldByMember(view.memory, member));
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
  const answered = memory.lead.failsafe.agreement?.positions.get(name) ?? null;
  return inKey === null || answered === null ? (answered ?? inKey) : maxLsn(inKey, answered);
}

type NamedMember = readonly [name: string, key: Key<Member>];

function membersOf(consul: ConsulView, slot: string): readonly NamedMember[] {
  return [...(consul.keys?.members ?? [])].filter(([member]) => memberSlotIn(consul.keys, member) === slot);
}
