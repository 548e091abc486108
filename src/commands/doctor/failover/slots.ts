import { listed } from '../../../base/listed.ts';
import { currentStatus } from '../../../cluster/members.ts';
import { memberSlotIn } from '../../../cluster/names.ts';
import type { DynamicConfig } from '../../../domain/config.ts';
import { hint } from '../../../domain/hints/hint.ts';
import { step } from '../../../domain/hints/steps.ts';
import { isInternalSlotName } from '../../../domain/slot.ts';
import { membersUsing } from '../../../slots/view/slot-users.ts';
import { configOf, freshLook, isIgnored } from '../../../turn/select.ts';
import type { View } from '../../../turn/view.ts';
import type { Finding } from '../checkup.ts';
import { type ExaminedMember, warning } from './members.ts';

/**
 * For each member that a failover repoints, the physical slot that it needs on the next primary. A standby keeps its present
 * one. So does a primary that still has `primary_slot_name` from its time as a standby.
 */
export function neededSlots(view: View, members: readonly ExaminedMember[]): ReadonlyMap<string, string> {
  const isCascade = ({ upstream }: ExaminedMember): boolean =>
    members.some(({ name, isPrimary }) => name === upstream && !isPrimary);
  return new Map(
    members.flatMap((member): readonly (readonly [string, string])[] => {
      if (!member.isPrimary) return member.slot === null || isCascade(member) ? [] : [[member.name, member.slot]];
      // Without its settings, the name is unknown.
      if (member.facts === null) return [];
      const former = member.facts.settings.primary_slot_name ?? '';
      return [[member.name, former === '' ? memberSlotIn(view.consul.keys, member.name) : former]];
    }),
  );
}

/** Physical slots that a standby would lack after its promotion. */
export function slotFindings(view: View, members: readonly ExaminedMember[]): readonly Finding[] {
  const missing = [...neededSlots(view, members)].flatMap(([member, slot]) => {
    const on = members
      .filter(({ name, isCandidate, physicalSlots }) => isCandidate && name !== member && !physicalSlots.has(slot))
      .map(({ name }) => name);
    const isDeclared = configOf(view)?.slots.get(slot)?.type === 'physical';
    return on.length === 0 ? [] : [{ slot, isDeclared, words: `${slot} (for ${member}) on ${listed(on)}` }];
  });
  const consequence = 'members could not stream from the next primary, because physical slots are missing';
  const describe = (slots: typeof missing): string => `${consequence}: ${slots.map(({ words }) => words).join('; ')}`;
  const undeclared = missing.filter(({ isDeclared }) => !isDeclared);
  const declared = missing.filter(({ isDeclared }) => isDeclared);
  const declare = step.declarePhysicalSlots(undeclared.map(({ slot }) => slot));
  const wait = "they are declared; if the agents do not create them within seconds, check those agents' logs";
  return [
    ...(undeclared.length === 0 ? [] : [warning(null, describe(undeclared), declare)]),
    ...(declared.length === 0 ? [] : [warning(null, describe(declared), wait)]),
  ];
}

/**
 * Physical slots in use on the primary that belong to no member, such as those of an archiver or a standby without an agent.
 * `memberSlots`: those of Patroni's members.
 */
export function otherClientFindings(
  view: View,
  config: DynamicConfig | null,
  memberSlots: readonly string[] = [],
): readonly Finding[] {
  const { keys } = view.consul;
  if (keys === null || config === null) return [];
  // This member may have no agent yet.
  const own = freshLook(view.local)?.receiver?.slotName;
  // With `ha: manage`, the slot of a member whose agent is stopped is kept on every server.
  const retained = view.self.ha === 'manage' ? (currentStatus(keys)?.retainSlots ?? []) : [];
  const known = new Set([own, ...retained, ...memberSlots, ...config.slots.keys()]);
  const slots = [...(currentStatus(keys)?.extras?.physical ?? [])]
    .filter(([name, { active }]) => active && !known.has(name) && !isIgnored(config, { type: 'physical', name }))
    .map(([name]) => name)
    .filter((name) => !isInternalSlotName(name) && membersUsing(keys, name).length === 0);
  if (slots.length === 0) return [];
  const found = `clients without an agent could not stream from the next primary, which would lack their physical slots: ${listed(slots)}`;
  return [
    warning(
      null,
      found,
      hint`${step.declarePhysicalSlots(slots)}; or add a slot that need not survive to ignore_slots`,
    ),
  ];
}
