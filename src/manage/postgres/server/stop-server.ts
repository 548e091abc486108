import type { Clock } from '../../../base/clock.ts';
import { withTimeout } from '../../../base/with-timeout.ts';
import { type KillLimits, killServer } from '../../../postgres/control/kill-server.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { type DataDirectory, postmasterPid, runningPostmaster } from '../../../postgres/files/data-directory.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import { ServerError } from '../../../postgres/port.ts';
import { signal as send } from '../../../process/signals.ts';
import { type Awaited, everything, superviseShutdown } from './shutdown-progress.ts';

const pauseMs = 10;
const limits: KillLimits = { quitMs: 2_000, readMs: 1_000 };

/**
 * A fast stop: clients are disconnected, a checkpoint is written, standbys get all WAL. `awaited` limits how long
 * walsenders and the archiver may delay the end; null = every walsender is awaited, and the archiver without a limit.
 */
export async function stopFast(
  directory: DataDirectory,
  awaited: Awaited | null,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const postmaster = await runningPostmaster(directory);
  if (postmaster === null) return stopOrphans(directory, clock);
  signal.throwIfAborted();
  send(postmaster, 'SIGINT');
  const { pid } = postmaster;
  const isOnlyArchiving = superviseShutdown(directory, pid, awaited ?? everything, clock);
  while ((await postmasterPid(directory)) === pid) {
    if (signal.aborted)
      throw new ServerError('stop the server: stopped waiting; the shutdown continues', 'timeout', null);
    if (isOnlyArchiving()) return stopImmediately(directory, clock);
    await pause(clock, pauseMs, signal);
  }
  await stopOrphans(directory, clock);
}

/** Ends the backends that a crashed postmaster has left, because they can still commit. */
export async function stopOrphans(directory: DataDirectory, clock: Clock): Promise<void> {
  if ((await findServer(directory.root)).orphans.length > 0) await stopImmediately(directory, clock);
}

/** How long a clean stop may take before the server is stopped immediately. */
const orderlyMs = 60_000;

/** After failed work: a clean stop if possible, because crash recovery would empty all unlogged tables. */
export async function stopAfterFailure(directory: DataDirectory, clock: Clock): Promise<void> {
  const limit = withTimeout(new AbortController().signal, orderlyMs);
  await stopFast(directory, null, clock, limit).catch(() => stopImmediately(directory, clock));
}

/**
 * Stops the server at once, at the price of a crash recovery. A server that does not end, because it hangs or is
 * suspended, is killed with all its processes. Otherwise backends would outlive the postmaster and continue their work.
 */
export async function stopImmediately(directory: DataDirectory, clock: Clock): Promise<void> {
  const { trouble } = await killServer(directory.root, limits, clock);
  if (trouble !== null) throw new ServerError(`stop the server: ${trouble}`, 'other', null);
}
