import type { StoppedData } from '../../domain/server-evidence.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { isUnstartedCopy } from '../files/backup-label.ts';
import { systemIdentifierIn } from '../files/control-data.ts';
import { dataDirectory } from '../files/data-directory.ts';
import { isStandbyOnDisk, majorOnDisk } from '../files/recovery-signal.ts';
import { serverUserOf } from '../files/server-user.ts';
import { existingSidePaths } from '../files/side-files.ts';
import { ownWal } from '../wal/own-wal.ts';
import { writtenEnd } from '../wal/written-end.ts';

/** Reads the data directory of a server that does not run. Throws on I/O errors. */
export async function readStoppedData(root: string): Promise<StoppedData> {
  const directory = dataDirectory(root);
  const major = await majorOnDisk(directory);
  if (major === null || (await isBeingReplaced(root)))
    return { role: null, systemIdentifier: null, timeline: null, end: null };
  const role = (await isStandbyOnDisk(directory, major)) ? 'standby' : 'primary';
  const systemIdentifier = await systemIdentifierIn(directory);
  const wal = await ownWal(directory);
  // A backup or a rewind may be incomplete until its first start.
  if (wal.names.length === 0 || (await isUnstartedCopy(directory)))
    return { role, systemIdentifier, timeline: null, end: null };
  return { role, systemIdentifier, timeline: wal.timeline, end: await writtenEnd(directory.wal, wal.timeline) };
}

/** Data that `slotkeeper rejoin` has half rewound or half copied must not be started. */
async function isBeingReplaced(root: string): Promise<boolean> {
  return (await existingSidePaths(root, storedFiles.unfinished, await serverUserOf(root, null))).length > 0;
}
