import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { allStoredFiles, isVersioned } from '../../domain/stored-files.ts';
import type { DataDirectory } from './data-directory.ts';
import { removeStored } from './stored-file.ts';

/**
 * Deletes the files that tie a backup to its original. A cluster that is made from it belongs to no scope yet. One that
 * is bootstrapped also has a configuration and terms of its own.
 */
export async function forgetOriginal({ root }: DataDirectory, by: 'restore' | 'bootstrap' = 'restore'): Promise<void> {
  for (const file of allStoredFiles) {
    const fate = file.place === 'data' ? file.afterRestore : undefined;
    if (fate === undefined || (fate === 'deleted_by_bootstrap' && by !== 'bootstrap')) continue;
    const path = join(root, file.name);
    await (isVersioned(file) ? removeStored(file.format, path) : rm(path, { force: true }));
  }
}
