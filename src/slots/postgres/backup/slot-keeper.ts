import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import * as z from 'zod';
import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { majorOf } from '../../../domain/version.ts';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { nullWhenNewer, replaceStored } from '../../../postgres/files/stored-file.ts';
import type { LookRow, SlotRow } from '../../../postgres/sql/look.ts';
import { restorePointBytes } from '../../../postgres/wal/wal-record.ts';
import {
  isInvalid,
  isNews,
  isTooSoon,
  isWorthSaving,
  positionOf,
  type Seen,
  seenNow,
  slotBackupsSince,
  type Written,
} from './note-pace.ts';
import { mostRestorePoints, restorePointNames } from './restore-points.ts';
import { encodeSlotBackup, type SavedSlot, type SlotBackup, type UnrestorableSlot } from './slot-backup.ts';
import { createSlotReader } from './slot-reader.ts';

const row = z.object({ lsn: z.string().transform((text) => parseLsn(text) ?? 0n) });

const writeWithinMs = 5_000;
/** The wait after a failure. It grows with every further failure, up to a minute. */
const failedMs = 10_000;
const longestFailures = 6;
/** Reported only then: a slot that has just been dropped, or a server that stops, is no trouble. */
const toldAfter = 3;
/** Read one by one, each file would wake the agent four times. */
const readTogether = 32;

export interface SlotKeeper {
  /**
   * Notes the slots of a primary if there is news. On a standby it does nothing: some slots may be missing there, and a
   * standby's backup contains the notes that the primary wrote into the WAL. Never throws; writes one note at a time.
   */
  saw(row: LookRow): void;
  /** Resolves when nothing is being written. */
  idle(): Promise<void>;
}

export interface SlotKeeperAccess {
  readonly directory: DataDirectory;
  readonly clock: Clock;
  readonly ask: <Result>(statement: Statement<Result>, signal: AbortSignal) => Promise<Result>;
  /** Receives the reason when slots cannot be noted. */
  readonly report: (why: string) => void;
}

export function createSlotKeeper({ directory, clock, ask, report }: SlotKeeperAccess): SlotKeeper {
  const reader = createSlotReader(directory);
  let last: Written | null = null;
  /** A look without news. An idle server returns the same object again, which can be skipped. */
  let settled: LookRow | null = null;
  let failures = 0;
  let failedAtMs = -Infinity;
  let work: Promise<void> | null = null;

  const write = async (row: LookRow, slots: readonly SlotRow[], next: Seen): Promise<void> => {
    const major = majorOf(row.versionNum);
    const saved: SavedSlot[] = [];
    const lost: UnrestorableSlot[] = [];
    const troubles: string[] = [];
    reader.forgetAllBut(slots);
    const read = async (slot: SlotRow): Promise<SavedSlot | UnrestorableSlot> => {
      const { name } = slot;
      const position = positionOf(slot.confirmedFlushLsn);
      if (isInvalid(slot)) return { name, position, why: 'PostgreSQL had invalidated it' };
      try {
        return await reader.read(slot, major);
      } catch (error) {
        troubles.push(`could not read the files of slot ${name}: ${describeError(error)}`);
        // A slot that is left out here would silently be missing after a restore.
        return { name, position, why: 'its files could not be read' };
      }
    };
    for (let from = 0; from < slots.length; from += readTogether) {
      for (const found of await Promise.all(slots.slice(from, from + readTogether).map(read))) {
        if ('why' in found) lost.push(found);
        else saved.push(found);
      }
    }
    const inWal = row.privileges.superuser;
    const backup = { systemIdentifier: row.systemIdentifier, major, lsn: next.lsn, inWal, slots: saved, lost };
    const text = encodeSlotBackup(backup);
    let { lsn } = next;
    let bytes = text.length;
    if (inWal) {
      let names = restorePointNames(text, randomInt(2 ** 30));
      if (names.length > mostRestorePoints) {
        names = restorePointNames(encodeSlotBackup(withoutFiles(backup)), randomInt(2 ** 30));
        troubles.push(`${saved.length} slots with their snapshots are too large for restore points`);
      }
      lsn = await ask(createRestorePoints(names), AbortSignal.timeout(writeWithinMs));
      bytes = names.length * restorePointBytes;
    }
    const path = join(directory.root, storedFiles.slotNotes.name);
    await replaceStored('slotNotes', path, text, await ownershipOf(directory)).catch(nullWhenNewer);
    last = troubles.length === 0 ? { ...next, lsn, bytes } : null;
    if (troubles.length > 0) throw new Error(troubles.join('; '));
    failures = 0;
  };
  const failed = (error: unknown): void => {
    failedAtMs = clock.monotonicMs();
    failures += 1;
    if (failures === toldAfter) report(describeError(error));
  };

  return {
    saw: (row) => {
      if (row === settled || work !== null || majorOf(row.versionNum) < slotBackupsSince) return;
      if (row.inRecovery) {
        [last, settled] = [null, row];
        reader.forgetAllBut([]);
        return;
      }
      const slots = row.slots.filter(isWorthSaving);
      const next = seenNow(slots, positionOf(row.currentLsn), clock.monotonicMs());
      if (last !== null && !isNews(last, next, BigInt(row.walSegmentBytes))) {
        settled = row;
        return;
      }
      if (next.atMs - failedAtMs < failedMs * Math.min(failures, longestFailures)) return;
      if (last !== null && isTooSoon(last, next)) return;
      work = write(row, slots, next)
        .catch(failed)
        .finally(() => (work = null));
    },
    idle: async () => {
      await work;
    },
  };
}

/** For slots that are too many, or whose snapshots are too large for the WAL: only their names and positions. */
function withoutFiles({ slots, lost, ...of }: SlotBackup): SlotBackup {
  const why = 'it was too large to be written into the WAL';
  return {
    ...of,
    slots: [],
    lost: [...lost, ...slots.map(({ name, state }) => ({ name, position: state.confirmedFlushLsn, why }))],
  };
}

/**
 * On a primary; resolves to where the last restore point ends. Needs a superuser, who can keep them out of the server's
 * log: there would be several lines every few seconds.
 */
function createRestorePoints(names: readonly string[]): Statement<Lsn> {
  return {
    verb: 'write the positions of slots into the WAL',
    text: `
WITH quiet AS MATERIALIZED (SELECT pg_catalog.set_config('log_min_messages', 'fatal', true))
SELECT max(pg_catalog.pg_create_restore_point(p.name))::text AS lsn
FROM quiet, ROWS FROM (pg_catalog.json_array_elements_text($1::json)) WITH ORDINALITY AS p (name, number)`,
    values: [JSON.stringify(names)],
    read: (rows) => oneRow(row)(rows).lsn,
  };
}
