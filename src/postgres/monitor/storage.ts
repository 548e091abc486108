import { constants } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Fault } from '../../domain/health.ts';
import { bounded } from '../../process/bounded.ts';
import { isAlive, type ProcessIdentity, workingDirectoryOf } from '../../process/process-table.ts';

/** Errors of the storage itself. Others, such as a lack of permissions or file descriptors, may affect the agent alone. */
const storageErrors: readonly string[] = ['EIO', 'EROFS', 'ENXIO', 'ENODEV', 'ESTALE', 'ENOTCONN'];
const waitMs = 500;

/**
 * Returns a check of the storage under the data and the WAL. At most one test is in flight, so a hung disk costs one thread of
 * libuv's pool. The storage counts as stalled only while the same test stays pending: a slow disk finishes each of them.
 */
export function storageCheck(dataDir: string): (postmaster: ProcessIdentity | null) => Promise<Fault | null> {
  let pending: Promise<Fault | null> | null = null;
  return async (postmaster) => {
    const isOld = pending !== null;
    pending ??= faultOf(dataDir, postmaster);
    const result = await bounded(waitMs, pending);
    if (result.kind === 'pending')
      return isOld ? { kind: 'storage_stalled', detail: `a write to ${dataDir} does not complete` } : null;
    pending = null;
    return result.kind === 'done' ? result.value : null;
  };
}

async function faultOf(dataDir: string, postmaster: ProcessIdentity | null): Promise<Fault | null> {
  // A server keeps working in a directory that was renamed, or hidden by a mount.
  const isVisible = postmaster !== null && workingDirectoryOf(postmaster.pid) !== null;
  const root = isVisible ? `/proc/${postmaster.pid}/cwd` : dataDir;
  try {
    await stat(join(root, 'base'));
    const data = await stat(join(root, 'global', 'pg_control'));
    const wal = await stat(join(root, 'pg_wal'));
    await touch(join(root, 'global'));
    if (wal.dev !== data.dev) await touch(join(root, 'pg_wal', 'archive_status'));
    return null;
  } catch (error) {
    const isDeleted = hasCode(error, 'ENOENT') && postmaster !== null && isAlive(postmaster);
    if (!isDeleted && !storageErrors.some((code) => hasCode(error, code))) return null;
    return { kind: 'storage_failed', detail: describeError(error).replace(root, dataDir) };
  }
}

/** A durable write that needs no free space and leaves no file for backups to find. */
async function touch(directory: string): Promise<void> {
  const handle = await open(directory, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    const now = new Date();
    await handle.utimes(now, now);
    await handle.sync();
  } finally {
    await handle.close();
  }
}
