import { constants } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import type { Clock } from '../../base/clock.ts';
import { storedFiles } from '../../domain/stored-files.ts';

const mostLogBytes = 16 * 1024 * 1024;
const checkEveryMs = 5_000;

/** Returns a function to call often. It rotates the file in the background when that is due. */
export function boundLog(path: string, clock: Clock): () => void {
  let dueAtMs = -Infinity;
  return () => {
    if (clock.monotonicMs() < dueAtMs) return;
    dueAtMs = Infinity;
    void rotateLog(path, mostLogBytes)
      // The server may log elsewhere. After other errors the file is intact, and the next check tries again.
      .catch(() => undefined)
      .finally(() => (dueAtMs = clock.monotonicMs() + checkEveryMs));
  };
}

/**
 * If the file is larger than `mostBytes`, moves its content to `<path>.1`, at most the last `2 * mostBytes`. The file is
 * truncated, not renamed, because PostgreSQL cannot reopen its standard error. Links are left alone: the server's user owns
 * the directory, and the agent may be root.
 */
export async function rotateLog(path: string, mostBytes: number): Promise<void> {
  const log = await open(path, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const { size, nlink, uid, gid, mode } = await log.stat();
    if (size <= mostBytes || nlink !== 1) return;
    const olderPath = path + storedFiles.log.endings.older;
    await rm(olderPath, { force: true });
    const older = await open(olderPath, 'wx', mode & 0o660);
    try {
      if (process.geteuid?.() === 0) await older.chown(uid, gid);
      const buffer = Buffer.alloc(1024 * 1024);
      // Reads past `size`, to include what the server writes meanwhile.
      for (let at = Math.max(0, size - 2 * mostBytes); at < size + mostBytes;) {
        const { bytesRead } = await log.read(buffer, 0, buffer.length, at);
        if (bytesRead === 0) break;
        await older.appendFile(buffer.subarray(0, bytesRead));
        at += bytesRead;
      }
      await log.truncate(0);
    } finally {
      await older.close();
    }
  } finally {
    await log.close();
  }
}
