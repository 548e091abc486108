import { lstat, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { sidePrefix } from '../../../domain/stored-files.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { isMissing, removeTree } from '../../../postgres/files/durable-file.ts';

/**
 * Runs a trial that makes a cluster and empties it again. Afterwards deletes the empty folders that it has made, and
 * slotkeeper's notes beside the data directory. `walDir`: null = the WAL is with the data.
 */
export async function withoutTrace<T>(dataDir: string, walDir: string | null, trial: () => Promise<T>): Promise<T> {
  const missing = [...(await missingAlong(dataDir)), ...(walDir === null ? [] : await missingAlong(walDir))];
  const before = new Set(await notesBeside(dataDir));
  try {
    return await trial();
  } finally {
    for (const note of await notesBeside(dataDir)) if (!before.has(note)) await removeTree(note);
    // The longest path first. A folder in which somebody else has put something stays.
    for (const folder of missing.sort((a, b) => b.length - a.length)) await rmdir(folder).catch(() => undefined);
  }
}

/** The parts of the path that do not exist yet. */
async function missingAlong(path: string): Promise<readonly string[]> {
  try {
    await lstat(path);
    return [];
  } catch (error) {
    if (!isMissing(error)) throw error;
    return [path, ...(await missingAlong(dirname(path)))];
  }
}

async function notesBeside(dataDir: string): Promise<readonly string[]> {
  const folder = dirname(dataDir);
  const names = (await namesIn(folder)).filter((name) => name.startsWith(basename(dataDir) + sidePrefix));
  return names.map((name) => join(folder, name));
}
