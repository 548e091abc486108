import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isMissing } from './durable-file.ts';

/** This much disk space always stays free, because PostgreSQL stops when its disk is full. */
export const sparedBytes = 2 ** 30;

/** Blocks are counted in `frsize`, which only newer versions of Node.js report. On virtiofs, `bsize` is much larger. */
export function freeBytesIn({ bavail, bsize, frsize }: Omit<StatsFs, 'frsize'> & { readonly frsize?: number }): number {
  return bavail * (frsize ?? bsize);
}

/** The free bytes on the file system of a path, which may not exist yet. */
export async function freeBytesAt(path: string): Promise<number> {
  try {
    return freeBytesIn(await statfs(path));
  } catch (error) {
    if (!isMissing(error)) throw error;
    return freeBytesAt(dirname(path));
  }
}
