import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { readLockFile } from '../../postgres/files/lock-file.ts';
import { isMarkedPrimary } from '../../postgres/files/recovery-signal.ts';

/** Whether a server that starts there is a standby, and so accepts no writes. */
export async function startsAsStandby(root: string): Promise<boolean> {
  const signs = ['standby.signal', 'recovery.signal', 'recovery.conf'];
  const found = await Promise.all(
    signs.map((name) =>
      access(join(root, name)).then(
        () => true,
        () => false,
      ),
    ),
  );
  if (!found.includes(true)) return false;
  // In this order, because the control file is right only after the server has started.
  const isNew = await isStarting(root);
  return isNew || !(await isMarkedPrimary(root).catch(() => true));
}

/**
 * The agent marks a primary's data as a standby's only after the server accepts connections. So a server that is still
 * starting on marked data was started by somebody else. It is a standby, although its control file does not say so yet.
 */
async function isStarting(root: string): Promise<boolean> {
  const lock = await readLockFile(root).catch(() => null);
  return lock !== null && ['', 'starting'].includes(lock.status);
}
