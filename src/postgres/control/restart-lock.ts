import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { lockOnHost } from '../../process/alone.ts';
import type { DataDirectory } from '../files/data-directory.ts';

/**
 * The agent's file copy and `rejoin` both stop a standby, change its files and start it. Each holds this lock meanwhile. Null = the
 * other one still held it after `waitMs`.
 */
export function lockRestart(
  { root }: DataDirectory,
  member: string,
  waitMs: number,
  signal: AbortSignal,
): Promise<(() => void) | null> {
  // Containers that share the host's network can have the same path.
  // Links are not resolved, because a rebuild moves their target while it holds the lock.
  const name = createHash('sha256')
    .update(`${member}\0${resolve(root)}`)
    .digest('hex');
  return lockOnHost(`restart-${name}`, waitMs, signal);
}
