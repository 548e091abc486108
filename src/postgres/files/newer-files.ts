import { join } from 'node:path';
import { type NewerFormat, NewerFormatError } from '../../domain/stored-format.ts';
import { allStoredFiles, isVersioned, storedFiles, type VersionedFile } from '../../domain/stored-files.ts';
import { type ServerUser, serverUserOf } from './server-user.ts';
import type { DataDirectory } from './data-directory.ts';
import { existingSidePaths } from './side-files.ts';
import { newerFile } from './stored-file.ts';

/** The files in and beside a data directory that have a newer format. */
export async function newerFilesOf({ root }: DataDirectory): Promise<readonly NewerFormat[]> {
  const user = await serverUserOf(root, null).catch(() => null);
  const found: (NewerFormat | null)[] = [];
  // One at a time, so that a hung disk occupies only one thread.
  for (const file of allStoredFiles.filter(isVersioned))
    for (const path of await pathsOf(root, file, user)) found.push(await newerFile(file.format, path));
  return found.filter((newer) => newer !== null);
}

async function pathsOf(root: string, file: VersionedFile, user: ServerUser): Promise<readonly string[]> {
  switch (file.place) {
    case 'data':
      return [join(root, file.name)];
    case 'file_copy':
      return [join(root, storedFiles.fileCopy.name, file.name)];
    case 'side':
      return existingSidePaths(root, file, user);
  }
}

/** Throws NewerFormatError if there is such a file. For work that replaces or converts the whole directory. */
export async function refuseNewerFiles(directory: DataDirectory): Promise<void> {
  const [newer] = await newerFilesOf(directory);
  if (newer !== undefined) throw new NewerFormatError(newer);
}
