import { shell } from '../../base/command.ts';
import { onceForEachPair } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { ServerLook } from '../../domain/server.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import { mostSlots } from '../../domain/slot-limit.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { majorOf } from '../../domain/version.ts';
import { isIgnored, isTransient, logicalSlots } from '../select.ts';
import type { View } from '../view.ts';
import { templatesSince } from './method.ts';

/** Whether every slot is followed without being declared: only where that costs the standbys no restart. */
export function isFollowedUnasked({ failoverSlots }: DynamicConfig, look: ServerLook): boolean {
  return majorOf(look.versionNum) >= templatesSince && failoverSlots.method !== 'file_copy';
}

/**
 * The slots of this primary that no standby has, because nobody has declared them. Consumers usually create them, and the next
 * failover loses them. Where operators have set a filter, the other slots are left out on purpose.
 */
export function unprotectedSlots(view: View, look: ServerLook): readonly LogicalSlot[] {
  const { config } = view;
  if (look.role !== 'primary' || config === null) return [];
  if (config.failoverSlots.synchronizeSlotNames !== null || isFollowedUnasked(config, look)) {
    const excess = slotsOverLimit(view, look);
    return logicalSlots(look).filter(({ name }) => excess.has(name));
  }
  // Standbys keep a slot while `status` lists it.
  const followed = currentStatus(view.consul.keys)?.extras?.logical;
  return logicalSlots(look).filter(
    (slot) =>
      followed?.has(slot.name) !== true &&
      slot.confirmedFlushLsn !== null &&
      !config.slots.has(slot.name) &&
      !isTransient(slot) &&
      !isTemplateName(slot.name) &&
      !isIgnored(config, slot),
  );
}

/** The undeclared slots of this primary for which `mostSlots` leaves no room. A slot that is followed stays followed. */
export const slotsOverLimit = onceForEachPair(({ config, memory }: View, look: ServerLook): ReadonlySet<string> => {
  if (look.role !== 'primary' || config === null || logicalSlots(look).length <= mostSlots) return new Set();
  const followed = memory.lastStatus?.extras?.logical;
  const { synchronizeSlotNames: terms } = config.failoverSlots;
  const isAdmitted = ({ name }: LogicalSlot): boolean => config.slots.has(name) || followed?.has(name) === true;
  const slots = logicalSlots(look).filter(
    (slot) => slot.confirmedFlushLsn !== null && !isTransient(slot) && !isTemplateName(slot.name),
  );
  const candidates = slots
    .filter((slot) => !isAdmitted(slot) && !isIgnored(config, slot))
    .filter((slot) => (terms === null ? isFollowedUnasked(config, look) : matchesFilter(terms, slot)));
  const room = Math.max(0, mostSlots - slots.filter(isAdmitted).length);
  return new Set(
    candidates
      .map(({ name }) => name)
      .sort()
      .slice(room),
  );
});

/** The command that declares the slot, so that standbys follow it. */
export function protectingCommand({ name, database, plugin }: LogicalSlot): string {
  const json = JSON.stringify({ type: 'logical', database, plugin });
  // JSON's escape for a backtick is easier to read than the shell's.
  const value = json.replaceAll('`', String.raw`\u0060`);
  return shell`slotkeeper edit-config --set ${`slots.${name}=${value}`}`.text;
}
