import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import { type DataDirectory, walFileSuffix } from '../../../postgres/files/data-directory.ts';
import {
  fileHeaderBytes,
  idleRecordBytes,
  parseFileHeader,
  saysNothingRuns,
  type WalPage,
} from '../../../postgres/wal/wal-record.ts';

/** The properties of a server that are needed to read its WAL files. */
export interface WalFormat {
  readonly major: number;
  readonly segmentBytes: number;
}

/** The timelines of the WAL files on disk, oldest first: the first eight digits of their names. The key is what `walFileSuffix` returns. */
export type WalFiles = ReadonlyMap<string, readonly string[]>;

/**
 * Whether decoding can start at each of the positions without a snapshot, see `saysNothingRuns`; a position that cannot be
 * read, or not yet, is left out.
 */
export type DecodingStarts = (
  positions: readonly Lsn[],
  files: WalFiles,
  format: WalFormat,
) => Promise<ReadonlyMap<Lsn, boolean>>;

/** Written WAL does not change, so an answer is kept for as long as its position is asked for. */
export function watchDecodingStarts(directory: DataDirectory): DecodingStarts {
  let kept: ReadonlyMap<Lsn, boolean> = new Map();
  return async (positions, files, format) => {
    const known = new Map<Lsn, boolean>();
    for (const lsn of new Set(positions)) {
      const says = kept.get(lsn) ?? (await startAt(directory, lsn, files, format));
      if (says !== null) known.set(lsn, says);
    }
    kept = known;
    return known;
  };
}

/**
 * Several timelines may have a file with the position. If the files disagree, one belongs to a timeline that this
 * server has left. Then the answer is false, the safe one.
 */
async function startAt(
  directory: DataDirectory,
  lsn: Lsn,
  files: WalFiles,
  format: WalFormat,
): Promise<boolean | null> {
  const timelines = files.get(walFileSuffix(lsn, format.segmentBytes)) ?? [];
  const said = new Set<boolean>();
  for (const timeline of timelines) {
    const page = await readPage(directory, timeline, lsn, format);
    if (page === null) continue;
    const says = saysNothingRuns(lsn, page, await pageAfter(directory, page, lsn, files, format), format.major);
    if (says !== null) said.add(says);
  }
  return said.size === 0 ? null : !said.has(false);
}

/** The next page, if the record at `lsn` may continue there; null = it does not, or the page is not there. */
async function pageAfter(
  directory: DataDirectory,
  page: WalPage,
  lsn: Lsn,
  files: WalFiles,
  format: WalFormat,
): Promise<WalPage | null> {
  const next = page.start + BigInt(page.bytes.length);
  if (lsn + BigInt(idleRecordBytes) <= next) return null;
  // If the record continues in a file of another timeline, that file contains the rest as well.
  const timeline = files.get(walFileSuffix(next, format.segmentBytes))?.at(-1);
  return timeline === undefined ? null : readPage(directory, timeline, next, format);
}

/** The page with the position; null = the file is gone, cannot be read, or contains other WAL. */
async function readPage(
  directory: DataDirectory,
  timeline: string,
  lsn: Lsn,
  { major, segmentBytes }: WalFormat,
): Promise<WalPage | null> {
  const begin = lsn - (lsn % BigInt(segmentBytes));
  let file: FileHandle | null = null;
  try {
    file = await open(join(directory.wal, `${timeline}${walFileSuffix(lsn, segmentBytes)}`));
    const sizes = parseFileHeader(await readAt(file, 0, fileHeaderBytes), begin, major);
    if (sizes?.segmentBytes !== segmentBytes) return null;
    const offset = Number(lsn - begin);
    const pageAt = offset - (offset % sizes.pageBytes);
    return { start: begin + BigInt(pageAt), bytes: await readAt(file, pageAt, sizes.pageBytes) };
  } catch {
    return null;
  } finally {
    await file?.close();
  }
}

async function readAt(file: FileHandle, position: number, length: number): Promise<Uint8Array> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}
