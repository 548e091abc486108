import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ControlData } from '../../domain/disk.ts';
import type { ConsumersOnDisk } from '../../domain/former-primary.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { type DataDirectory, slotDirectory } from '../files/data-directory.ts';
import { parseSlotFile } from '../files/slot-file.ts';
import { writtenEnd } from '../wal/written-end.ts';

/**
 * Reads what a rewind or a new copy destroys; null = the server has no logical slot. Whatever cannot be read stays unknown,
 * because this must not keep a server from starting.
 */
export async function consumersOnDisk(
  directory: DataDirectory,
  major: number,
  control: ControlData,
  timeline: number,
): Promise<ConsumersOnDisk | null> {
  const confirmed = new Map<string, Lsn>();
  for (const name of await readdir(directory.slots).catch(() => [])) {
    const state = await readFile(join(slotDirectory(directory, name), 'state'))
      .then((bytes) => parseSlotFile(bytes, major))
      .catch(() => null);
    if (state !== null && state.plugin !== '') confirmed.set(name, state.confirmedFlushLsn);
  }
  if (confirmed.size === 0) return null;
  const end =
    control.state === 'shut down' ? control.checkpointLsn : await writtenEnd(directory.wal, timeline).catch(() => null);
  return { end, confirmed };
}
