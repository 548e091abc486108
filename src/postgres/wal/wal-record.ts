import type { Lsn } from '../../domain/lsn.ts';
import { crc32c } from '../files/crc32c.ts';

/** A page of WAL as it is in its file, and the position of its first byte. */
export interface WalPage {
  readonly start: Lsn;
  readonly bytes: Uint8Array;
}

/** The data about a whole WAL file on its first page (`XLogLongPageHeaderData`). */
export interface WalFileSizes {
  readonly segmentBytes: number;
  readonly pageBytes: number;
}

/** `XLOG_PAGE_MAGIC` of each major. Records of any other major cannot be read. */
const pageMagic = new Map([
  [11, 0xd098],
  [12, 0xd101],
  [13, 0xd106],
  [14, 0xd10d],
  [15, 0xd110],
  [16, 0xd113],
  [17, 0xd116],
  [18, 0xd118],
  [19, 0xd122],
]);
export const pageHeaderBytes = 24;
/** The header of a file's first page; others are shorter. */
export const fileHeaderBytes = 40;
const continuesRecord = 0x0001;
const hasFileHeader = 0x0002;

export const recordHeaderBytes = 24;
/** The checksum is the last field of a record's header. It covers what follows the header, then the header's other fields. */
const checksumAt = 20;
const standbyResource = 8;
const runningXactsInfo = 0x10;
const walResource = 0;
/** `XLOG_CHECKPOINT_SHUTDOWN` and `XLOG_CHECKPOINT_ONLINE`. */
const checkpointInfos: readonly number[] = [0x00, 0x10];
/** More than any major puts into a checkpoint. */
const mostCheckpointBytes = 256;
/** `XLR_BLOCK_ID_DATA_SHORT`: marks data that belongs to no block; its length follows in one byte. */
const shortDataMark = 255;
const dataHeaderBytes = 2;
/** `xl_running_xacts` without the transactions that it lists at its end. */
const emptyListBytes = 24;
/** The length of the whole record when it lists no transaction. A record of any other length says something else. */
export const idleRecordBytes = recordHeaderBytes + dataHeaderBytes + emptyListBytes;

/** Reads the header of a WAL file that begins at `start`; null = it is not, or not yet, the file of that position. */
export function parseFileHeader(bytes: Uint8Array, start: Lsn, major: number): WalFileSizes | null {
  const page = parsePage({ start, bytes }, major);
  if (page?.dataAt !== fileHeaderBytes) return null;
  const view = viewOf(bytes);
  return { segmentBytes: view.getUint32(32, true), pageBytes: view.getUint32(36, true) };
}

/** Whether a file is, from its first page to its last, of the WAL that begins at `start`, of that cluster and timeline. */
export function isFileOf(
  bytes: Uint8Array,
  start: Lsn,
  origin: { readonly systemIdentifier: string; readonly major: number; readonly timeline: number },
): boolean {
  const sizes = parseFileHeader(bytes, start, origin.major);
  if (sizes?.segmentBytes !== bytes.length || sizes.pageBytes < fileHeaderBytes) return false;
  const view = viewOf(bytes);
  if (view.getBigUint64(24, true).toString() !== origin.systemIdentifier) return false;
  const unwritten = Buffer.alloc(Math.min(sizes.pageBytes, bytes.length));
  for (let at = 0; at < bytes.length; at += sizes.pageBytes) {
    const page = bytes.subarray(at, at + sizes.pageBytes);
    // After a switch to the next file nothing is written in this one.
    if (unwritten.equals(page)) continue;
    if (parsePage({ start: start + BigInt(at), bytes: page }, origin.major) === null) return false;
    if (view.getUint32(at + 4, true) > origin.timeline) return false;
  }
  return true;
}

/**
 * Whether the record that starts at `lsn` says that no transaction runs there (`xl_running_xacts`, logged every 15 s
 * and at checkpoints). Decoding that starts there is consistent at once, and needs no snapshot (`SnapBuildFindSnapshot`
 * in PostgreSQL's snapbuild.c). `next` is the page after the one with the position, for a record that continues there.
 * Null = there is no whole record: the WAL has not been written yet, or belongs to an unknown major. Little-endian
 * servers only; pages of other machines have another magic.
 */
export function saysNothingRuns(lsn: Lsn, page: WalPage, next: WalPage | null, major: number): boolean | null {
  const first = parsePage(page, major);
  if (first === null) return null;
  const offset = Number(lsn - page.start);
  // If the position is the start of a page, the record begins after the page's header.
  const at = offset === 0 ? first.dataAt : offset;
  if (at % 8 !== 0 || at < first.continuedUntil || at >= page.bytes.length) return null;
  const length = viewOf(page.bytes).getUint32(at, true);
  if (length !== idleRecordBytes) return length < recordHeaderBytes ? null : false;
  const record = recordOf(page.bytes.subarray(at, at + length), length, next, major);
  if (record === null || !isWhole(record)) return null;
  return isIdle(viewOf(record));
}

/**
 * The contents of the checkpoint record that begins at `lsn` (`CheckPoint`). `missing`: something else is there.
 * `gone`: the page no longer contains that position, or belongs to an unknown major.
 */
