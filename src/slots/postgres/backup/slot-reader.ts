import { readFile as readWithCallback } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Lsn } from '../../../domain/lsn.ts';
import { type DataDirectory, slotDirectory, snapshotPath } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import {
  checkSnapshotFile,
  parseSlotFile,
  withConfirmed,
  withoutSyncedMark,
} from '../../../postgres/files/slot-file.ts';
import type { SlotRow } from '../../../postgres/sql/look.ts';
import { positionOf } from './note-pace.ts';
import type { SavedSlot } from './slot-backup.ts';

const attempts = 5;
/** For small files, this takes half the CPU time of `node:fs/promises`. */
const readFile = promisify(readWithCallback);

export interface SlotReader {
  /** The slot's state file at the position of `row`, and the matching snapshot. */
  readonly read: (row: SlotRow, major: number) => Promise<SavedSlot>;
  readonly forgetAllBut: (rows: readonly SlotRow[]) => void;
}

/** Reads a slot's files again only if more than its confirmed position has changed. */
export function createSlotReader(directory: DataDirectory): SlotReader {
  let known = new Map<string, { readonly description: string; readonly files: SavedSlot }>();
  // Slots with the same restart position share a snapshot, which is read once for a note.
  const snapshots = new Map<Lsn, Buffer>();
  return {
    read: async (row, major) => {
      const [description, confirmed] = [descriptionOf(row), positionOf(row.confirmedFlushLsn)];
      const before = known.get(row.name);
      const isKnown = before?.description === description && areFilesOf(before.files, row, confirmed);
      const files = isKnown ? before.files : await filesOf(directory, row.name, major, snapshots);
      known.set(row.name, { description, files });
      const stateFile = withConfirmed(files.stateFile, major, confirmed);
      if (stateFile === files.stateFile) return files;
      return { ...files, stateFile, state: { ...files.state, confirmedFlushLsn: confirmed } };
    },
    forgetAllBut: (rows) => {
      snapshots.clear();
      const names = new Set(rows.map(({ name }) => name));
      known = new Map([...known].filter(([name]) => names.has(name)));
    },
  };
}

function descriptionOf({ database, plugin, twoPhase, twoPhaseAt, failover }: SlotRow): string {
  return JSON.stringify([database, plugin, twoPhase, twoPhaseAt, failover]);
}

/** A slot that is behind its files is another one of the same name. A missing snapshot can still be written. */
function areFilesOf({ state, snapshotFile }: SavedSlot, row: SlotRow, confirmed: Lsn): boolean {
  const isSameStart = state.restartLsn === positionOf(row.restartLsn) && String(state.catalogXmin) === row.catalogXmin;
  return isSameStart && state.confirmedFlushLsn <= confirmed && snapshotFile !== null;
}

async function filesOf(
  directory: DataDirectory,
  name: string,
  major: number,
  snapshots: Map<Lsn, Buffer>,
): Promise<SavedSlot> {
  const path = join(slotDirectory(directory, name), 'state');
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    const stateFile = await readFile(path);
    const state = parseSlotFile(stateFile, major);
    const snapshotFile = snapshots.get(state.restartLsn) ?? (await snapshotAt(directory, state.restartLsn));
    if (snapshotFile !== null) snapshots.set(state.restartLsn, snapshotFile);
    // A checkpoint removes the snapshot of a slot that has advanced meanwhile.
    if (snapshotFile === null && parseSlotFile(await readFile(path), major).restartLsn !== state.restartLsn) continue;
    return { name, state, stateFile: withoutSyncedMark(stateFile, major), snapshotFile };
  }
  throw new Error('it advanced during every attempt to read it');
}

async function snapshotAt(directory: DataDirectory, restartLsn: Lsn): Promise<Buffer | null> {
  const file = await readFile(snapshotPath(directory, restartLsn)).catch(nullWhenMissing);
  if (file !== null) checkSnapshotFile(file);
  return file;
}
