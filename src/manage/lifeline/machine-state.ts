import { access, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { nullWhenMissing } from '../../postgres/files/durable-file.ts';
import { readLockFile } from '../../postgres/files/lock-file.ts';
import { isMarkedPrimary } from '../../postgres/files/recovery-signal.ts';
import { findServer, isSingleUser } from '../../postgres/files/server-processes.ts';
import { isSame, type ProcessIdentity, usageOf } from '../../process/process-table.ts';
import type { Situation } from './decision.ts';
import { type GuardRecord, readGuard } from './guard-file.ts';
import { startersOn } from './starters.ts';
import { within } from './timeout.ts';

/** What the process sees on the machine. */
export interface MachineState {
  /** The data directory without symbolic links. */
  readonly root: string;
  readonly isRemoved: boolean;
  readonly postmaster: ProcessIdentity | null;
  readonly server: Situation['server'];
  readonly isUnwell: boolean;
  readonly record: GuardRecord | null;
}

/** A disk that hangs must not keep a fence waiting. */
const readMs = 200;

/** `forStarters`: whether to look for programs that are about to start a server, which means reading every process. */
export async function readMachineState(
  dataDir: string,
  last: MachineState | null,
  forStarters: boolean,
): Promise<MachineState> {
  const found = await within(readMs, realpath(dataDir).catch(nullWhenMissing), last?.root ?? dataDir);
  const root = found ?? last?.root ?? dataDir;
  const [{ postmaster, isHidden }, isStandby, record, lock] = await Promise.all([
    findServer(root, readMs),
    within(readMs, startsAsStandby(root), last?.server === 'standby'),
    within(readMs, readGuard(root), last?.record ?? null),
    within(readMs, readLockFile(root), null),
  ]);
  const isStarting = postmaster === null && forStarters && (await startersOn(root, readMs)).length > 0;
  const server =
    postmaster !== null || isHidden ? kindOf(postmaster, isStandby, last) : isStarting ? 'starting' : 'none';
  const isClosed = lock !== null && ['starting', 'stopping'].includes(lock.status);
  const isSuspended = postmaster !== null && usageOf(postmaster.pid)?.state === 'T';
  const isRemoved = found === null;
  return { root, isRemoved, postmaster, server, isUnwell: isClosed || isSuspended || isRemoved, record };
}

function kindOf(
  postmaster: ProcessIdentity | null,
  isStandby: boolean,
  last: MachineState | null,
): Situation['server'] {
  // A process loses its command line while it exits.
  const wasAlone = last?.server === 'alone' && isSame(last.postmaster, postmaster);
  if (postmaster !== null && (wasAlone || isSingleUser(postmaster))) return 'alone';
  return isStandby ? 'standby' : 'primary';
}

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
