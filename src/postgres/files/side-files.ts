import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { access, lstat, readFile, stat } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import { privateFolderNames, type SideFile } from '../../domain/stored-files.ts';
import { isMissing, isRootsPath, onlyPath, replaceFile, syncDirectory } from './durable-file.ts';
import { privateOwnership, type ServerUser } from './server-user.ts';

type SideName = Pick<SideFile, 'name' | 'isPermanent'>;

/**
 * The path of a file that must outlive the data: `<data_dir>.slotkeeper-<name>`, or a file in a private directory of
 * the server's user if the parent of the data directory is not writable. An existing file is found in either place.
 */
export async function sidePath(root: string, file: SideName, user: ServerUser): Promise<string> {
  return (await sidePaths(root, user))(file);
}

/** `sidePath` for several files at one moment. The directories are examined only once. */
export async function sidePaths(root: string, user: ServerUser): Promise<(file: SideName) => Promise<string>> {
  const [folders, isBesideWritable] = await Promise.all([existingFolders(user), mayWriteIn(dirname(root), user)]);
  return async (file) => {
    const found = await existingIn(folders, root, file);
    const beside = root + file.name;
    for (const path of found)
      if (path === beside ? isBesideWritable : await mayWriteIn(dirname(path), user)) return path;
    return (isBesideWritable ? null : await privatePath(root, file, user, found[0])) ?? found[0] ?? beside;
  };
}

/** Null = no private directory can be provided. `readOnly`: where the file exists and cannot be changed. */
async function privatePath(root: string, file: SideName, user: ServerUser, readOnly?: string): Promise<string | null> {
  for (const folder of privateFolders(user)) {
    if (!(await providePrivate(folder, user))) continue;
    const path = pathIn(folder, root, file);
    if (readOnly === undefined) return path;
    // A marker or a note that cannot be deleted would come back after its copy is deleted.
    return file.isPermanent === true && (await copied(readOnly, path, user)) ? path : readOnly;
  }
  return null;
}

/** Every place where that file exists. Creates nothing. */
export async function existingSidePaths(root: string, file: SideName, user: ServerUser): Promise<readonly string[]> {
  return existingIn(await existingFolders(user), root, file);
}

async function existingIn(folders: readonly string[], root: string, file: SideName): Promise<readonly string[]> {
  const found: string[] = [];
  for (const path of [root + file.name, ...folders.map((folder) => pathIn(folder, root, file))])
    if (await exists(path)) found.push(path);
  return found;
}

async function existingFolders(user: ServerUser): Promise<readonly string[]> {
  const found: string[] = [];
  for (const folder of privateFolders(user)) if (await isPrivate(folder, user)) found.push(folder);
  return found;
}

/** Whether the agent can create files of the server's user in a directory, which it may have to create first. */
export async function mayWriteIn(folder: string, user: ServerUser): Promise<boolean> {
  try {
    await access(folder, constants.R_OK | constants.W_OK | constants.X_OK);
    return user === null || (await stat(folder)).uid === user.uid || (await isRootsPath(folder));
  } catch (error) {
    return isMissing(error) && mayWriteIn(dirname(folder), null);
  }
}

function pathIn(folder: string, root: string, file: SideName): string {
  const digest = createHash('sha256').update(root).digest('hex').slice(0, 16);
  return join(folder, `${basename(root)}-${digest}${file.name}`);
}

/** In the order of preference. */
function privateFolders(user: ServerUser): readonly string[] {
  const homes = [process.env['HOME'] ?? '', user?.home ?? ownHome()].filter((home) => isAbsolute(home));
  const shared = ['/var/tmp', tmpdir()].map((top) => join(top, privateFolderNames.shared(privateOwnership(user).uid)));
  return [...new Set([...homes.map((home) => join(home, privateFolderNames.inHome)), ...shared])];
}

function ownHome(): string {
  try {
    return userInfo().homedir;
  } catch {
    // A container may run under a user id without an account.
    return '';
  }
}

async function providePrivate(folder: string, user: ServerUser): Promise<boolean> {
  const owner = privateOwnership(user);
  const parent = await stat(dirname(folder)).catch(() => null);
  if (basename(folder) === privateFolderNames.inHome && parent?.uid !== owner.uid) return false;
  // Created by its owner: between a mkdir and a chown, a concurrent caller would reject it and choose another place.
  const account = user === null ? {} : { uid: user.uid, gid: user.gid };
  if (!(await exists(folder)))
    await promisify(execFile)('mkdir', ['-m', '700', '--', folder], { ...account, cwd: '/', env: onlyPath() })
      .then(() => syncDirectory(dirname(folder)))
      .catch(() => undefined);
  return (await isPrivate(folder, user)) && mayWriteIn(folder, user);
}

/** Any user can create a directory of that name in `/var/tmp`. */
async function isPrivate(folder: string, user: ServerUser): Promise<boolean> {
  const found = await lstat(folder).catch(() => null);
  return found?.isDirectory() === true && found.uid === privateOwnership(user).uid && (found.mode & 0o022) === 0;
}

async function exists(path: string): Promise<boolean> {
  return (await lstat(path).catch(() => null)) !== null;
}

function copied(from: string, to: string, user: ServerUser): Promise<boolean> {
  return readFile(from, { flag: constants.O_RDONLY | constants.O_NOFOLLOW })
    .then((contents) => replaceFile(to, contents, privateOwnership(user)))
    .then(
      () => true,
      () => false,
    );
}
