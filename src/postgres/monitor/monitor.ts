import { stat } from 'node:fs/promises';
import type { Socket } from 'node:net';
import type { Fault } from '../../domain/health.ts';
import { hiddenServerFix, hiddenServerText } from '../../domain/hidden-server.ts';
import { bounded } from '../../process/bounded.ts';
import { type ProcessIdentity, usageOf } from '../../process/process-table.ts';
import { type LockFile, readLockFile } from '../files/lock-file.ts';
import { findServer } from '../files/server-processes.ts';
import type { ServerMonitor } from '../monitor-port.ts';
import { isHeldByBarrier, resumeAbandoned } from '../promotion/suspension.ts';
import type { Address, LocalServerSettings } from '../settings.ts';
import { type ActivitySample, hasWorked, hasWritten, sampleActivity } from './activity.ts';
import { knock } from './ping.ts';
import { probeServer } from './probe.ts';
import { storageCheck } from './storage.ts';

/** A postmaster that has not run for this many checks is given something to do. */
const quietChecks = 4;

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

/**
 * Returns a check for a postmaster that is suspended, or that does not run although a connection is waiting. Established
 * sessions do not notice either. An overloaded postmaster is runnable, so it never counts as hung.
 */
function postmasterCheck(address: Address): (postmaster: ProcessIdentity | null) => Fault | null {
  let lastCounters = '';
  let quiet = 0;
  let waiting: Socket | null = null;
  return (postmaster) => {
    const usage = postmaster === null ? null : usageOf(postmaster.pid);
    if (postmaster === null || usage === null) return null;
    const counters = `${postmaster.pid} ${usage.sleeps} ${usage.cpuTicks}`;
    const hasRun = counters !== lastCounters || usage.state === 'R';
    lastCounters = counters;
    quiet = hasRun ? 0 : quiet + 1;
    if (hasRun) {
      waiting?.destroy();
      return null;
    }
    const name = `the postmaster (process ${postmaster.pid})`;
    if (usage.state === 'T' || usage.state === 't') return { kind: 'hung', detail: `${name} is suspended` };
    if (waiting?.destroyed === false && !waiting.connecting) return { kind: 'hung', detail: `${name} is blocked` };
    if (quiet % quietChecks === 0) {
      waiting?.destroy();
      waiting = knock(address);
    }
    return null;
  };
}
