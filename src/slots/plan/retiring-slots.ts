import { onceForEach } from '../../base/once.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { slotsWithKeys } from '../../cluster/slot-keys.ts';
import type { StatusExtras } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import type { LogicalSlot, Slot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { findSlot, freshLook, isIgnored, isTransient, physicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { undeclaredSlots } from '../view/declarations.ts';
import { isOtherIdentity } from '../view/first-positions.ts';
import { hasMemberSlots, wantedPhysicalSlots } from '../view/physical-slots.ts';
import { retiringRemoteSlots } from '../view/remote-slots.ts';
import {
  deservesGrace,
  incarnationOf,
  isKeptUndeclared,
  lastPublished,
  type Retirement,
  retirementOf,
  wasAskedFor,
} from '../view/retirement.ts';
import { isFollowedUnasked, slotsOverLimit } from '../view/unprotected.ts';
import { mayPublish } from './leader-key.ts';

/** Whether the configuration asks standbys to follow this slot of the primary. */
export function isWanted(view: View, config: DynamicConfig, look: ServerLook, slot: LogicalSlot): boolean {
  const declared = config.slots.get(slot.name);
  if (declared?.type === 'logical') return true;
  // A declaration of the wrong type is reported as a conflict, and must not end the protection.
  const wasFollowed = view.memory.lastStatus?.extras?.logical.has(slot.name) === true || isMade(view, slot);
  if (declared !== undefined && wasFollowed) return true;
  if (config.parts?.keyed.has(slot.name) === true && wasFollowed) return true;
  if (isMade(view, slot) && isKeptUndeclared(view, config, slot.name)) return true;
  if (isIgnored(config, slot) || slotsOverLimit(view, look).has(slot.name)) return false;
  const { synchronizeSlotNames: terms } = config.failoverSlots;
  return terms === null ? isFollowedUnasked(config, look) : matchesFilter(terms, slot);
}

/** Whether slotkeeper created this slot, and not only an earlier one of its name. */
export function isMade({ ledger }: View, slot: Slot): boolean {
  const known = ledger?.slots.get(slot.name);
  return known?.made === true && !(slot.type === 'logical' && isOtherIdentity(known.identity, slot.identity));
}

/**
 * Whether slotkeeper created the slot and nothing asks for it any more (S4). The default filter does not apply: it is for slots
 * that others created.
 */
export function isSurplus(view: View, config: DynamicConfig, slot: Slot): boolean {
  if (config.slots.has(slot.name) || !isMade(view, slot) || isKeptUndeclared(view, config, slot.name)) return false;
  if (isTransient(slot) || isTemplateName(slot.name) || isIgnored(config, slot)) return false;
  if (slot.type === 'physical') return !wantedPhysicalSlots(view).has(slot.name);
  return !matchesFilter(config.failoverSlots.synchronizeSlotNames ?? [], slot);
}

/** For the leader: the slots in their grace period. A slot that the primary will drop stays listed until it is gone. */
export const retiringSlots = onceForEach((view: View): ReadonlyMap<string, Retirement> => {
  const look = freshLook(view.local);
  const { config } = view;
  if (look === null || config === null) return new Map();
  const logical = look.role === 'primary' ? retiringLogical(view, config, look) : retiringRemoteSlots(view);
  const physical = unwantedPhysical(view, config, look).map(
    (name) => [name, retirementOf(view, config, name, null)] as const,
  );
  // Without an answer from the remote primary its slots stay published, and their periods must not start again.
  const staysPublished = (name: string): boolean => look.role === 'standby' && logical.has(name);
  return new Map(
    [...physical, ...logical].filter(
      ([name, { ended }]) => ended === null || willBeDropped(view, name) || staysPublished(name),
    ),
  );
});

function willBeDropped(view: View, name: string): boolean {
  const look = freshLook(view.local);
  const slot = look?.role === 'primary' ? findSlot(look, name) : undefined;
  return slot !== undefined && view.config !== null && isSurplus(view, view.config, slot);
}

function retiringLogical(view: View, config: DynamicConfig, look: ServerLook): ReadonlyMap<string, Retirement> {
  const slots = undeclaredSlots(config, look).filter((slot): slot is LogicalSlot => {
    if (slot.type !== 'logical') return false;
    if (slot.confirmedFlushLsn === null || isTransient(slot) || isTemplateName(slot.name)) return false;
    return (
      isSurplus(view, config, slot) || (!isWanted(view, config, look, slot) && deservesGrace(view, config, slot.name))
    );
  });
  return new Map(
    slots.map((slot) => [slot.name, retirementOf(view, config, slot.name, incarnationOf(view.memory, slot))]),
  );
}

/** A member's slot has its own period, `member_slots_ttl`. Only `status` tells it from a slot that was declared. */
function unwantedPhysical(view: View, config: DynamicConfig, look: ServerLook): readonly string[] {
  const areMembersKnown =
    mandateOf(view.self).choosesUpstream && lastPublished(view) !== null && view.consul.keys?.status?.problem == null;
  const names = physicalSlots(look)
    .filter((slot) => wasAskedFor(view, slot.name) || (!areMembersKnown && willBeDropped(view, slot.name)))
    .map(({ name }) => name);
  // The leader's own slot exists only on the standbys.
  const own = memberSlotIn(view.consul.keys, view.self.name);
  if (wasAskedFor(view, own) && !hasMemberSlots(view)) names.push(own);
  return names.filter(
    (name) => !config.slots.has(name) && config.parts?.keyed.has(name) !== true && !wantedPhysicalSlots(view).has(name),
  );
}

const declaredNames = onceForEach(({ slots }: DynamicConfig): readonly string[] => [...slots.keys()].sort());

/** The part of `status` that the next leader needs to continue the grace periods. Without a configuration it does not change. */
export function retirementReport(view: View): Pick<StatusExtras, 'declared' | 'retiring' | 'madeForKeys'> {
  const before = lastPublished(view);
  const declared = view.config === null ? (before?.declared ?? []) : declaredNames(view.config);
  const periods = [...(view.config === null ? (before?.retiring ?? []) : retiringSlots(view))];
  const retiring = new Map(periods.map(([name, { type, sinceWallMs }]) => [name, { type, sinceWallMs }]));
  const look = freshLook(view.local);
  const declaredByKeys = view.consul.keys === null ? [] : slotsWithKeys(view.consul.keys.slotKeys);
  const madeForKeys = declaredByKeys.filter((name) => {
    const slot = look?.role === 'primary' ? findSlot(look, name) : undefined;
    return slot?.type === 'logical' && slot.confirmedFlushLsn !== null && isMade(view, slot);
  });
  return {
    ...(declared.length === 0 ? {} : { declared }),
    ...(madeForKeys.length === 0 ? {} : { madeForKeys }),
    ...(retiring.size === 0 ? {} : { retiring }),
  };
}

/** One warning for each slot in its grace period. */
export function retirementProblems(view: View): readonly Problem[] {
  if (!mayPublish(view)) return [];
  return [...retiringSlots(view)].flatMap(([name, { type, untilWallMs, ended }]): Problem[] => {
    if (ended === 'removed_explicitly') return [];
    const deadline = `${new Date(untilWallMs).toISOString().slice(0, 19)}Z`;
    const earlier = type === 'logical' ? ', or earlier if it has no undelivered changes' : '';
    const fate = willBeDropped(view, name)
      ? `after that it is dropped when unused${earlier}`
      : 'after that it does not survive a failover';
    return [
      {
        code: 'slot_retiring',
        subject: name,
        severity: 'warning',
        what: `the ${type} slot ${name} is no longer covered by the cluster configuration; its grace period lasts until ${deadline}; ${fate}`,
        fix: hints.slot_retiring(siteOf(view), name),
      },
    ];
  });
}
