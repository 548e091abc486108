import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { type FileHandle, link, lstat, mkdir, open, readdir, readFile, realpath, rename, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { hasCode } from '../../base/errors.ts';

/** The owner and the modes of a file in a data directory: the server and `pg_basebackup` must be able to read everything there. */
export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly fileMode: number;
  readonly directoryMode: number;
}

const { O_CREAT, O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_RDONLY, O_WRONLY } = constants;

/**
 * Writes a new file; its contents are synced when this resolves. Its directory entry is not: see `syncDirectory`. A failure, such as
 * a full disk, leaves no file.
 */
export async function writeSynced(path: string, contents: Uint8Array | string, owner: Ownership): Promise<void> {
  await inFolderOf(path, owner.uid, async (entry) => {
    // An existing entry may be a link to another file.
    await rm(entry, { force: true });
    await withNewFile(entry, owner, async (file) => {
      await file.writeFile(contents);
      await file.sync();
    }).catch(async (error: unknown) => {
      if (!hasCode(error, 'EEXIST')) await rm(entry, { force: true }).catch(() => undefined);
      throw error;
    });
  });
}

/** The owner is set before `work`, which can hang or be killed. A file of root's would fail every base backup and rewind. */
function withNewFile(path: string, owner: Ownership, work?: (file: FileHandle) => Promise<void>): Promise<void> {
  return withFile(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, owner.fileMode, async (file) => {
    // The umask may have removed permissions that the data directory's group needs.
    await file.chmod(owner.fileMode);
    await own(file, owner);
    await work?.(file);
  });
}

/** Makes a directory that belongs to the data directory's owner. Its entry is not synced yet: see `syncDirectory`. */
export async function makeDirectory(path: string, owner: Ownership): Promise<void> {
  await inFolderOf(path, owner.uid, async (entry) => {
    await mkdir(entry, { mode: owner.directoryMode });
    await withFile(entry, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, undefined, async (directory) => {
      await directory.chmod(owner.directoryMode);
      await own(directory, owner);
    });
  });
}

/**
 * A root agent works in folders of the server's user. That user could replace any of them by a link to a folder of
 * root's, even while the agent works there. So the folder is opened first, its owner is checked, and the file is
 * reached through the open folder. A folder of root's is accepted only if root owns every part of its path.
 */
async function inFolderOf<T>(path: string, uid: number, work: (entry: string) => Promise<T>): Promise<T> {
  if (process.geteuid?.() !== 0 || process.platform !== 'linux') return work(path);
  const folder = dirname(path);
  const held = await open(folder, O_RDONLY | O_DIRECTORY);
  try {
    const { uid: owner } = await held.stat();
    if (owner !== uid && !(owner === 0 && (await isRootsPath(folder))))
      throw new Error(`refusing to write to ${folder}: it is not a directory owned by the server's user`);
    return await work(`/proc/self/fd/${held.fd}/${basename(path)}`);
  } finally {
    await held.close();
  }
}

/** Whether root owns every part of the path, and of the path that its links lead to. */
export async function isRootsPath(path: string): Promise<boolean> {
  for (const way of new Set([resolve(path), await realpath(path)])) {
    for (let part = way; ; part = dirname(part)) {
      if ((await lstat(part)).uid !== 0) return false;
      if (dirname(part) === part) break;
    }
  }
  return true;
}

/**
 * Deletes a file or a folder with its contents. In another user's folder this runs as that user. Otherwise a link could
 * make a root agent delete files of root's.
 */
export async function removeTree(path: string): Promise<void> {
  const folder = await lstat(dirname(path)).catch(() => null);
  if (process.geteuid?.() !== 0 || folder === null || (folder.uid === 0 && (await isRootsPath(dirname(path))))) {
    await rm(path, { recursive: true, force: true });
    return;
  }
  if ((await lstat(path).catch(() => null)) === null) return;
  const { uid, gid } = folder;
  if (uid === 0)
    throw new Error(`refusing to delete ${path}: its path contains a symbolic link or another user's directory`);
  await promisify(execFile)('rm', ['-rf', '--', path], { uid, gid, cwd: '/', env: onlyPath() });
}

/** The environment for a system tool that runs as another user, who could read the agent's secrets in it. */
export function onlyPath(): NodeJS.ProcessEnv {
  return { PATH: process.env['PATH'] };
}

/** Syncs creations, renames and removals in a directory. */
export async function syncDirectory(path: string): Promise<void> {
  await withFile(path, O_RDONLY, undefined, (directory) => directory.sync());
}

/** Renames into a folder of the file's owner. The new entry is not synced yet: see `syncDirectory`. */
export async function renameOwned(from: string, to: string): Promise<void> {
  const { uid } = await lstat(from);
  await inFolderOf(to, uid, (entry) => rename(from, entry));
}

