import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { type Ownership, patchFile, syncDirectory } from '../../../postgres/files/durable-file.ts';
import { walSource } from '../../../postgres/wal/wal-source.ts';
import { type MappingPart, type Mappings, readMappings } from './read-mappings.ts';

/** Adds what the files in the folder lack. Nothing is truncated or replaced, because replay may be appending to them. */
export async function writeMappings(
  folder: string,
  parts: readonly MappingPart[],
  owner: Ownership,
  signal?: AbortSignal,
): Promise<void> {
  for (const { file, offset, contents } of parts) {
    signal?.throwIfAborted();
    await patchFile(join(folder, file), offset, contents, owner);
  }
  if (parts.length > 0) await syncDirectory(folder);
}

/**
 * Completes `pg_logical/mappings` from `pg_wal`, for slots that restart at `starts`. Replay must cover the WAL from `until` on.
 * The slots must exist before the server's next checkpoint, which would delete the files again.
 */
export async function rebuildMappings(
  directory: DataDirectory,
  {
    starts,
    until,
    segmentBytes,
  }: { readonly starts: readonly Lsn[]; readonly until: Lsn; readonly segmentBytes: number },
  signal?: AbortSignal,
): Promise<Mappings['lackingFor']> {
  const { parts, lackingFor } = await readMappings(await walSource(directory, segmentBytes), starts, until, signal);
  await writeMappings(directory.mappings, parts, await ownershipOf(directory), signal);
  return lackingFor;
}
