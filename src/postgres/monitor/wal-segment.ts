import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { WalSegment } from '../../domain/health.ts';
import { dataDirectory, walFileStart } from '../files/data-directory.ts';
import { ownWal } from '../wal/own-wal.ts';
import { startIn } from '../wal/wal-pages.ts';

/**
 * The last segment that the server has written to; null = there is none. Files for later segments are zeroed or recycled, so
 * their headers do not match their names. Throws on I/O errors.
 */
export async function currentWalSegment(root: string): Promise<WalSegment | null> {
  const directory = dataDirectory(root);
  const { wal } = directory;
  let size: number | undefined;
  for (const name of (await ownWal(directory)).names.toReversed()) {
    size ??= (await stat(join(wal, name))).size;
    const start = walFileStart(name, size);
    if ((await startIn(join(wal, name))) === start) return { start, end: start + BigInt(size) };
  }
  return null;
}
