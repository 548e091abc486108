import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isMissing } from './durable-file.ts';

/** This much disk space always stays free, because PostgreSQL stops when its disk is full. */
export const sparedBytes = 2 ** 30;

/** The free bytes on the file system of a path, which may not exist yet. */
export async function freeBytesAt(path: string): Promise<number> {
  try {
    const { bavail, bsize } = await statfs(path);
    return bavail * bsize;
  } catch (error) {
    if (!isMissing(error)) throw error;
    return freeBytesAt(dirname(path));
  }
}
