import type { Ledger } from '../../domain/local.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot } from '../../domain/slot.ts';
import { findSlot, logicalSlots } from '../../turn/select.ts';

type SlotTraits = Pick<LogicalSlot, 'plugin' | 'invalidation'>;

/**
 * The first position of each slot that was created since the agent's first look. A slot in creation is listed, but has no
 * position yet and is unusable. A slot is the same as an earlier one of its name only if its identity is. Otherwise a re-created
 * slot would look like one that moved (FACTS 7).
 */
export function firstPositionsBetween(
  firstPositions: ReadonlyMap<string, Lsn>,
  before: ServerLook | null,
  look: ServerLook,
  ledger: Ledger | null,
): ReadonlyMap<string, Lsn> {
  const next = new Map<string, Lsn>();
  for (const slot of logicalSlots(look)) {
    const was = findSlot(before ?? look, slot.name);
    const isSameAsBefore = was?.type === 'logical' && was.confirmedFlushLsn !== null && !isRecreated(was, slot);
    const known = firstPositions.get(slot.name) ?? (before === null ? sinceLastRun(slot, ledger) : null);
    const first = isSameAsBefore ? known : slot.confirmedFlushLsn;
    if (first != null) next.set(slot.name, first);
  }
  return next;
}

/**
 * Where a slot began if an earlier run of the agent saw it begin, or if it was created since. Null = it existed before, or that
 * is not known.
 */
function sinceLastRun(slot: LogicalSlot, ledger: Ledger | null): Lsn | null {
  const kept = ledger?.slots.get(slot.name);
  // A slot that is missing in the ledger is new, but only if the ledger knows the cluster's slots.
  if (kept === undefined) return ledger?.clusterSlots === undefined || slot.synced ? null : slot.confirmedFlushLsn;
  if (isOtherIdentity(kept.identity, slot.identity)) return slot.confirmedFlushLsn;
  return kept.identity === slot.identity ? kept.incarnation : null;
}

/**
 * The slots that somebody has re-created since the last look before the promotion. Their identity on disk differs from the one
 * that this server had as a standby. The ledger's identity takes precedence, because it includes slots that the agent itself has
 * copied.
 */
export function firstPositionsAtPromotion(
  before: ServerLook,
  look: ServerLook,
  ledger: Ledger | null,
): ReadonlyMap<string, Lsn> {
  const identities = new Map(logicalSlots(before).map((slot) => [slot.name, slot.identity]));
  const firstPositions = new Map<string, Lsn>();
  for (const { name, identity, confirmedFlushLsn, synced } of logicalSlots(look)) {
    const known = ledger?.slots.get(name);
    const was = known === undefined ? (identities.get(name) ?? null) : known.identity;
    // PostgreSQL's own synchronisation may have created it since the last look.
    const isNew = known === undefined && !identities.has(name) && !synced;
    if (confirmedFlushLsn !== null && (isNew || isOtherIdentity(was, identity)))
      firstPositions.set(name, confirmedFlushLsn);
  }
  return firstPositions;
}

function isRecreated(was: LogicalSlot, slot: LogicalSlot): boolean {
  if (was.identity !== null && slot.identity !== null) return was.identity !== slot.identity;
  return cannotBecome({ ...was, invalidation: invalidationOf(was) }, { ...slot, invalidation: invalidationOf(slot) });
}

/** What shows a re-created slot where its identity cannot be read: no slot changes its plugin or recovers from an invalidation. */
export function cannotBecome(was: SlotTraits, now: SlotTraits): boolean {
  return was.plugin !== now.plugin || (was.invalidation !== null && now.invalidation === null);
}

/** Whether two looks saw two different slots of the same name. An unknown identity counts as the same slot. */
export function isOtherIdentity(before: string | null, now: string | null): boolean {
  return before !== null && now !== null && before !== now;
}
