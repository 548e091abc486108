import { shell, typed } from '../../../base/command.ts';
import { listed } from '../../../base/listed.ts';
import { memberSlotIn } from '../../../cluster/names.ts';
import { configOf } from '../../../view/select.ts';
import type { View } from '../../../view/view.ts';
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
  const options = undeclared.map(({ slot }) => shell`--set slots.${slot}.type=physical`.text);
  const declare = typed({ text: ['slotkeeper edit-config', ...options].join(' ') });
  const wait = "they are declared; if the agents do not create them within seconds, check those agents' logs";
  return [
    ...(undeclared.length === 0 ? [] : [warning(null, describe(undeclared), declare)]),
    ...(declared.length === 0 ? [] : [warning(null, describe(declared), wait)]),
  ];
}
