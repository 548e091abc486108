import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { redoPointIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { linkOwned, makeDirectory, renameOwned, syncDirectory } from '../../../postgres/files/durable-file.ts';
import type { WalOnDisk } from '../../../postgres/wal/copy-wal.ts';
import type { MappingPart } from '../mappings/read-mappings.ts';
import { rebuildMappings, writeMappings } from '../mappings/write-mappings.ts';
import { stagingOf } from './copy-staging.ts';

/** The dot keeps the name apart from those of staged slots. */
const folderName = 'mappings.d';

/** The files cannot go to their place yet: the standby would delete them when it stops. */
export async function stageMappings(
  directory: DataDirectory,
  parts: readonly MappingPart[],
  signal?: AbortSignal,
): Promise<void> {
  const staged = join(stagingOf(directory), folderName);
  const owner = await ownershipOf(directory);
  await makeDirectory(staged, owner);
  // A file that replay has written need not be written and synced again.
  await linkMissing(directory.mappings, staged, signal);
  await writeMappings(staged, parts, owner, signal);
  // Deleting a file with a second link frees no blocks, which on some disks takes most of the standby's shutdown.
  await linkMissing(directory.mappings, staged, signal);
}

/** Once the server runs with the slots: adds the staged files for which there was no time, so that the check need not write them. */
export async function placeRemainingMappings(directory: DataDirectory): Promise<void> {
  await linkMissing(join(stagingOf(directory), folderName), directory.mappings);
}

/** Never replaces a file, because replay may be appending to it. The WAL has the contents of any that cannot be linked. */
async function linkMissing(from: string, to: string, signal?: AbortSignal): Promise<void> {
  const present = new Set(await readdir(to));
  for (const name of await readdir(from)) {
    signal?.throwIfAborted();
    if (name.startsWith('map-') && !present.has(name))
      await linkOwned(join(from, name), join(to, name)).catch(() => undefined);
  }
}

/** `unfinished`: the time was up. `unreadable`: the WAL does not have them all. */
export type PlacedMappings =
  { readonly kind: 'complete' | 'unfinished' } | { readonly kind: 'unreadable'; readonly why: string };

/**
 * While the server is down: places the staged parts, which cover the WAL up to `replayedLsn`, and adds those that were replayed
 * since. Catalog rewrites can produce any number of files, so this ends after `withinMs`.
 */
export async function placeMappings(
  directory: DataDirectory,
  parts: readonly MappingPart[],
  { replayedLsn, walSegmentBytes }: Omit<WalOnDisk, 'walFiles'>,
  withinMs: number,
): Promise<PlacedMappings> {
  const limit = AbortSignal.timeout(withinMs);
  const staged = join(stagingOf(directory), folderName);
  const present = new Set(await readdir(directory.mappings));
  try {
    for (const name of await readdir(staged)) {
      limit.throwIfAborted();
      if (!present.has(name)) await renameOwned(join(staged, name), join(directory.mappings, name));
    }
    // An existing file may have earlier parts that an older slot needs.
    const shared = parts.filter(({ file }) => present.has(file));
    await writeMappings(directory.mappings, shared, await ownershipOf(directory), limit);
    const from = replayedLsn ?? 0n;
    const rest = { starts: [from], until: (await redoPointIn(directory)).lsn, segmentBytes: walSegmentBytes };
    const lacking = (await rebuildMappings(directory, rest, limit))(from);
    return lacking === null ? { kind: 'complete' } : { kind: 'unreadable', why: lacking.message };
  } catch (error) {
    if (error !== limit.reason) throw error;
    return { kind: 'unfinished' };
  } finally {
    await syncDirectory(directory.mappings);
  }
}
