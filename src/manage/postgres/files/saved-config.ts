import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { type DataDirectory, ownershipOf, postmasterPid } from '../../../postgres/files/data-directory.ts';
import { isMissing, replaceFile } from '../../../postgres/files/durable-file.ts';
import { ServerError } from '../../../postgres/port.ts';

/**
 * The last known cluster configuration, in case Consul loses it; null = there is none. The file and its format are
 * Patroni's, so that a cluster that comes from Patroni keeps its configuration. A rewind or a fresh copy never keeps
 * the source's file, because the source may belong to another cluster.
 */
export async function readSavedConfig({ root }: DataDirectory): Promise<string | null> {
  try {
    return await readFile(join(root, storedFiles.savedConfig.name), 'utf8');
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Only while a server runs on the data: a directory that waits for a copy must stay empty. */
export async function writeSavedConfig(directory: DataDirectory, text: string): Promise<void> {
  if ((await postmasterPid(directory)) === null)
    throw new ServerError('save the cluster configuration: no server is running there', 'not_running', null);
  if ((await readSavedConfig(directory)) !== text) await saveConfigInCopy(directory, text);
}

/** A copy can be promoted before its agent has seen it run, and would then replace a lost configuration with the defaults. */
export async function saveConfigInCopy(directory: DataDirectory, text: string): Promise<void> {
  await replaceFile(join(directory.root, storedFiles.savedConfig.name), text, await ownershipOf(directory));
}
