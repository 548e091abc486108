import { join } from 'node:path';
import { storedFiles } from '../../domain/stored-files.ts';
import type { DataDirectory } from './data-directory.ts';
import { removeStored } from './stored-file.ts';

/** Deletes the files that tie a backup to its original. A cluster that is made from it belongs to no scope yet. */
export async function forgetOriginal({ root }: DataDirectory): Promise<void> {
  for (const file of Object.values(storedFiles))
    if ('afterRestore' in file) await removeStored(file.format, join(root, file.name));
}
