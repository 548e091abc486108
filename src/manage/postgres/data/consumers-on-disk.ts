import type { ControlData } from '../../../domain/disk.ts';
import type { ConsumersOnDisk } from '../../../domain/former-primary.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { writtenEnd } from '../../../postgres/wal/written-end.ts';
import { savedPositions } from '../../../slots/postgres/look/saved-positions.ts';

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
  const confirmed = await savedPositions(directory, major);
  if (confirmed.size === 0) return null;
  const end =
    control.state === 'shut down' ? control.checkpointLsn : await writtenEnd(directory.wal, timeline).catch(() => null);
  return { end, confirmed };
}
