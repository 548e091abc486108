import { type Lsn, maxLsn, minLsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import { defaultWalSegmentBytes, furthestOf, type ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { logicalSlots } from '../../turn/select.ts';

/** PostgreSQL's rule for `safe_wal_size`: it counts whole segments, and keeps at least `wal_keep_size`. */
export function invalidationPoint(slot: LogicalSlot, { settings }: ServerLook): Lsn | null {
  if (settings.maxSlotWalKeepBytes === null || slot.restartLsn === null || invalidationOf(slot) !== null) return null;
  const segment = BigInt(settings.walSegmentBytes ?? defaultWalSegmentBytes);
  const kept = settings.walKeepBytes ?? settings.maxSlotWalKeepBytes;
  return (slot.restartLsn / segment + kept / segment + 1n) * segment;
}

export function mayAlterSystem({ privileges, settings }: ServerLook): boolean {
  return privileges.superuser && settings.forbidsAlterSystem !== true;
}

/** The logical slots that `max_slot_wal_keep_size` invalidates after a skip past `beyond`, unless WAL is reserved. */
export function slotsOverLimit(look: ServerLook, beyond: Lsn): readonly string[] {
  return namesOver(slotLimits(look, look.settings.maxSlotWalKeepBytes), beyond);
}

/** The furthest skip that a slot survives. */
interface SlotLimit {
  readonly name: string;
  readonly furthest: Lsn;
}

function namesOver(limits: readonly SlotLimit[], beyond: Lsn): readonly string[] {
  return limits.flatMap(({ name, furthest }) => (beyond > furthest ? [name] : []));
}

/** None if the agent can exempt skipped WAL from `max_slot_wal_keep_size`. */
function bindingLimits(look: ServerLook): readonly SlotLimit[] {
  const { walKeepBytes, maxSlotWalKeepBytes } = look.settings;
  return mayAlterSystem(look) && look.ignoresWalReserve !== true
    ? []
    : slotLimits(look, walKeepBytes ?? maxSlotWalKeepBytes);
}

function slotLimits(look: ServerLook, limit: bigint | null): readonly SlotLimit[] {
  if (limit === null) return [];
  // PostgreSQL compares whole segments, and a skip ends in the one after its target.
  const segment = BigInt(look.settings.walSegmentBytes ?? defaultWalSegmentBytes);
  return logicalSlots(look)
    .filter(({ name, temporary, walStatus }) => !temporary && !isTemplateName(name) && walStatus !== 'lost')
    .flatMap(({ name, restartLsn }) =>
      restartLsn === null ? [] : [{ name, furthest: (restartLsn / segment + limit / segment) * segment - 1n }],
    );
}

/** The slots that a skip past `beyond` would cost. Such a skip is not made (S9.12). */
export function slotsLostBySkip(look: ServerLook, beyond: Lsn): readonly string[] {
  return namesOver(bindingLimits(look), beyond);
}

const sparedBytes = 2n ** 30n;
const lastLsn = 2n ** 64n - 1n;

/**
 * How far a skip towards `beyond` may go. Slots retain the skipped WAL, and PostgreSQL stops when `pg_wal` is full, so 1 GiB
 * or half of the free space remains.
 */
export function withinFreeSpace(look: ServerLook, beyond: Lsn): Lsn {
  const { walFreeBytes: free, settings } = look;
  const end = furthestOf(look);
  if (free === undefined || end === null) return beyond;
  const room = free - minLsn(sparedBytes, free / 2n) - BigInt(settings.walSegmentBytes ?? defaultWalSegmentBytes);
  return minLsn(beyond, end + maxLsn(0n, room));
}

/** The furthest skip that neither fills the disk nor costs a slot. */
export function furthestSkip(look: ServerLook): Lsn {
  const limits = bindingLimits(look).map(({ furthest }) => furthest);
  return limits.reduce(minLsn, withinFreeSpace(look, lastLsn));
}

/** Why the server cannot skip all the way to `beyond`; null = it can. */
export function skipLimitedBecause(look: ServerLook, beyond: Lsn): Reason | null {
  const [slot] = slotsLostBySkip(look, beyond);
  if (slot !== undefined) return { code: 'skip_exceeds_limit', slot };
  return withinFreeSpace(look, beyond) < beyond ? { code: 'skip_exceeds_disk' } : null;
}
