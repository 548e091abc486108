import { shell } from '../../base/command.ts';
import { onceForEachPair } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { coversLogical, type DynamicConfig } from '../../domain/config.ts';
import type { ServerLook } from '../../domain/server.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import { mostSlots } from '../../domain/slot-limit.ts';
import type { Exclusion, LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { majorOf } from '../../domain/version.ts';
import { isIgnored, isTransient, logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { undeclaredSlots } from './declarations.ts';
import { mayRestartFor, nativeSince, templatesSince } from './method.ts';

/** Whether every slot is followed without being declared: only where that costs the standbys no restart. */
export function isFollowedUnasked({ failoverSlots }: DynamicConfig, look: ServerLook): boolean {
  return majorOf(look.versionNum) >= templatesSince && failoverSlots.method !== 'file_copy';
}

/**
 * The slots of this primary that no standby has, although nobody chose that. Consumers usually create them, and the next failover
 * loses them.
 */
export function unprotectedSlots(view: View, look: ServerLook): readonly LogicalSlot[] {
  return unfollowedSlots(view, look).filter((slot) => excludedBy(view.config, slot) === null);
}

/** The usable slots of this primary that standbys do not follow, for whatever reason. */
export const unfollowedSlots = onceForEachPair((view: View, look: ServerLook): readonly LogicalSlot[] => {
  const { config, consul, ledger } = view;
  if (look.role !== 'primary' || consul.keys === null) return [];
  // Standbys keep a slot while `status` lists it.
  const followed = currentStatus(consul.keys)?.extras?.logical;
  const willBeFollowed = (slot: LogicalSlot): boolean => {
    if (config === null) return ledger?.slots.get(slot.name)?.made === true;
    return isSelected(config, look, slot) && !slotsOverLimit(view, look).has(slot.name);
  };
  const undeclared = config === null ? look.slots : undeclaredSlots(config, look);
  return undeclared
    .filter((slot) => slot.type === 'logical')
    .filter((slot) => followed?.has(slot.name) !== true && isUsable(slot) && !willBeFollowed(slot));
});

/**
 * The setting with which an operator has left this undeclared slot out; null = none. An entry of `ignore_slots` for all logical
 * slots is no such choice, nor is any entry beside Patroni: those are written to keep Patroni from dropping a slot.
 */
export function excludedBy(
  config: DynamicConfig | null,
  slot: Pick<LogicalSlot, 'type' | 'name' | 'database' | 'plugin'>,
): Exclusion | null {
  if (config === null) return null;
  const ignoreSlots = config.ignoreSlots.filter((matcher) => !coversLogical(matcher));
  if (config.patroni === null && isIgnored({ ignoreSlots, slots: config.slots }, slot)) return 'ignore_slots';
  const terms = config.failoverSlots.synchronizeSlotNames;
  return terms === null || matchesFilter(terms, slot) ? null : 'failover_slots.synchronize_slot_names';
}

function isUsable(slot: LogicalSlot): boolean {
  return slot.confirmedFlushLsn !== null && !isTransient(slot) && !isTemplateName(slot.name);
}

/** Whether the filter, or its default, asks for the slot. */
function isSelected(config: DynamicConfig, look: ServerLook, slot: LogicalSlot): boolean {
  const terms = config.failoverSlots.synchronizeSlotNames;
  return !isIgnored(config, slot) && (terms === null ? isFollowedUnasked(config, look) : matchesFilter(terms, slot));
}

/** The undeclared slots of this primary for which `mostSlots` leaves no room. A slot that is followed stays followed. */
export const slotsOverLimit = onceForEachPair(({ config, memory }: View, look: ServerLook): ReadonlySet<string> => {
  if (look.role !== 'primary' || config === null || logicalSlots(look).length <= mostSlots) return new Set();
  const followed = memory.lastStatus?.extras?.logical;
  const isAdmitted = ({ name }: LogicalSlot): boolean => config.slots.has(name) || followed?.has(name) === true;
  const slots = logicalSlots(look).filter(isUsable);
  const candidates = slots.filter((slot) => !isAdmitted(slot) && isSelected(config, look, slot));
  const room = Math.max(0, mostSlots - slots.filter(isAdmitted).length);
  return new Set(
    candidates
      .map(({ name }) => name)
      .sort()
      .slice(room),
  );
});

/** How an operator gets a slot protected. */
export interface DeclareCommand {
  readonly command: string;
  /** Whether the standbys restart to get the slot. */
  readonly restarts: boolean;
}

/** The command that declares the slot, with whatever else this version and configuration need to copy it. */
export function howToDeclare(view: View, look: ServerLook, slot: LogicalSlot): DeclareCommand {
  const { config } = view;
  // Nothing can be declared until the configuration is repaired.
  if (config === null) return { command: 'slotkeeper edit-config', restarts: false };
  const { name, database, plugin, twoPhase } = slot;
  // JSON's escape for a backtick is easier to read than the shell's.
  const value = JSON.stringify({ type: 'logical', database, plugin }).replaceAll('`', String.raw`\u0060`);
  const isNative = slot.failover && majorOf(look.versionNum) >= nativeSince;
  const restarts = !isFollowedUnasked(config, look) || (twoPhase && !isNative);
  const needsPermission = restarts && !mayRestartFor(view, look);
  // Patroni copies the slots under `slots`, always with a restart. It does not read `failover_slots`.
  const isLeftToPatroni = config.patroni !== null && needsPermission && majorOf(look.versionNum) < templatesSince;
  const section = config.patroni === null || isLeftToPatroni ? 'slots' : 'failover_slots.slots';
  const declare = shell`slotkeeper edit-config --set ${`${section}.${name}=${value}`}`.text;
  const allow = needsPermission && !isLeftToPatroni ? ' --set failover_slots.restart=allow' : '';
  return { command: declare + allow, restarts };
}
