import { describeError } from '../../base/errors.ts';
import type { WalLine } from '../../domain/lead.ts';
import { type Lsn, formatLsn } from '../../domain/lsn.ts';
import type { Connection } from '../connection/client.ts';
import { walFileName, walFileSuffix } from '../files/data-directory.ts';
import { ServerError } from '../port.ts';
import { readWal } from '../sql/read-wal.ts';
import { sqlstate } from '../connection/sqlstate.ts';
import { isFileOf } from './wal-record.ts';

/**
 * A standby whose base backup is newer than a slot lacks the WAL between the slot's restart position and the backup.
 * The primary still has that WAL, because the slot holds it. With it the standby can decode everything: the slot also
 * kept the old catalog rows, so they are in the backup.
 */
export interface FetchedWal {
  /** Its file name in `pg_wal`. */
  readonly name: string;
  readonly contents: Buffer;
}

/** The WAL that a server has on disk. */
export interface WalOnDisk {
  /** Their names, as `walFileSuffix` gives them. */
  readonly walFiles: ReadonlySet<string>;
  readonly walSegmentBytes: number;
  readonly replayedLsn: Lsn | null;
}

/** The server that the WAL must come from. */
export interface WalOrigin extends WalLine {
  readonly systemIdentifier: string;
  readonly major: number;
  /** The end of the written WAL. Set when the file that is still being written is wanted, too: after that position it contains old WAL. */
  readonly written?: { readonly lsn: Lsn; readonly pageBytes: number };
}

/** The most WAL that is fetched, because all of it passes through the memory of both servers and of the agent. */
export const mostBytes = 128 * 1024 * 1024;
/**
 * WAL is read in small pieces. A piece needs five times its size in memory on its way, and the agent's process keeps
 * memory that it once had.
 */
const pieceBytes = 1024 * 1024;

/** The start positions of the WAL files that are missing between `from` and the replayed position, newest first. */
export function missingWal(from: Lsn, { walFiles, walSegmentBytes, replayedLsn }: WalOnDisk): readonly Lsn[] {
  const segment = BigInt(walSegmentBytes);
  const missing: Lsn[] = [];
  const end = replayedLsn === null || replayedLsn < from ? from : replayedLsn;
  for (let start = end - (end % segment); start > from - segment; start -= segment)
    // A position at the very start of a file: that file exists only after something was written to it.
    if (!walFiles.has(walFileSuffix(start, walSegmentBytes)) && (start !== end || start === from)) missing.push(start);
  return missing;
}

/** Whether all WAL from `from` to the replayed position is on disk, so that it can be decoded. */
export function hasWal(from: Lsn, disk: WalOnDisk): boolean {
  return missingWal(from, disk).length === 0;
}

/**
 * The timeline in the name of the WAL file that begins at `start`. Where a timeline ends within a file, the next one
 * continues in a copy of that file.
 */
export function timelineOfFile(start: Lsn, segmentBytes: number, { timeline, switches }: WalLine): number {
  const end = start + BigInt(segmentBytes);
  // Newest first, as in PostgreSQL, because the positions need not ascend.
  return switches[switches.findLastIndex(({ lsn }) => lsn < end) + 1]?.timeline ?? timeline;
}

/**
 * Reads the missing WAL files from the primary, newest first. Stops at the first one that cannot be fetched; `why` then
 * says the reason.
 */
export async function fetchWal(
  primary: Connection,
  starts: readonly Lsn[],
  disk: WalOnDisk,
  origin: WalOrigin,
  signal: AbortSignal,
): Promise<{ readonly files: readonly FetchedWal[]; readonly why: string | null }> {
  const files: FetchedWal[] = [];
  for (const start of missingWal(
    starts.reduce((a, b) => (a < b ? a : b)),
    disk,
  )) {
    if ((files.length + 1) * disk.walSegmentBytes > mostBytes)
      return { files, why: `more than ${mostBytes / 1024 / 1024} MiB would have to be fetched` };
    const timeline = timelineOfFile(start, disk.walSegmentBytes, origin);
    const name = walFileName(timeline, start, disk.walSegmentBytes);
    try {
      const contents = await readWhole(primary, name, disk.walSegmentBytes, signal);
      if (origin.written !== undefined) clearUnwritten(contents, start, origin.written);
      // The primary may have recycled the file for future WAL.
      if (contents.length !== disk.walSegmentBytes || !isFileOf(contents, start, { ...origin, timeline }))
        return { files, why: `${name} on the primary does not contain the WAL from ${formatLsn(start)} on` };
      files.push({ name, contents });
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof ServerError)) throw error;
      const isGone = error.sqlstate === sqlstate.undefinedFile;
      return { files, why: isGone ? `the primary has no ${name}` : describeError(error) };
    }
  }
  return { files, why: null };
}

/** Zeroes the pages that are not written yet. Recovery stops at the first such page, and the server streams from there. */
export function clearUnwritten(
  contents: Buffer,
  start: Lsn,
  { lsn, pageBytes }: NonNullable<WalOrigin['written']>,
): void {
  const pages = (lsn - start + BigInt(pageBytes - 1)) / BigInt(pageBytes);
  if (pages * BigInt(pageBytes) < contents.length) contents.fill(0, Number(pages) * pageBytes);
}

/** Shorter than `size` when the file is. */
async function readWhole(primary: Connection, name: string, size: number, signal: AbortSignal): Promise<Buffer> {
  const contents = Buffer.alloc(size);
  let length = 0;
  while (length < size) {
    const piece = await primary.run(readWal(name, length, Math.min(pieceBytes, size - length)), signal);
    if (piece.length === 0) break;
    length += piece.copy(contents, length);
  }
  return contents.subarray(0, length);
}
