import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import { readWal, type TimelineFiles, walPageBytes } from './wal-pages.ts';
import { fileHeaderBytes, pageHeaderBytes, recordHeaderBytes } from './wal-record.ts';

const page = BigInt(walPageBytes);
const chunkBytes = 16 * walPageBytes;
const resources = { wal: 0, transaction: 1, logicalMessage: 21 } as const;
const switchInfo = 0x40;
/** COMMIT, PREPARE, COMMIT PREPARED and ROLLBACK PREPARED: consumers with `two_phase` receive all four. */
const deliveredInfos: readonly number[] = [0x00, 0x10, 0x30, 0x40];

/**
 * The first record in `[from, to)` at which logical decoding would deliver something; null = there is none. A record must
 * begin at `from`. Throws if the WAL cannot be read up to `to`.
 */
export async function firstCommit(files: TimelineFiles, from: Lsn, to: Lsn): Promise<Lsn | null> {
  const segment = BigInt(files.segmentBytes);
  const pastHeader = (at: Lsn): Lsn =>
    at % page !== 0n ? at : at + BigInt(at % segment === 0n ? fileHeaderBytes : pageHeaderBytes);
  /** The position after so many bytes of a record, which page headers interrupt. */
  const after = (start: Lsn, bytes: number): Lsn => {
    let at = start;
    for (let left = BigInt(bytes); ; at = pastHeader(at)) {
      const room = page - (at % page);
      if (left <= room) return at + left;
      left -= room;
      at += room;
    }
  };
  const wordAt = wordReader(files);
  for (let at = pastHeader(from); at < to;) {
    const length = await wordAt(at);
    if (length < recordHeaderBytes) throw new Error(`there is no WAL record at ${formatLsn(at)}`);
    const kind = await wordAt(pastHeader(after(at, 16)));
    const resource = (kind >> 8) & 0xff;
    if (resource === resources.logicalMessage) return at;
    if (resource === resources.transaction && deliveredInfos.includes(kind & 0x70)) return at;
    const alignment = resource === resources.wal && (kind & 0xf0) === switchInfo ? segment : 8n;
    at = pastHeader(((after(at, length) + alignment - 1n) / alignment) * alignment);
  }
  return null;
}

/** Reads aligned 32-bit words at ascending positions. */
function wordReader(files: TimelineFiles): (at: Lsn) => Promise<number> {
  let chunk: { start: Lsn; bytes: Buffer } = { start: 0n, bytes: Buffer.alloc(0) };
  return async (at) => {
    const start = at - (at % page);
    if (at - chunk.start >= chunk.bytes.length) chunk = { start, bytes: await readWal(files, start, chunkBytes) };
    // A recycled file keeps its old pages until they are overwritten.
    if (chunk.bytes.readBigUInt64LE(Number(start - chunk.start) + 8) !== start)
      throw new Error(`there is no WAL page at ${formatLsn(start)}`);
    return chunk.bytes.readUInt32LE(Number(at - chunk.start));
  };
}
