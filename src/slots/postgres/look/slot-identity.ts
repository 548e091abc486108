import type { BigIntStats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { hasCode } from '../../../base/errors.ts';
import { type Lsn, minLsn } from '../../../domain/lsn.ts';
import { type DataDirectory, slotDirectory } from '../../../postgres/files/data-directory.ts';
import type { LookRow } from '../../../postgres/sql/look.ts';
import { logicalSlotNames, restartPositions } from './look.ts';

const coarsestTimestampMs = 2_000;

export interface SlotIdentities {
  /** `LogicalSlot.identity` of each slot that had the same identity at the previous call. */
  readonly sure: ReadonlyMap<string, string>;
  /**
   * Whether there are slots with a new identity. What was read between the two calls may then belong to a dropped slot
   * whose name another slot has now.
   */
  readonly anyUnsure: boolean;
  /** Those of them that were created since the previous call, and did not just become readable. */
  readonly created: ReadonlySet<string>;
  /** The slots that had a directory, and have none now. They keep their identity while PostgreSQL lists them. */
  readonly vanished: ReadonlySet<string>;
}

type ReadIdentities = (names: readonly string[]) => Promise<SlotIdentities>;

export interface IdentifiedLook {
  readonly row: LookRow;
  readonly identities: ReadonlyMap<string, string>;
  /** See `ServerLook`. */
  readonly leftOutFrom?: Lsn;
}

/**
 * Looks at the server in which no slot has the identity of another one of its name. A slot that cannot be identified is shown as
 * it was a moment earlier: one that was created during the second attempt is left out, and one whose directory is gone keeps its
 * previous row, because the listed one may be that of a short-lived successor.
 */
export function identifyLooks(
  readIdentities: ReadIdentities | null,
): (look: () => Promise<LookRow>) => Promise<IdentifiedLook> {
  let previous: LookRow['slots'] = [];
  let identities: ReadonlyMap<string, string> = new Map();
  return async (look) => {
    let row = await look();
    if (readIdentities === null) return { row, identities: new Map() };
    let found = await readIdentities(logicalSlotNames(row));
    if (found.anyUnsure) {
      row = await look();
      found = await readIdentities(logicalSlotNames(row));
    }
    const { sure, created, vanished } = found;
    const isSettled = created.size + vanished.size === 0;
    previous = isSettled
      ? row.slots
      : row.slots.flatMap((slot) => {
          if (created.has(slot.name)) return [];
          if (!vanished.has(slot.name)) return [slot];
          // The previous row is a predecessor's if this slot first appeared during this poll.
          return previous.filter(({ name }) => name === slot.name && identities.get(name) === sure.get(name));
        });
    identities = sure;
    const starts = isSettled
      ? []
      : restartPositions({ ...row, slots: row.slots.filter(({ name }) => created.has(name)) });
    return {
      row: { ...row, slots: previous },
      identities,
      ...(starts.length === 0 ? {} : { leftOutFrom: starts.reduce(minLsn) }),
    };
  };
}

function identityOf({ ino, birthtimeNs }: BigIntStats, withBirth: boolean): string {
  return withBirth ? `${ino}-${birthtimeNs}` : `${ino}`;
}

/** Whether the directory of this name still belongs to the slot that had this identity. */
export async function isSameSlot(directory: DataDirectory, name: string, identity: string): Promise<boolean> {
  const seen = await stat(slotDirectory(directory, name), { bigint: true }).catch(() => null);
  return seen !== null && identityOf(seen, identity.includes('-')) === identity;
}

/**
 * Identifies slots by their directories, which exist as long as the slots do. PostgreSQL replaces the state file at
 * every save, never the directory. Inode numbers are used again, so the directory's birth time is part of the identity.
 * Where the file system keeps no birth times, the inode number alone has to do.
 */
export function watchSlotIdentities(directory: DataDirectory): ReadIdentities {
  let last: ReadonlyMap<string, string> = new Map();
  let unreadable: ReadonlySet<string> = new Set();
  let vanished = new Set<string>();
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
      return { sure: last, anyUnsure: false, created: new Set(), vanished };
    const isLate = performance.now() - change.seenAtMs > coarsestTimestampMs;
    isSettled = false;
    const withBirth = keepsBirthTimes(parent);
    vanished = new Set();
    const found = await Promise.all(
      names.map(async (name) => {
        const identity = await stat(slotDirectory(directory, name), { bigint: true }).then(
          (seen) => identityOf(seen, withBirth),
          // PostgreSQL lists a slot that it drops until after its directory is gone, and a new one only once it has a directory.
          (error: unknown) => {
            if (!hasCode(error, 'ENOENT') || !before.has(name)) return undefined;
            vanished.add(name);
            return before.get(name);
          },
        );
        return identity === undefined ? [] : [[name, identity] as const];
      }),
    );
    last = new Map(found.flat());
    isSettled = isLate;
    const sure = new Map([...last].filter(([name, identity]) => before.get(name) === identity));
    const created = new Set([...last.keys()].filter((name) => !sure.has(name) && !unreadable.has(name)));
    unreadable = new Set(names.filter((name) => !last.has(name)));
    return { sure, anyUnsure: sure.size < last.size, created, vanished };
  };
}

/**
 * Without birth times, Node.js returns 0, or the time of the last change, which moves with every save. The directory of
 * all slots shows which: it has changed since its birth, when the first slot was made.
 */
function keepsBirthTimes(seen: BigIntStats | null): boolean {
  return seen !== null && seen.birthtimeNs !== 0n && seen.birthtimeNs !== seen.ctimeNs;
}
