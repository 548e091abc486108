import { stat } from 'node:fs/promises';
import type { Fault } from '../../domain/health.ts';
import { hiddenServerFix, hiddenServerText } from '../../domain/hidden-server.ts';
import { bounded } from '../../process/bounded.ts';
import type { ProcessIdentity } from '../../process/process-table.ts';
import { type LockFile, readLockFile } from '../files/lock-file.ts';
import type { ServerMonitor } from '../monitor-port.ts';
import { findServer } from '../files/server-processes.ts';
import { isHeldByBarrier, resumeAbandoned } from '../promotion/suspension.ts';
import type { LocalServerSettings } from '../settings.ts';
import { type ActivitySample, hasWorked, hasWritten, sampleActivity } from './activity.ts';
import { postmasterCheck } from './postmaster-check.ts';
import { probeServer } from './probe.ts';
import { storageCheck } from './storage.ts';

const readMs = 300;

/** The monitor of the real server on `dataDir`. The credentials are read from `access` at each use. */
export function createMonitor(
  dataDir: string,
  access: Pick<LocalServerSettings, 'address' | 'credentials'>,
): ServerMonitor {
  const checkStorage = storageCheck(dataDir);
  const checkPostmaster = postmasterCheck(access.address);
  let last: ActivitySample | null = null;
  let reading: Promise<LockFile | null> | null = null;

  const checkShutdown = async (postmaster: ProcessIdentity): Promise<Fault | null> => {
    // A write barrier may have left other processes suspended. One read after the other, so a hung disk blocks one thread.
    reading ??= resumeAbandoned(dataDir, postmaster)
      .catch(() => undefined)
      .then(() => readLockFile(dataDir))
      .finally(() => (reading = null));
    const lock = await bounded(readMs, reading);
    const isStopping = lock.kind === 'done' && lock.value?.status === 'stopping';
    return isStopping ? { kind: 'closed', detail: 'the server is shutting down' } : null;
  };

  return {
    probe: (failure) => probeServer(dataDir, access, failure),
    vitals: async ({ testsStorage, isSilent }) => {
      const { postmaster, isHidden } = await findServer(dataDir, readMs);
      const storage = testsStorage ? await checkStorage(postmaster) : null;
      const isHeld = await isHeldByBarrier(dataDir, postmaster);
      const process =
        (isHeld ? null : checkPostmaster(postmaster)) ?? (postmaster === null ? null : await checkShutdown(postmaster));
      const before = last;
      const now =
        postmaster !== null && (isSilent || (storage ?? process) !== null) ? sampleActivity(postmaster) : null;
      last = now;
      const isMeasured = before !== null && now !== null && now.size > 0;
      // While looks succeed, the WAL position is the better sign of progress (`turn/health.ts`).
      const isWriting = isSilent && isMeasured && hasWritten(before, now);
      const isBlind = now !== null && (await isAgentsOwnStall(now));
      const isExcused = storage?.kind === 'storage_stalled' && (isWriting || isBlind);
      return {
        fault: (isExcused ? null : storage) ?? process,
        isIdle: isMeasured && !isHeld && !isBlind && !hasWorked(before, now),
        ...(isHidden ? { hidden: { what: hiddenServerText(dataDir), fix: hiddenServerFix } } : {}),
      };
    },
  };
}

/** Whether libuv's thread pool is blocked while no server process waits for I/O: then another file system may be the hung one. */
async function isAgentsOwnStall(sample: ActivitySample): Promise<boolean> {
  if ([...sample.values()].some(({ state }) => state === 'D')) return false;
  return (await bounded(readMs, stat('/proc/self'))).kind === 'pending';
}
