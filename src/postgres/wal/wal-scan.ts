import { type Lsn, formatLsn } from '../../domain/lsn.ts';
import { fileHeaderBytes, isWhole, pageHeaderBytes, recordHeaderBytes } from './wal-record.ts';
import type { WalSource } from './wal-source.ts';

/** The WAL is missing at a position, or does not continue the records before it. */
export class UnreadableWal extends Error {
  override readonly name = 'UnreadableWal';
  readonly lsn: Lsn;

  constructor(lsn: Lsn) {
    super(`the WAL at ${formatLsn(lsn)} is missing or invalid`);
    this.lsn = lsn;
  }
}

/** Selects records by their resource manager and the upper four bits of `xl_info`. */
export type RecordKind = (resource: number, info: number) => boolean;

const segmentSwitch: RecordKind = (resource, info) => resource === 0 && info === 0x40;
/**
 * `XLOG_OVERWRITE_CONTRECORD` takes the place of the rest of a record that was lost in a crash. Its page has a flag too, but
 * PostgreSQL 19 renumbered that.
 */
const overwritesRest: RecordKind = (resource, info) => resource === 0 && info === 0xd0;
const continuesRecord = 0x0001;
/** A multiple of every page size, and small enough not to stall the event loop. */
const pieceBytes = 256 * 1024;

/**
 * The records of one kind that begin at or after `from` and before `until`, with their headers. `from` is a record
 * boundary. Throws UnreadableWal unless every record in between was seen. Only the framing of pages and records is read, which
 * is the same in all supported versions.
 */
export async function* recordsBetween(
  wal: WalSource,
  { from, until }: { readonly from: Lsn; readonly until: Lsn },
  kind: RecordKind,
  signal?: AbortSignal,
): AsyncGenerator<{ readonly lsn: Lsn; readonly bytes: Buffer }> {
  const { segmentBytes } = wal;
  // Positions are offsets from here, because bigint arithmetic for every record is slow.
  const base = from - (from % BigInt(segmentBytes));
  const end = Number(until - base);
  let at = Number(from - base);
  const unreadable = (): UnreadableWal => new UnreadableWal(base + BigInt(at));
  const headerAt = (start: number): number => (start % segmentBytes === 0 ? fileHeaderBytes : pageHeaderBytes);
  if (at >= end || (at === 0 && end <= fileHeaderBytes)) return;

  const fileHeader = await wal.read(base, fileHeaderBytes);
  const pageBytes = fileHeader.length === fileHeaderBytes ? fileHeader.readUInt32LE(36) : 0;
  if (pageBytes < 1024 || pieceBytes % pageBytes !== 0) throw unreadable();
  let piece: { readonly start: number; readonly bytes: Buffer } = { start: 0, bytes: Buffer.alloc(0) };
  const pageAt = async (start: number): Promise<Buffer> => {
    if (start + pageBytes > piece.start + piece.bytes.length) {
      signal?.throwIfAborted();
      piece = { start, bytes: await wal.read(base + BigInt(start), pieceBytes) };
    }
    const bytes = piece.bytes.subarray(start - piece.start, start - piece.start + pageBytes);
    // A recycled file still has its old addresses.
    if (bytes.length < pageBytes || bytes.readBigUInt64LE(8) !== base + BigInt(start)) throw unreadable();
    return bytes;
  };

  const baseLow = Number(BigInt.asUintN(32, base));
  let previous: number | null = null;
  let page = await pageAt(at - (at % pageBytes));
  records: while (at < end) {
    if (at % pageBytes === 0) {
      if (at + headerAt(at) >= end) return;
      page = await pageAt(at);
      if ((page.readUInt16LE(2) & continuesRecord) !== 0) throw unreadable();
      at += headerAt(at);
    }
    const start = at;
    let [bytes, offset] = [page, at % pageBytes];
    const length = at % 8 === 0 ? bytes.readUInt32LE(offset) : 0;
    if (length < recordHeaderBytes) throw unreadable();
    let left = length - (pageBytes - offset);
    at += Math.min(length, pageBytes - offset);
    if (left > 0) {
      const parts = [bytes.subarray(offset)];
      while (left > 0) {
        page = await pageAt(at);
        const isContinued = (page.readUInt16LE(2) & continuesRecord) !== 0;
        if (!isContinued && isKind(page, headerAt(at), overwritesRest)) continue records;
        if (!isContinued || page.readUInt32LE(16) !== left) throw unreadable();
        const part = page.subarray(headerAt(at), headerAt(at) + left);
        // Of other records, which may be huge, only the header is kept.
        if (parts.length === 1) bytes = Buffer.concat([...parts, part], recordHeaderBytes);
        if (parts.length === 1 || isKind(bytes, 0, kind)) parts.push(part);
        at += headerAt(at) + part.length;
        left -= part.length;
      }
      offset = 0;
      if (isKind(bytes, 0, kind)) bytes = Buffer.concat(parts);
    }
    if (previous !== null && bytes.readUInt32LE(offset + 8) !== (baseLow + previous) >>> 0) throw unreadable();
    previous = start;
    if (isKind(bytes, offset, kind)) {
      const record = Buffer.from(bytes.subarray(offset, offset + length));
      if (!isWhole(record)) throw unreadable();
      yield { lsn: base + BigInt(start), bytes: record };
    }
    const alignment = isKind(bytes, offset, segmentSwitch) ? segmentBytes : 8;
    at = Math.ceil(at / alignment) * alignment;
  }
}

function isKind(bytes: Buffer, offset: number, kind: RecordKind): boolean {
  return kind(bytes.readUInt8(offset + 17), bytes.readUInt8(offset + 16) & 0xf0);
}
