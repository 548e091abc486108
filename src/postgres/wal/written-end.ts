import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../domain/lsn.ts';
import { trailingZeroBytes } from '../../domain/server-evidence.ts';
import { walFilesIn, walFileStart, walFileTimeline } from '../files/data-directory.ts';

/** `XLogLongPageHeaderData`: its size, and where it has the page's address and the page size. */
const header = { bytes: 40, addressAt: 8, pageBytesAt: 36 } as const;
const recordAlignment = 8;

/** Where the WAL of a stopped server ends, to within its last record; null = the timeline has no file with contents. */
export async function writtenEnd(folder: string, timeline: number): Promise<Lsn | null> {
  const names = (await walFilesIn(folder)).filter((name) => walFileTimeline(name) === timeline);
  for (const name of names.toReversed()) {
    const file = await open(join(folder, name));
    const end = await endIn(file, name).finally(() => file.close());
    if (end !== null) return end;
  }
  return null;
}

/** `writtenEnd`, rounded up so that it includes the last record; null = unknown. */
export async function walReach(folder: string, timeline: number): Promise<Lsn | null> {
  const end = await writtenEnd(folder, timeline).catch(() => null);
  return end === null ? null : end + trailingZeroBytes;
}

/** A recycled page still has its old address, and PostgreSQL fills the last page with zeros. So no record has to be parsed. */
async function endIn(file: FileHandle, name: string): Promise<Lsn | null> {
  const { size } = await file.stat();
  const start = walFileStart(name, size);
  const read = async (offset: number, bytes: number): Promise<Buffer> =>
    (await file.read(Buffer.alloc(bytes), 0, bytes, offset)).buffer;
  const isWritten = async (offset: number): Promise<boolean> =>
    (await read(offset, header.bytes)).readBigUInt64LE(header.addressAt) === start + BigInt(offset);
  const pageBytes = (await read(0, header.bytes)).readUInt32LE(header.pageBytesAt);
  if (pageBytes === 0 || pageBytes > size || !(await isWritten(0))) return null;
  let [written, unwritten] = [0, Math.floor(size / pageBytes)];
  while (unwritten - written > 1) {
    const middle = Math.floor((written + unwritten) / 2);
    if (await isWritten(middle * pageBytes)) written = middle;
    else unwritten = middle;
  }
  const used = (await read(written * pageBytes, pageBytes)).findLastIndex((byte) => byte !== 0) + 1;
  return start + BigInt(written * pageBytes + Math.ceil(used / recordAlignment) * recordAlignment);
}
