import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type DataDirectory, ownershipOf } from '../files/data-directory.ts';
import { makeDirectory, renameOwned, syncDirectory } from '../files/durable-file.ts';
import { redoPositionIn } from '../files/control-data.ts';
import type { MappingPart } from '../mappings/read-mappings.ts';
import { rebuildMappings, writeMappings } from '../mappings/write-mappings.ts';
import { stagingOf } from './copy-staging.ts';
import type { WalOnDisk } from '../wal/copy-wal.ts';

/** The dot keeps the name apart from those of staged slots. */
const folderName = 'mappings.d';

/** The files cannot go to their place yet: the standby would delete them when it stops. */
export async function stageMappings(directory: DataDirectory, parts: readonly MappingPart[]): Promise<void> {
  const staged = join(stagingOf(directory), folderName);
  const owner = await ownershipOf(directory);
  await makeDirectory(staged, owner);
  await writeMappings(staged, parts, owner);
}

/**
 * While the server is down: places the staged parts, which cover the WAL up to `replayedLsn`, and adds those that were replayed
 * since. Returns why the mappings are incomplete; null = they are complete.
 */
export async function placeMappings(
  directory: DataDirectory,
  parts: readonly MappingPart[],
  { replayedLsn, walSegmentBytes }: Omit<WalOnDisk, 'walFiles'>,
): Promise<string | null> {
  const staged = join(stagingOf(directory), folderName);
  const present = new Set(await readdir(directory.mappings));
  for (const name of await readdir(staged))
    if (!present.has(name)) await renameOwned(join(staged, name), join(directory.mappings, name));
  await syncDirectory(directory.mappings);
  // An existing file may have earlier parts that an older slot needs.
  await writeMappings(
    directory.mappings,
    parts.filter(({ file }) => present.has(file)),
    await ownershipOf(directory),
  );
  const from = replayedLsn ?? 0n;
  const rest = { starts: [from], until: await redoPositionIn(directory), segmentBytes: walSegmentBytes };
  return (await rebuildMappings(directory, rest))(from);
}
