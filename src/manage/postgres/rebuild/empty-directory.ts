import { constants } from 'node:fs';
import { lchown, lstat, mkdir, open, readlink, realpath, rename, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { hasCode } from '../../../base/errors.ts';
import { shorten } from '../../../base/printable.ts';
import type { UnfinishedWork } from '../../../domain/disk.ts';
import { ownPrefix, storedFiles } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { namesIn, postmasterPid } from '../../../postgres/files/data-directory.ts';
import { contentsOf, fixedEntries, isDataFolder, isDataIn, mountsBelow } from '../../../postgres/files/data-entries.ts';
import { isMissing, makeDirectory, removeTree, syncDirectory } from '../../../postgres/files/durable-file.ts';
import { isTablespace, leadsToData, linksIn } from '../../../postgres/files/links.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { findServer, isPrivate } from '../../../postgres/files/server-processes.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { mayWriteIn } from '../../../postgres/files/side-files.ts';
import { ServerError } from '../../../postgres/port.ts';
import { isTablespaceVolume, ownerPath, type Volume } from '../../../slots/postgres/volumes.ts';
import { keepLayout, keptLayout } from '../data/kept-layout.ts';
import { rescueWal } from '../data/pending-wal.ts';
import { dropLostAndFound } from '../data/staging.ts';
import {
  endLeftProgram,
  expectOnlyUnfinished,
  holdsOnlyRemains,
  mark,
  unfinishedWork,
  unmark,
} from '../data/unfinished.ts';
import { stopImmediately } from '../server/stop-server.ts';
import { expectOwnVolumes, linkedVolumes } from './own-volumes.ts';

/**
 * Removes the data. What an unfinished bootstrap or copy has left is deleted. Anything else is moved aside, because it
 * may contain transactions that exist nowhere else. It then replaces what was moved aside before. Data that cannot be
 * moved is deleted: the directory is a mount point, or parts of it are elsewhere and needed there again.
 */
export async function removeData(
  work: ManagedContext,
  wal: 'own' | 'stray' = 'own',
  signal: AbortSignal = new AbortController().signal,
): Promise<void> {
  const { place, user, settings } = work;
  await endLeftProgram(place, settings.clock);
  const unfinished = await unfinishedWork(place);
  await expectNoServer(work, unfinished);
  const root = await realRoot(work);
  if (root === null) return unmark(place);
  // The marker is about a path, and a link may lead to another server's data by now.
  if (unfinished !== null && (await linkTarget(place.directory.root)) !== null) await expectOnlyUnfinished(work);
  const isMovable = await expectRemovable(work);
  if (unfinished === null && (await contentsOf(root)).length > 0) {
    if ((await majorOnDisk(place.directory)) === null) throw new Error(`${root} is not a data directory`);
    await rescueWal(work, wal, signal);
    await keepLayout(work).catch(async (error: unknown) => {
      if (!hasCode(error, 'ENOSPC') || !(await giveUpAside(work))) throw error;
      await keepLayout(work);
    });
    // Archiving takes a while, in which somebody may have started the server.
    await expectNoServer(work, null);
  }
  const before = await asideOf(root);
  if (isMovable && !(await holdsOnlyRemains(place)) && (await moveAside(work, root, before))) {
    // What is probably a failed copy must not displace the data that it was to replace.
    const isCopy = unfinished === 'clone' || unfinished === 'bootstrap';
    const displaced = work.isUnmanaged === true ? [] : before.slice(isCopy ? 1 : 0);
    for (const name of displaced) await removeTree(name);
  } else {
    // Half-deleted data is useless, so it is marked as unfinished first. An existing mark is not written again, which a
    // full disk could prevent.
    if (unfinished === null) await mark(place, user, 'clone');
    else await expectOnlyUnfinished(work);
    await clearData(work);
  }
  await unmark(place);
}

/** Throws if the data could be removed only in part, or with another server's. Resolves to whether the directory may be moved as a whole. */
export async function expectRemovable(work: ManagedContext): Promise<boolean> {
  const { place, user } = work;
  await expectOwnVolumes(work);
  const root = await realpath(place.directory.root);
  const mounts = await mountsBelow(root);
  const deep = mounts.find((path) => path.includes('/') && isDataFolder(path.split('/')[0] ?? ''));
  if (deep !== undefined) throw new Error(`${join(root, deep)} is a mount point inside the data; unmount it first`);
  const isMounted = (await stat(root)).dev !== (await stat(dirname(root))).dev;
  if (isMounted || mounts.length > 0 || (await linksIn(root)).some(leadsToData)) return false;
  return mayWriteIn(dirname(root), user);
}

/** An unfinished bootstrap may have left a server that nobody else uses: it is stopped. */
async function expectNoServer(work: ManagedContext, unfinished: UnfinishedWork | null): Promise<void> {
  const { place, settings } = work;
  if (unfinished === 'bootstrap') {
    const { postmaster } = await findServer(place.directory.root);
    if (postmaster !== null && !isPrivate(postmaster)) await expectOnlyUnfinished(work);
    await stopImmediately(place.directory, settings.clock);
  }
  const pid = await postmasterPid(place.directory);
  if (pid !== null) throw new ServerError(`remove the data: process ${pid} is using it`, 'other', null);
}

/** Makes the data directory and missing folders above it, for the server's user. Resolves to whether the data directory was missing. */
export async function makeDataDirectory({ place, user }: ManagedContext): Promise<boolean> {
  // A dangling link is followed only if the agent has moved its target aside. Otherwise a volume may be missing.
  const target = await linkTarget(place.directory.root);
  const root = target !== null && (await asideOf(target)).length > 0 ? target : place.directory.root;
  const { uid, gid, directoryMode } = privateOwnership(user);
  const first = await mkdir(root, { recursive: true, mode: directoryMode });
  if (first === undefined) return false;
  if (user === null) return true;
  for (let made = root; made.length >= first.length; made = dirname(made)) await lchown(made, uid, gid);
  return true;
}

/**
 * Runs an operator's command that creates the data. If there was no directory (`wasMissing`), the command finds none,
 * as with Patroni: some commands make it themselves and refuse an existing one. After a failure the directory is
 * removed again for the next attempt.
 */
export async function withoutDirectory(
  work: ManagedContext,
  wasMissing: boolean,
  command: () => Promise<void>,
): Promise<void> {
  const { root } = work.place.directory;
  const isWanted = wasMissing && (await mayBeMadeByUser(work));
  const takeAway = (): Promise<void> => (isWanted ? rmdir(root).catch(() => undefined) : Promise.resolve());
  await takeAway();
  try {
    await command();
  } catch (error) {
    if (isWanted) await clearData(work).then(takeAway, () => undefined);
    throw error;
  }
}

/** Another user may not be allowed to make the directory again. */
async function mayBeMadeByUser({ place, user }: ManagedContext): Promise<boolean> {
  return user === null || (await stat(dirname(place.directory.root))).uid === user.uid;
}

/**
 * Throws if the directory contains anything but slotkeeper's own files. Otherwise deletes these, and gives the
 * directory the owner and mode that initdb, pg_basebackup and the server want.
 */
export async function expectEmpty(work: ManagedContext): Promise<void> {
  const { place, user } = work;
  const { root } = place.directory;
  const [foreign] = await contentsOf(root);
  if (foreign !== undefined) throw new Error(`${root} is not empty: it contains ${shorten(foreign)}`);
  for (const name of await namesIn(root)) if (name.startsWith(ownPrefix)) await removeTree(join(root, name));
  const { uid, gid, directoryMode } = privateOwnership(user);
  // Through the open directory, because its path may lead elsewhere a moment later.
  const directory = await open(root, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    const found = await directory.stat();
    if ((found.mode & 0o777) !== 0o750) await directory.chmod(directoryMode);
    if (user !== null && found.uid !== uid) await directory.chown(uid, gid);
  } finally {
    await directory.close();
  }
  await dropLostAndFound(work, root);
}

/** Deletes all contents. Only for work that has created them itself. */
export async function clearData(work: ManagedContext): Promise<void> {
  const root = await realRoot(work);
  if (root !== null) await deleteAll(work, root);
}

/** Deletes the data that was moved aside, when the disk is too small for that and a new copy. Resolves to whether there was any. */
export async function giveUpAside(work: ManagedContext): Promise<boolean> {
  const root = await realRoot(work);
  const names = root === null || work.isUnmanaged === true ? [] : await asideOf(root);
  for (const name of names) await removeTree(name);
  return names.length > 0;
}

/** Deletes the contents, also those of tablespaces and of a pg_wal elsewhere. The directory itself stays: it may be a mount point. */
async function deleteAll(work: ManagedContext, root: string): Promise<void> {
  await expectOwnVolumes(work);
  for (const volume of await linkedVolumes(work)) await clearVolume(work, volume);
  for (const { target } of [...(await linksIn(root)), ...((await keptLayout(work))?.links ?? [])].filter(isTablespace))
    await deleteIn(work, target, (name) => name === storedFiles.staging.name);
  const fixed = await fixedEntries(root);
  for (const name of await namesIn(root)) if (!fixed.has(name)) await removeTree(join(root, name));
  await syncDirectory(root);
}

/** Deletes the data in a volume. Its owner's record goes last, so that an interrupted removal can be resumed. */
export async function clearVolume(work: ManagedContext, volume: Volume): Promise<void> {
  const record = ownerPath(volume);
  const isData = (name: string): boolean =>
    isTablespaceVolume(volume) ? name === volume.name : isDataIn(volume.name, name);
  await deleteIn(work, volume.folder, (name) => isData(name) && name !== basename(record));
  await deleteIn(work, volume.folder, (name) => name === basename(record));
}

const namesPerCommand = 500;

async function deleteIn(work: ManagedContext, folder: string, isData: (name: string) => boolean): Promise<void> {
  const paths = (await namesIn(folder)).filter(isData).map((name) => join(folder, name));
  while (paths.length > 0) await serverShell(work, 'rm -rf -- "$@"', paths.splice(0, namesPerCommand));
}

/** Null = it is no link, or not there. */
export async function linkTarget(path: string): Promise<string | null> {
  try {
    if (!(await lstat(path)).isSymbolicLink()) return null;
    return resolve(dirname(path), await readlink(path));
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** False = it cannot be moved. */
async function moveAside(work: ManagedContext, root: string, before: readonly string[]): Promise<boolean> {
  const { gid } = await stat(root);
  const numbers = before.map((name) => Number(/\d+$/.exec(name)?.[0] ?? '0'));
  try {
    await rename(root, `${root}${storedFiles.replacedData.name}${Math.max(0, ...numbers) + 1}`);
  } catch (error) {
    // An I/O error is no reason to delete the data instead.
    if (['EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS'].some((code) => hasCode(error, code))) return false;
    throw error;
  }
  await makeDirectory(root, { ...privateOwnership(work.user), gid });
  await syncDirectory(dirname(root));
  return true;
}

/** Oldest first. The parent of a volume may not be readable. */
async function asideOf(root: string): Promise<readonly string[]> {
  const folder = dirname(root);
  const prefix = basename(root) + storedFiles.replacedData.name;
  const names = (await namesIn(folder).catch(() => [])).filter(
    (name) => name.startsWith(prefix) && /^\d+$/.test(name.slice(prefix.length)),
  );
  return names.sort((a, b) => a.length - b.length).map((name) => join(folder, name));
}

/** The directory's path with links resolved; null = it does not exist. */
async function realRoot(work: ManagedContext): Promise<string | null> {
  try {
    return await realpath(work.place.directory.root);
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}
