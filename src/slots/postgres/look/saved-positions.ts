import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { majorOf } from '../../../domain/version.ts';
import { clusterStateIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, slotDirectory } from '../../../postgres/files/data-directory.ts';
import { parseSlotFile } from '../../../postgres/files/slot-file.ts';
import { isSameSlot } from './slot-identity.ts';

/** The saved positions of the slots of this poll that still exist; null = the server has not shut down cleanly as a primary. */
export async function positionsAtShutdown(
  directory: DataDirectory,
  last: ServerLook,
): Promise<ReadonlyMap<string, Lsn> | null> {
  if (clusterStateIn(await readFile(join(directory.root, 'global', 'pg_control'))) !== 'shut down') return null;
  const saved = await savedPositions(directory, majorOf(last.versionNum));
  const kept = await Promise.all(
    last.slots.map(async (slot) => {
      const [position, identity] = [saved.get(slot.name), slot.type === 'logical' ? slot.identity : null];
      const isSame = position !== undefined && identity !== null && (await isSameSlot(directory, slot.name, identity));
      return isSame ? [[slot.name, position] as const] : [];
    }),
  );
  return new Map(kept.flat());
}

export async function savedPositions(directory: DataDirectory, major: number): Promise<ReadonlyMap<string, Lsn>> {
  const confirmed = new Map<string, Lsn>();
  for (const name of await readdir(directory.slots).catch(() => [])) {
    const state = await readFile(join(slotDirectory(directory, name), 'state'))
      .then((bytes) => parseSlotFile(bytes, major))
      .catch(() => null);
    if (state !== null && state.plugin !== '') confirmed.set(name, state.confirmedFlushLsn);
  }
  return confirmed;
}
