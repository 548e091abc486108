import { readdir, stat } from 'node:fs/promises';
import { onceForEveryKey } from '../../../base/once.ts';
import { type Lsn, minLsn, snapshotFileName } from '../../../domain/lsn.ts';
import { type DataDirectory, walFileSuffix } from '../../../postgres/files/data-directory.ts';
import { decodedWalFiles } from '../../../postgres/wal/own-wal.ts';
import { type WalFiles, type WalFormat, watchDecodingStarts } from './decoding-starts.ts';

/** Whether the files that decoding from a position needs are on this server's disk; null = that could not be determined. */
export interface FilesOnDisk {
  readonly snapshotOnDisk: boolean | null;
  /** Also null when the snapshot is there, because then it does not matter. */
  readonly startsWithoutSnapshot: boolean | null;
  readonly walOnDisk: boolean | null;
}

export const unseenFiles: FilesOnDisk = { snapshotOnDisk: null, startsWithoutSnapshot: null, walOnDisk: null };

/** The result of one look. `restartLsn` null: the slot needs no files, so every answer is null. */
export type FilesAt = (restartLsn: Lsn | null) => FilesOnDisk;

/**
 * Looks at the snapshots and the WAL files of a data directory, for slots that start at the positions. A directory is only
 * read again when its time of change has moved, and WAL once for each position, so that a look of a quiet server costs two
 * `stat` calls however many slots there are.
 */
export function watchFilesOnDisk(
  directory: DataDirectory,
): (format: WalFormat, positions: readonly Lsn[], replayedLsn?: Lsn | null) => Promise<FilesAt> {
  const snapshots = listing<ReadonlySet<string>>(directory.snapshots);
  const wal = listing<WalFiles>(directory.wal);
  const decodingStarts = watchDecodingStarts(directory);
  const lastHole = watchHoles(directory);
  return async (format, positions, replayedLsn = null) => {
    const [snapshotNames, files] = await Promise.all([
      snapshots(async () => new Set(await readdir(directory.snapshots))),
      wal(() => walFiles(directory, format.segmentBytes)),
    ]);
    const hasSnapshot = (lsn: Lsn): boolean | null => snapshotNames?.has(snapshotFileName(lsn)) ?? null;
    const bare = positions.filter((lsn) => hasSnapshot(lsn) !== true);
    const starts = await decodingStarts(bare, files ?? new Map(), format);
    const hole = files === null || replayedLsn === null ? null : await lastHole(files, format, positions, replayedLsn);
    const hasWal = (from: Lsn): boolean | null => {
      if (files === null) return null;
      if (!files.has(walFileSuffix(from, format.segmentBytes))) return false;
      return hole === 'unknown' ? null : hole === null || from >= hole;
    };
    return onceForEveryKey((restartLsn) => {
      if (restartLsn === null) return unseenFiles;
      return {
        snapshotOnDisk: hasSnapshot(restartLsn),
        startsWithoutSnapshot: starts.get(restartLsn) ?? null,
        walOnDisk: hasWal(restartLsn),
      };
    });
  };
}

/** Finds the start of the newest segment that is missing between the oldest position and the segment being replayed; null = none. */
function watchHoles(
  directory: DataDirectory,
): (
  files: WalFiles,
  format: WalFormat,
  positions: readonly Lsn[],
  replayedLsn: Lsn,
) => Promise<Lsn | 'unknown' | null> {
  let kept: { readonly files: WalFiles; readonly range: string; readonly hole: Lsn | null } | null = null;
  return async (files, { segmentBytes }, positions, replayedLsn) => {
    const segment = BigInt(segmentBytes);
    const [first, last] = [positions.reduce(minLsn, replayedLsn) / segment, replayedLsn / segment];
    const range = `${first} ${last}`;
    if (kept?.files === files && kept.range === range) return kept.hole;
    const holeIn = (present: WalFiles): Lsn | null => {
      for (let at = last - 1n; at > first; at -= 1n)
        if (!present.has(walFileSuffix(at * segment, segmentBytes))) return at * segment;
      return null;
    };
    // A copy is replaced for this, and the listing may have missed a file of the same clock tick.
    const listed = holeIn(files) === null ? files : await walFiles(directory, segmentBytes).catch(() => null);
    if (listed === null) return 'unknown';
    const hole = holeIn(listed);
    kept = { files, range, hole };
    return hole;
  };
}

/** Of the files in `pg_wal` that decoding reads. */
export async function walFiles(directory: DataDirectory, segmentBytes: number): Promise<WalFiles> {
  const files = new Map<string, string[]>();
  for (const name of await decodedWalFiles(directory, segmentBytes)) {
    const [timeline, suffix] = [name.slice(0, 8), name.slice(8)];
    files.set(suffix, [...(files.get(suffix) ?? []), timeline]);
  }
  return files;
}

const clockTickMs = 20;

/** What is in a directory, kept while the directory's time of change stays; null = it cannot be read. */
function listing<Listing>(path: string): (read: () => Promise<Listing>) => Promise<Listing | null> {
  let kept: { readonly changedNs: bigint; readonly listing: Listing } | null = null;
  return async (read) => {
    try {
      // Read before the directory itself: a file that appears meanwhile changes the time, and the next look reads again.
      const { mtimeNs } = await stat(path, { bigint: true });
      if (kept?.changedNs === mtimeNs) return kept.listing;
      // Another change within the same tick of the kernel's clock would leave the time as it is.
      const isSettled = Math.abs(Date.now() - Number(mtimeNs / 1_000_000n)) > clockTickMs;
      const found = await read();
      kept = isSettled ? { changedNs: mtimeNs, listing: found } : null;
      return found;
    } catch {
      return null;
    }
  };
}
