import { lstat, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { fixedEntries, isDataFolder, isWalEntry, lostAndFound } from '../../../postgres/files/data-entries.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { linksIn } from '../../../postgres/files/links.ts';
import type { ProgramOption } from '../../../postgres/managed-settings.ts';

/**
 * Removes an empty `lost+found`, which fsck recreates when it needs one. pg_basebackup and pg_rewind fail on a server
 * that has a directory which it cannot read.
 */
export async function dropLostAndFound(work: ManagedContext, folder: string): Promise<void> {
  if ((await namesIn(folder)).includes(lostAndFound))
    await serverShell(work, 'rmdir -- "$1" || true', [join(folder, lostAndFound)]);
}

/**
 * initdb and pg_basebackup require empty directories. Returns `folder`, or a subdirectory if it has entries that must
 * stay. A directory with data in it (`isData`) is returned as it is, so that the program refuses it.
 */
export async function roomIn(work: ManagedContext, folder: string, isData: (name: string) => boolean): Promise<string> {
  await dropLostAndFound(work, folder);
  const names = await namesIn(folder);
  return names.length === 0 || names.some(isData) ? folder : join(folder, storedFiles.staging.name);
}

/** Runs initdb or pg_basebackup with `--pgdata` and `--waldir` added to `options`, and moves the result into place. */
export async function withEmptyDirectories(
  work: ManagedContext,
  options: readonly ProgramOption[],
  create: (options: readonly ProgramOption[]) => Promise<unknown>,
): Promise<void> {
  const { root, wal } = work.place.directory;
  const fixed = await fixedEntries(root);
  const pgdata = await roomIn(work, root, (name) => name === 'PG_VERSION');
  const waldir = fixed.has('pg_wal') ? wal : (options.findLast(({ name }) => name === 'waldir')?.value ?? null);
  await create([
    { name: 'pgdata', value: pgdata },
    ...options.filter(({ name }) => name !== 'waldir'),
    ...(waldir === null ? [] : [{ name: 'waldir', value: await roomIn(work, waldir, isWalEntry) }]),
  ]);
  for (const { name, target } of await linksIn(pgdata)) {
    if (basename(target) !== storedFiles.staging.name) continue;
    await moveContents(work, target, dirname(target));
    await serverShell(work, 'ln -sfn -- "$1" "$2"', [dirname(target), join(pgdata, name)]);
  }
  if (pgdata === root) return;
  for (const name of fixed)
    if (name === 'pg_wal' || !isDataFolder(name)) await serverShell(work, 'rm -rf -- "$1"', [join(pgdata, name)]);
  await moveContents(work, pgdata, root);
}

/** Moves everything in `from` into `to`, which may be on another file system, and removes `from`. */
export async function moveContents(work: ManagedContext, from: string, to: string): Promise<void> {
  for (const name of await namesIn(from)) {
    const [source, target] = [join(from, name), join(to, name)];
    if ((await lstat(source)).isDirectory() && (await stat(target).catch(nullWhenMissing))?.isDirectory() === true)
      await moveContents(work, source, target);
  }
  const script = `find "$1" -mindepth 1 -maxdepth 1 -exec sh -c 'mv -f -- "$@" "$0"/' "$2" {} +; rmdir -- "$1"`;
  await serverShell(work, `${script}; sync -f "$2" || sync`, [from, to]);
}
