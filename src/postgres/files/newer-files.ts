import { join } from 'node:path';
import { type NewerFormat, NewerFormatError, type StoredFormat } from '../../domain/stored-format.ts';
import { serverUserOf } from './server-user.ts';
import type { DataDirectory } from './data-directory.ts';
import { existingSidePaths } from './side-files.ts';
import { newerFile } from './stored-file.ts';

/** The versioned files in a data directory. */
const inside: Readonly<Record<string, StoredFormat>> = {
  'slotkeeper.state.json': 'ledger',
  'slotkeeper.slots.json': 'slotNotes',
  'slotkeeper.term': 'term',
  'slotkeeper.skip': 'walSkip',
  'slotkeeper.scope': 'scope',
  'slotkeeper.working-settings': 'workingSettings',
  'slotkeeper.copy/intent.json': 'copyIntent',
  'slotkeeper.copy/surroundings.json': 'startEnvironment',
  'slotkeeper.guard': 'guard',
  'slotkeeper.agent': 'holder',
};

/** The versioned files beside it, by their names for `sidePath`. */
const beside: Readonly<Record<string, StoredFormat>> = {
  surroundings: 'startEnvironment',
  unfinished: 'unfinished',
  layout: 'layout',
  upgrade: 'upgrade',
  guard: 'guard',
  agent: 'holder',
};

/** The files in and beside a data directory that have a newer format. */
export async function newerFilesOf({ root }: DataDirectory): Promise<readonly NewerFormat[]> {
  const user = await serverUserOf(root, null).catch(() => null);
  const found: (NewerFormat | null)[] = [];
  // One at a time, so that a hung disk occupies only one thread.
  for (const [name, format] of Object.entries(inside)) found.push(await newerFile(format, join(root, name)));
  for (const [name, format] of Object.entries(beside))
    for (const path of await existingSidePaths(root, name, user)) found.push(await newerFile(format, path));
  return found.filter((newer) => newer !== null);
}

/** Throws NewerFormatError if there is such a file. For work that replaces or converts the whole directory. */
export async function refuseNewerFiles(directory: DataDirectory): Promise<void> {
  const [newer] = await newerFilesOf(directory);
  if (newer !== undefined) throw new NewerFormatError(newer);
}