/** Adds a hard link in a folder of the file's owner. The new entry is not synced yet: see `syncDirectory`. */
export async function linkOwned(from: string, to: string): Promise<void> {
  const { uid } = await lstat(from);
  await inFolderOf(to, uid, (entry) => link(from, entry));
}

/** Renames within a file system. After a crash there is either the old entry or the new one; the new one is synced when this resolves. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await renameOwned(from, to);
  await syncDirectory(dirname(to));
  if (dirname(from) !== dirname(to)) await syncDirectory(dirname(from));
}

/**
 * Base backups skip files with this prefix, which PostgreSQL's own temporary files have. A file that is being written
 * therefore cannot make a backup fail.
 */
const draftPrefix = 'pgsql_tmp.';
const draftEnding = /\.[0-9a-f]{12}$/;

/** Each writer has a draft of its own, because the agent and a command may write the same file at once. */
function newDraftOf(path: string): string {
  return join(dirname(path), `${draftPrefix}${basename(path)}.${randomBytes(6).toString('hex')}`);
}

/**
 * Removes the file's drafts from before this process started: pg_rewind fails on one that a crash has left to root. If
 * its writer still runs, that write fails and changes nothing. The file was just written, so its time is the present one.
 */
async function removeAbandonedDrafts(path: string): Promise<void> {
  const folder = dirname(path);
  for (const name of await readdir(folder)) {
    if (!draftEnding.test(name) || name.replace(draftEnding, '') !== `${draftPrefix}${basename(path)}`) continue;
    const [file, draft] = await Promise.all([lstat(path), lstat(join(folder, name))]);
    if (file.mtimeMs - draft.mtimeMs > process.uptime() * 1_000) await rm(join(folder, name), { force: true });
  }
}

/**
 * Replaces a file so that after a crash either the whole old one or the whole new one is there. Of several writers at
 * once, the last one to finish wins.
 */
export async function replaceFile(path: string, contents: Uint8Array | string, owner: Ownership): Promise<void> {
  const draft = newDraftOf(path);
  try {
    await writeSynced(draft, contents, owner);
    await renameDurably(draft, path);
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined);
    throw error;
  }
  await inFolderOf(path, owner.uid, removeAbandonedDrafts).catch(() => undefined);
}

/**
 * Ensures that a file has these bytes at an offset, and leaves its other bytes alone. Needs no write permission if it has them
 * already. A new file's directory entry is not synced yet: see `syncDirectory`.
 */
export async function patchFile(path: string, offset: number, contents: Buffer, owner: Ownership): Promise<void> {
  await inFolderOf(path, owner.uid, async (entry) => {
    const found = await withFile(entry, O_RDONLY | O_NOFOLLOW, undefined, (file) =>
      file.read(Buffer.alloc(contents.length), 0, contents.length, offset),
    ).catch(nullWhenMissing);
    if (found?.bytesRead === contents.length && found.buffer.equals(contents)) return;
    if (found === null) await createOwned(entry, owner);
    await withFile(entry, O_WRONLY | O_NOFOLLOW, undefined, async (file) => {
      if ((await file.stat()).uid !== owner.uid) throw new Error(`${path} does not belong to the server's user`);
      for (let at = 0; at < contents.length;)
        at += (await file.write(contents, at, contents.length - at, offset + at)).bytesWritten;
      await file.sync();
    });
  });
}

/** Creates an empty file unless one exists. A running server must never find it with another owner. */
async function createOwned(entry: string, owner: Ownership): Promise<void> {
  const user = process.geteuid?.() ?? owner.uid;
  if (user !== 0 && user !== owner.uid) throw new Error(`only root or the server's user can create ${entry}`);
  const draft = newDraftOf(entry);
  try {
    await (user === 0 ? withNewFile(draft, owner).then(() => link(draft, entry)) : withNewFile(entry, owner));
  } catch (error) {
    if (!hasCode(error, 'EEXIST')) throw error;
  } finally {
    await rm(draft, { force: true });
  }
}

/** Whether an error of a file operation means that the file does not exist. */
export function isMissing(error: unknown): boolean {
  return hasCode(error, 'ENOENT');
}

/** For `catch`: what is not there is null, and every other error stays one. */
export function nullWhenMissing(error: unknown): null {
  if (isMissing(error)) return null;
  throw error;
}

async function own(file: FileHandle, owner: Ownership): Promise<void> {
  // Only root may change a file's owner. Every other user runs as the owner already.
  if (process.geteuid?.() === 0) await file.chown(owner.uid, owner.gid);
}

/** Closes the file if `prepare` fails. The garbage collection of an open file ends the process. */
export async function prepared(file: FileHandle, prepare: () => Promise<void>): Promise<FileHandle> {
  try {
    await prepare();
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function withFile<T>(
  path: string,
  flags: number,
  mode: number | undefined,
  work: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const file = await open(path, flags, mode);
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}

/** Null = there is no such file. */
export async function textOf(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}
