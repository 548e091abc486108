import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../domain/lsn.ts';
import { walFileName } from '../files/data-directory.ts';

/** The WAL files of one timeline. */
export interface TimelineFiles {
  readonly folder: string;
  readonly timeline: number;
  readonly segmentBytes: number;
}

/** `XLOG_BLCKSZ` of every packaged build. Readers check each page's address, so another size is noticed. */
export const walPageBytes = 8_192;

/** Reads up to `length` bytes from a position, but not past the end of its file. Throws if the file is missing. */
export async function readWal(
  { folder, timeline, segmentBytes }: TimelineFiles,
  at: Lsn,
  length: number,
): Promise<Buffer> {
  const file = await open(join(folder, walFileName(timeline, at, segmentBytes)));
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, Number(at % BigInt(segmentBytes)));
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/**
 * The position in the header of the file's first page (`xlp_pageaddr`). It does not match the name once the file has
 * been recycled and written over.
 */
export async function startIn(path: string): Promise<Lsn> {
  const file = await open(path, 'r');
  try {
    const { buffer } = await file.read(Buffer.alloc(16), 0, 16, 0);
    return buffer.readBigUInt64LE(8);
  } finally {
    await file.close();
  }
}
