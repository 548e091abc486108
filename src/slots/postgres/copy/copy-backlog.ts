import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { syncDirectory, writeSynced } from '../../../postgres/files/durable-file.ts';
import { freeBytesAt, sparedBytes } from '../../../postgres/files/free-space.ts';
import { fetchWal, missingWal, mostBytes, type WalOrigin } from '../../../postgres/wal/copy-wal.ts';
import { walFileSuffixes } from '../../../postgres/wal/own-wal.ts';
import { putBack } from './copy-kept-wal.ts';

/** The WAL that slots need from before what a standby has. */
export interface Backlog {
  readonly directory: DataDirectory;
  /** The restart positions of the slots. */
  readonly starts: readonly Lsn[];
  /** A position that the standby has on disk. */
  readonly end: Lsn;
  readonly segmentBytes: number;
  /** Asked before each file. */
  readonly hasTime: () => boolean;
}

/**
 * Fetches a backlog that does not fit into memory, one file at a time and newest first, straight into `pg_wal`. Recovery never
 * reads these files, so the server may run. An attempt that runs out of time leaves its files for the next one, and PostgreSQL
 * removes them at a restartpoint if no slot has come to need them. Returns why it stopped early, or null.
 */
export async function fetchBacklog(
  primary: Connection,
  { directory, starts, end, segmentBytes, hasTime }: Backlog,
  origin: WalOrigin,
  signal: AbortSignal,
): Promise<string | null> {
  const disk = {
    walFiles: await walFileSuffixes(directory, segmentBytes),
    walSegmentBytes: segmentBytes,
    replayedLsn: end,
  };
  const lacking = [...new Set(starts)]
    .map((start) => missingWal(start, disk).filter((file) => file + BigInt(segmentBytes) <= end))
    .filter((files) => files.length * segmentBytes > mostBytes)
    .sort((a, b) => b.length - a.length);
  if (lacking.length === 0) return null;
  const roomBytes = (await freeBytesAt(directory.wal)) - sparedBytes;
  const fitting = lacking.find((files) => files.length * segmentBytes <= roomBytes);
  const owner = await ownershipOf(directory);
  // PostgreSQL deletes files with this prefix when it starts after a crash.
  const draft = join(directory.wal, storedFiles.backlogDraft.name);
  try {
    for (const start of fitting ?? []) {
      if (!hasTime()) return 'the rest is fetched in the next attempt';
      const { files, why } = await fetchWal(primary, [start], { ...disk, replayedLsn: start }, origin, signal);
      if (why !== null) return why;
      for (const { name, contents } of files) {
        await rm(draft, { force: true });
        await writeSynced(draft, contents, owner);
        await putBack(directory, name, draft, owner);
      }
    }
  } finally {
    await rm(draft, { force: true });
    await syncDirectory(join(directory.wal, 'archive_status'));
    await syncDirectory(directory.wal);
  }
  return fitting === lacking[0] ? null : 'there is not enough disk space';
}
