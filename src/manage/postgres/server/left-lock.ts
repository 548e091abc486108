import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { runProgram } from '../../../postgres/control/program.ts';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import { userOf } from '../../../process/process-table.ts';
import { isSameFile } from '../../../process/same-file.ts';

/**
 * Runs before a start. PostgreSQL refuses to start while the number in its lock files belongs to any process of its user:
 * a zombie in a container without an init process, a stranger after a reboot, or the server that the data was copied from.
 * Then the lock files are deleted, provided that no process of a server works in the data directory.
 */
export async function clearLeftLock({ settings, place, user }: ManagedContext, signal: AbortSignal): Promise<void> {
  const { root } = place.directory;
  const lock = await readLockFile(root).catch(() => null);
  if (lock === null || userOf(lock.pid) !== (await stat(root)).uid) return;
  const { postmaster, orphans, isCertain } = await findServer(root);
  if (postmaster !== null || orphans.length > 0 || !isCertain) return;
  const socket = join(lock.socketDir, `.s.PGSQL.${lock.port}.lock`);
  const [pid = '', dataDir = ''] = (await readFile(socket, 'utf8').catch(() => '')).split('\n');
  const isOurs = Number(pid) === lock.pid && (await isSameFile(dataDir, root).catch(() => false));
  const files = [join(root, 'postmaster.pid'), ...(isOurs ? [socket] : [])];
  await runProgram({ file: '/bin/rm', args: ['-f', ...files], user }, settings.clock, signal);
}
