import { link } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode } from '../../../base/errors.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { type DataDirectory, ownershipOf, walFilesIn } from '../../../postgres/files/data-directory.ts';
import { makeDirectory, removeTree, syncDirectory } from '../../../postgres/files/durable-file.ts';
import { ownWal } from '../../../postgres/wal/own-wal.ts';
import { putBack } from '../../../slots/postgres/copy/copy-kept-wal.ts';

/**
 * A recovery from an archive removes old WAL from `pg_wal`, also WAL that no archive has. Slots may need it. So each file gets
 * a second name, which needs no disk space, and what the recovery has removed is put back. The server must run with
 * `wal_recycle = off`: otherwise it writes new WAL into the old files. The names that `keepWal` gives would not do: PostgreSQL
 * deletes such files when it recovers.
 */
export async function keepingWal(directory: DataDirectory, recover: () => Promise<void>): Promise<void> {
  const kept = join(directory.wal, storedFiles.recoveryWal.name);
  // It is there already if this command was killed.
  await makeDirectory(kept, await ownershipOf(directory)).catch((error: unknown) => {
    if (!hasCode(error, 'EEXIST')) throw error;
  });
  for (const name of await walFilesIn(directory.wal))
    // On a file system without hard links, only what `wal_keep_size` says stays.
    await link(join(directory.wal, name), join(kept, name)).catch(() => undefined);
  try {
    await recover();
  } finally {
    await restoreRemoved(directory, kept);
    await removeTree(kept);
  }
}

async function restoreRemoved(directory: DataDirectory, kept: string): Promise<void> {
  const { wal } = directory;
  const there = await walFilesIn(wal);
  const newest = (await ownWal(directory)).names.at(-1)?.slice(0, timelineDigits) ?? '';
  const branch = there.find((name) => name.startsWith(newest)) ?? '';
  // What an older timeline has from the branch on is no part of the data.
  const isPart = (name: string): boolean =>
    name.startsWith(newest) || name.slice(timelineDigits) < branch.slice(timelineDigits);
  const owner = await ownershipOf(directory);
  for (const name of (await walFilesIn(kept)).filter((one) => !there.includes(one) && isPart(one)))
    await putBack(directory, name, join(kept, name), owner);
  await syncDirectory(wal);
}

const timelineDigits = 8;
