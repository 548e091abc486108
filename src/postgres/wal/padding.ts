import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import { readWal, type TimelineFiles, walPageBytes } from './wal-pages.ts';

/** Bounds the work of one call. Segments that are not examined count as written. */
const mostSegments = 64n;

/**
 * Returns a counter of the bytes that WAL switches have left unused. Each call examines the segments that were completed
 * since the previous one; `end` is the position up to which WAL is written.
 */
export function paddingCounter(): (files: TimelineFiles, end: Lsn) => Promise<bigint> {
  let next: bigint | null = null;
  let total = 0n;
  return async (files, end) => {
    const size = BigInt(files.segmentBytes);
    const current = end / size;
    const first = maxLsn(next ?? current, current - mostSegments);
    next = current;
    for (let segment = first; segment < current; segment++) {
      const bytes = await paddingOf(files, segment * size).catch(() => 0);
      total += BigInt(bytes);
    }
    return total;
  };
}

/** PostgreSQL zeroes every page after a switch record, headers included. A full segment costs one read. */
async function paddingOf(files: TimelineFiles, start: Lsn): Promise<number> {
  const pages = files.segmentBytes / walPageBytes;
  let [used, unused] = [0, pages];
  for (let probe = pages - 1; unused - used > 1; probe = Math.floor((used + unused) / 2)) {
    const magic = await readWal(files, start + BigInt(probe * walPageBytes), 2);
    if (magic.readUInt16LE() === 0) unused = probe;
    else used = probe;
  }
  return (pages - unused) * walPageBytes;
}
