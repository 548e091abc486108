import type { BigIntStats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { type DataDirectory, slotDirectory } from '../files/data-directory.ts';

const coarsestTimestampMs = 2_000;

export interface SlotIdentities {
  /** `LogicalSlot.identity` of each slot that had the same identity at the previous call. */
  readonly sure: ReadonlyMap<string, string>;
  /**
   * Whether there are slots with a new identity. What was read between the two calls may then belong to a dropped slot
   * whose name another slot has now.
   */
  readonly anyUnsure: boolean;
}

/**
 * Identifies slots by their directories, which exist as long as the slots do. PostgreSQL replaces the state file at
 * every save, never the directory. Inode numbers are used again, so the directory's birth time is part of the identity.
 * Where the file system keeps no birth times, the inode number alone has to do.
 */
export function watchSlotIdentities(directory: DataDirectory): (names: readonly string[]) => Promise<SlotIdentities> {
  let last: ReadonlyMap<string, string> = new Map();
  let change: { readonly atNs: bigint | undefined; readonly seenAtMs: number } | null = null;
  /** Whether `last` was read so long after `change` that a later change must have another timestamp. */
  let isSettled = false;
  return async (names) => {
    const before = last;
    const parent = await stat(directory.slots, { bigint: true }).catch(() => null);
    // Creating or dropping a slot changes the parent directory, so one call usually answers for all slots.
    if (change === null || parent === null || parent.ctimeNs !== change.atNs)
      change = { atNs: parent?.ctimeNs, seenAtMs: performance.now() };
    else if (isSettled && names.length === last.size && names.every((name) => last.has(name)))
      return { sure: last, anyUnsure: false };
    const isLate = performance.now() - change.seenAtMs > coarsestTimestampMs;
    isSettled = false;
    const withBirth = keepsBirthTimes(parent);
    const found = await Promise.all(
      names.map(async (name) => {
        const seen = await stat(slotDirectory(directory, name), { bigint: true }).catch(() => null);
        return seen === null ? [] : [[name, withBirth ? `${seen.ino}-${seen.birthtimeNs}` : `${seen.ino}`] as const];
      }),
    );
    last = new Map(found.flat());
    isSettled = isLate;
    const sure = new Map([...last].filter(([name, identity]) => before.get(name) === identity));
    return { sure, anyUnsure: sure.size < last.size };
  };
}

/**
 * Without birth times, Node.js returns 0, or the time of the last change, which moves with every save. The directory of
 * all slots shows which: it has changed since its birth, when the first slot was made.
 */
function keepsBirthTimes(seen: BigIntStats | null): boolean {
  return seen !== null && seen.birthtimeNs !== 0n && seen.birthtimeNs !== seen.ctimeNs;
}