export function checkpointIn(
  lsn: Lsn,
  page: WalPage,
  next: WalPage | null,
  major: number,
): Buffer | 'missing' | 'gone' {
  const first = parsePage(page, major);
  if (first === null) return 'gone';
  const at = Number(lsn - page.start);
  if (at % 8 !== 0 || at < first.continuedUntil || at >= page.bytes.length) return 'missing';
  const length = viewOf(page.bytes).getUint32(at, true);
  if (length <= recordHeaderBytes + dataHeaderBytes || length > mostCheckpointBytes) return 'missing';
  const record = recordOf(page.bytes.subarray(at, at + length), length, next, major);
  if (record === null || !isWhole(record)) return 'missing';
  const isCheckpoint = record[17] === walResource && checkpointInfos.includes((record[16] ?? 0) & 0xf0);
  return isCheckpoint && record[recordHeaderBytes] === shortDataMark
    ? Buffer.from(record.subarray(recordHeaderBytes + dataHeaderBytes))
    : 'missing';
}

interface ParsedPage {
  /** Where data begins. */
  readonly dataAt: number;
  /** How much of a record that began on an earlier page is here or on later ones. */
  readonly continuedBytes: number;
  /** Where the page's first own record begins; beyond the page if it has none. */
  readonly continuedUntil: number;
}

function parsePage({ start, bytes }: WalPage, major: number): ParsedPage | null {
  if (bytes.length < pageHeaderBytes) return null;
  const view = viewOf(bytes);
  // PostgreSQL recycles WAL files under new names. A page has its old position until it is written again.
  if (view.getUint16(0, true) !== pageMagic.get(major) || view.getBigUint64(8, true) !== start) return null;
  const info = view.getUint16(2, true);
  const dataAt = (info & hasFileHeader) === 0 ? pageHeaderBytes : fileHeaderBytes;
  if (bytes.length < dataAt) return null;
  const continuedBytes = (info & continuesRecord) === 0 ? 0 : view.getUint32(16, true);
  return { dataAt, continuedBytes, continuedUntil: dataAt + Math.ceil(continuedBytes / 8) * 8 };
}

/** The whole record that begins with `here`; null = the next page does not contain the rest of it. */
function recordOf(here: Uint8Array, length: number, next: WalPage | null, major: number): Uint8Array | null {
  const missing = length - here.length;
  if (missing === 0) return here;
  const page = next === null ? null : parsePage(next, major);
  if (next === null || page?.continuedBytes !== missing) return null;
  const rest = next.bytes.subarray(page.dataAt, page.dataAt + missing);
  return rest.length === missing ? Buffer.concat([here, rest]) : null;
}

/** Whether the record's checksum is correct. */
export function isWhole(record: Uint8Array): boolean {
  const covered = Buffer.concat([record.subarray(recordHeaderBytes), record.subarray(0, checksumAt)]);
  return viewOf(record).getUint32(checksumAt, true) === crc32c(covered);
}

function isIdle(record: DataView): boolean {
  const info = record.getUint8(16) & 0xf0;
  if (record.getUint8(17) !== standbyResource || info !== runningXactsInfo) return false;
  if (record.getUint8(recordHeaderBytes) !== shortDataMark) return false;
  if (record.getUint8(recordHeaderBytes + 1) !== emptyListBytes) return false;
  const list = recordHeaderBytes + dataHeaderBytes;
  const [listed, listedBelow] = [record.getInt32(list, true), record.getInt32(list + 4, true)];
  const [nextXid, oldestXid] = [record.getUint32(list + 12, true), record.getUint32(list + 16, true)];
  return listed === 0 && listedBelow === 0 && oldestXid === nextXid;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const restorePointInfo = 0x70;
/** After the header comes the time, then a name of 64 bytes (`xl_restore_point`). */
export const restorePointNameAt = recordHeaderBytes + dataHeaderBytes + 8;
export const restorePointBytes = restorePointNameAt + 64;

export function isRestorePoint(record: Uint8Array): boolean {
  if (record.length !== restorePointBytes || viewOf(record).getUint32(0, true) !== restorePointBytes) return false;
  return record[17] === walResource && ((record[16] ?? 0) & 0xf0) === restorePointInfo && isWhole(record);
}

/**
 * The records of a WAL file without the page headers, up to the first page that does not continue the one before.
 * `lsnAt` returns the position of a byte. Null = the file does not contain that position, or belongs to an unknown
 * major.
 */
export function contentsOf(
  file: Uint8Array,
  start: Lsn,
  major: number,
): { readonly bytes: Buffer; readonly lsnAt: (index: number) => Lsn } | null {
  const sizes = parseFileHeader(file, start, major);
  if (sizes === null) return null;
  const { pageBytes } = sizes;
  const parts: Uint8Array[] = [];
  for (let at = 0; at < file.length; at += pageBytes) {
    const bytes = file.subarray(at, at + pageBytes);
    const page = parsePage({ start: start + BigInt(at), bytes }, major);
    if (page === null) break;
    parts.push(bytes.subarray(page.dataAt));
  }
  const first = pageBytes - fileHeaderBytes;
  const others = pageBytes - pageHeaderBytes;
  const lsnAt = (index: number): Lsn => {
    if (index < first) return start + BigInt(fileHeaderBytes + index);
    const page = Math.floor((index - first) / others) + 1;
    return start + BigInt(page * pageBytes + pageHeaderBytes + ((index - first) % others));
  };
  return { bytes: Buffer.concat(parts), lsnAt };
}
