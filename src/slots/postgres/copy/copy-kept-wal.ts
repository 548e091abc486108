import { link, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { type DataDirectory, isWalFile, walFileStart, walFileSuffix } from '../../../postgres/files/data-directory.ts';
import { type Ownership, syncDirectory, writeSynced } from '../../../postgres/files/durable-file.ts';
import { startIn } from '../../../postgres/wal/wal-pages.ts';

const keptPrefix = storedFiles.copyWal.name;

/**
 * A standby that stops removes WAL that its present slots do not need. The slots to be copied may need it: a rewound
 * server would lose all WAL that pg_rewind brought. A hard link for each file costs nothing, and keeps its contents.
 */
export async function keepWal(directory: DataDirectory, from: Lsn, segmentBytes: number): Promise<void> {
  await forgetKeptWal(directory);
  const first = walFileSuffix(from, segmentBytes);
  for (const name of await readdir(directory.wal)) {
    if (!isWalFile(name) || name.slice(8) < first) continue;
    // Where hard links are not possible, the copy continues without them.
    await link(join(directory.wal, name), join(directory.wal, keptPrefix + name)).catch(() => undefined);
  }
}

/** While the server is down: restores the kept files that have disappeared. */
export async function restoreKeptWal(directory: DataDirectory, segmentBytes: number, owner: Ownership): Promise<void> {
  const names = await readdir(directory.wal);
  const present = new Set(names);
  const gone = names.filter((name) => name.startsWith(keptPrefix) && !present.has(name.slice(keptPrefix.length)));
  const byInode = new Map<number, string>();
  if (gone.length > 0)
    for (const name of names.filter(isWalFile)) byInode.set((await stat(join(directory.wal, name))).ino, name);
  for (const kept of gone) {
    const path = join(directory.wal, kept);
    const name = kept.slice(keptPrefix.length);
    if ((await startIn(path)) !== walFileStart(name, segmentBytes)) continue;
    // PostgreSQL may have recycled the file under the name of a future segment. One file must not have both names.
    const renamed = byInode.get((await stat(path)).ino);
    await putBack(directory, name, renamed === undefined ? path : join(directory.wal, renamed), owner);
  }
  await forgetKeptWal(directory);
  if (gone.length > 0) await syncDirectory(join(directory.wal, 'archive_status'));
  await syncDirectory(directory.wal);
}

/**
 * Gives the file at `path` its former name in `pg_wal`. It is marked as archived, because PostgreSQL removes no WAL that still
 * waits to be archived.
 */
export async function putBack({ wal }: DataDirectory, name: string, path: string, owner: Ownership): Promise<void> {
  await writeSynced(join(wal, 'archive_status', `${name}.done`), '', owner);
  await rename(path, join(wal, name));
}

export async function forgetKeptWal(directory: DataDirectory): Promise<void> {
  for (const name of await readdir(directory.wal))
    if (name.startsWith(keptPrefix)) await rm(join(directory.wal, name), { force: true });
}
