import { withTimeout } from '../../../base/with-timeout.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import type { PendingRestart, ServerPlan } from '../../../domain/managed.ts';
import { isStreamOf } from '../../../domain/member-stream.ts';
import type { SkipTarget } from '../../../domain/skip-target.ts';
import type { SkipWarning } from '../../../domain/wal-skip.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { lastComplaint } from '../../../postgres/control/last-complaint.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { runProgram } from '../../../postgres/control/program.ts';
import { postmasterPid } from '../../../postgres/files/data-directory.ts';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import {
  isMarkedPrimary,
  isStandbyOnDisk,
  markPrimary,
  unmarkPrimary,
} from '../../../postgres/files/recovery-signal.ts';
import { takeTimelines } from '../../../postgres/files/taken-timelines.ts';
import { readIdentity } from '../../../postgres/monitor/identity.ts';
import { ServerError } from '../../../postgres/port.ts';
import { forgetSkip } from '../../../postgres/promotion/skip-window.ts';
import { untilGone } from '../../../process/signals.ts';
import { connectLocally, connectOrBorrow, majorOf } from '../conf/own-server.ts';
import { configOptions, writeServerConf } from '../conf/server-conf.ts';
import { startableAsStandby } from '../conf/standby-minimums.ts';
import { allowStart } from '../conf/start-permission.ts';
import { writePrimary, writeStandby } from '../conf/upstream-conf.ts';
import { removeFuturePrepared } from '../data/future-prepared.ts';
import { controlData, controlText } from '../data/inspect.ts';
import { writeTerm } from '../files/term-file.ts';
import { requestPromotion } from '../promotion/promote-signal.ts';
import { confirmedPositions } from '../sql/confirmed-positions.ts';
import { checkpoint, isInRecovery } from '../sql/recovery-state.ts';
import { physicalWalsenders, type Walsender } from '../sql/walsenders.ts';
import { signalReload } from './configure.ts';
import { startWithFallback } from './fallback.ts';
import { clearLeftLock } from './left-lock.ts';
import { launch, type Postmaster } from './postmaster.ts';
import { stopFast, stopImmediately, stopOrphans } from './stop-server.ts';
import { withoutTruncatedWal } from './truncated-wal.ts';
import { untilStarted } from './until-started.ts';
import { isClosedForWrites, openForWrites, promoteClosed } from './writers.ts';

const endingMs = 1_000;

/** The role at the next start: a primary under a term, a standby, or the role that the directory determines. */
export type StartAs = { readonly term: number } | 'standby' | 'as_it_is';

/** Resolves to the names of the settings that differ from the plan, because the server would not start with the planned values. */
export async function startServer(
  work: ManagedContext,
  planned: ServerPlan,
  as: StartAs,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const { directory } = work.place;
  const running = await postmasterPid(directory);
  if (running !== null)
    throw new ServerError(`start the server: process ${running} is using its data directory`, 'other', null);
  const major = await majorOf(work);
  const { plan, raised } =
    as === 'standby'
      ? startableAsStandby(planned, await controlText(work, signal), major)
      : { plan: planned, raised: new Map() };
  await allowStart(directory, 'upgrade');
  await writeServerConf(work, plan, major, signal);
  const wasMarked = await isMarkedPrimary(directory.root);
  if (as === 'standby') {
    await writeStandby(work, plan, major);
  } else if (as === 'as_it_is') {
    await unmarkPrimary(directory);
  } else {
    await refuseStandbyData(work, major, signal);
    await writeTerm(directory, work.settings.member, as.term);
    await writePrimary(work, major);
  }
  await removeFuturePrepared(work, major, signal);
  const mayWrite = as !== 'standby' && !(await isStandbyOnDisk(directory, major));
  const start = async (): Promise<void> => {
    await clearLeftLock(work, signal);
    const postmaster = await launch(work, configOptions(work), work.place.log, signal);
    try {
      await untilStarted(postmaster, (attempt) => connectToNew(work, postmaster, attempt), work.settings.clock, signal);
    } catch (error) {
      // A standby may finish its start later. A server that accepts writes must not come up unnoticed.
      if (mayWrite) await endAtOnce(work, postmaster);
      throw error;
    }
  };
  try {
    const reverted = await startWithFallback(work, start, signal);
    // After a reload PostgreSQL lists the reverted settings as pending.
    if (reverted.size > 0) await signalReload(work);
    return new Map([...raised, ...reverted]);
  } catch (error) {
    // If an operator repairs the cause while another member leads, the server must start as a standby.
    if (mayWrite && wasMarked) await markPrimary(directory, major);
    throw error;
  }
}

/** Once the lock file says that the server is ready, a failure such as a TLS error only means that the agent is refused. */
async function connectToNew(work: ManagedContext, { pid }: Postmaster, signal: AbortSignal): Promise<Connection> {
  try {
    return await connectLocally(work, signal);
  } catch (error) {
    const lock = await readLockFile(work.place.directory.root);
    const isReady = lock?.pid === pid && lock.status === 'ready' && !signal.aborted;
    throw isReady ? new ServerError('log in to the started server', 'refused', null, { cause: error }) : error;
  }
}

/** Ends the process directly, because it may not have written its lock file yet. */
async function endAtOnce({ settings, place }: ManagedContext, postmaster: Postmaster): Promise<void> {
  postmaster.signal('SIGQUIT');
  if (!(await untilGone([postmaster], settings.clock, endingMs)))
    await stopImmediately(place.directory, settings.clock);
}

/**
 * A standby becomes a primary only by a promotion. Otherwise it would write on the timeline of the server that it
 * followed. The control file shows that it was a standby, even if the signal file is gone.
 */
async function refuseStandbyData(work: ManagedContext, major: number, signal: AbortSignal): Promise<void> {
  const { state } = await controlData(work, signal);
  const wasStandby = state === 'in archive recovery' || state === 'shut down in recovery';
  if (!wasStandby && !(await isStandbyOnDisk(work.place.directory, major))) return;
  throw new ServerError(
    'start the server as a primary: the data directory belongs to a standby, which must be promoted instead',
    'refused',
    null,
  );
}

/** How long the archiver may delay a handover, and any other stop during which clients wait. */
const handoverArchiverMs = 3_000;
const usualArchiverMs = 10_000;

/**
 * A fast shutdown. `successors`: the members that may lead next; empty = this is no handover. Without the argument the
 * archiver may take any time, as before an upgrade, after which nothing would archive the remaining WAL.
 */
export async function stopServer(
  work: ManagedContext,
  signal: AbortSignal,
  successors?: readonly string[],
  onPositions?: (confirmed: ReadonlyMap<string, Lsn>) => void,
): Promise<void> {
  const { settings, place, user } = work;
  if ((await postmasterPid(place.directory)) === null) return stopOrphans(place.directory, settings.clock);
  if (settings.beforeStop !== null) {
    const [file, ...args] = settings.beforeStop;
    await runProgram({ file, args, user }, settings.clock, signal).catch(() => undefined);
  }
  const { standbys = null, confirmed = null } = (await noteClients(work, signal)) ?? {};
  if (confirmed !== null) onPositions?.(confirmed);
  const next = standbys?.filter((standby) => successors?.some((name) => isStreamOf(standby, name))) ?? [];
  const isOneEnough = next.length > 0;
  const senders = standbys === null ? null : new Set((isOneEnough ? next : standbys).map(({ pid }) => pid));
  const archiverMs = successors === undefined ? Infinity : isOneEnough ? handoverArchiverMs : usualArchiverMs;
  await stopFast(place.directory, { senders, isOneEnough, archiverMs }, settings.clock, signal);
}

const notingMs = 1_000;

/** Read before the stop, because a server that stops takes no connections; null = it does not answer. */
async function noteClients(
  work: ManagedContext,
  signal: AbortSignal,
): Promise<{ readonly standbys: readonly Walsender[]; readonly confirmed: ReadonlyMap<string, Lsn> } | null> {
  const limit = withTimeout(signal, notingMs);
  try {
    const connection = await connectOrBorrow(work, limit);
    try {
      const standbys = await connection.run(physicalWalsenders(), limit);
      return { standbys, confirmed: await connection.run(confirmedPositions(), limit) };
    } finally {
      await connection.close();
    }
  } catch {
    return null;
  }
}

const askEveryMs = 10;

export async function promoteServer(
  work: ManagedContext,
  term: number,
  newestTimeline: number,
  skip: SkipTarget | null,
  signal: AbortSignal,
  warn?: SkipWarning,
): Promise<void> {
  const { settings, place, user } = work;
  if (settings.prePromote !== null) {
    const [file, ...args] = settings.prePromote;
    // Tells a `slotkeeper promote --prepare` that is left from Patroni's time not to raise a second barrier.
    await runProgram({ file, args, user, environment: { PROMOTED_BY_SLOTKEEPER: '1' } }, settings.clock, signal);
  }
  const promote = async (): Promise<void> => {
    // Only after `pre_promote`: if that fails, the standby has written nothing in this term.
    await writeTerm(place.directory, settings.member, term);
    await takeTimelines(place.directory, newestTimeline);
    await endRecovery(work, skip, signal, warn);
  };
  await withoutTruncatedWal(work, promote, signal);
  // So that pg_rewind, which reads the timeline from the control file, can be used at once. The checkpoint is not awaited.
  void checkpointLocally(work, new AbortController().signal).catch(() => undefined);
}

async function endRecovery(
  work: ManagedContext,
  skip: SkipTarget | null,
  signal: AbortSignal,
  warn?: SkipWarning,
): Promise<void> {
  const { place } = work;
  let isRequested = false;
  const request = async (): Promise<void> => {
    await requestPromotion(place.directory, signal);
    isRequested = true;
  };
  if (skip === null) {
    await forgetSkip(place.directory);
    await request();
    await untilPromoted(work, signal);
    if (await isClosedForWrites(work)) await openForWrites(work, null, signal);
  } else {
    await promoteClosed(work, skip, request, signal, warn).catch(async (error: unknown) => {
      // The request cannot be recalled. If this action ended now, the server would pass for a standby, and the key be released.
      if (isRequested && !signal.aborted) await untilPromoted(work, signal);
      throw error;
    });
  }
}

async function untilPromoted(work: ManagedContext, signal: AbortSignal): Promise<void> {
  const { settings, place } = work;
  for (;;) {
    if (await isPrimaryNow(work, signal)) return;
    // The server may refuse the agent's login.
    const isPromoted = (await readIdentity(place.directory.root))?.role === 'primary';
    if (signal.aborted) throw new ServerError('promote: stopped waiting; the promotion continues', 'timeout', null);
    if ((await postmasterPid(place.directory)) === null) {
      const complaint = await lastComplaint(work, signal);
      throw new ServerError(
        `promote: the server has exited${complaint === null ? '' : `: ${complaint}`}`,
        'not_running',
        null,
      );
    }
    if (isPromoted) return;
    await pause(settings.clock, askEveryMs, signal);
  }
}

/** Asks on one connection until the server is a primary; false = the connection has failed. */
async function isPrimaryNow(work: ManagedContext, signal: AbortSignal): Promise<boolean> {
  try {
    const connection = await connectOrBorrow(work, signal);
    try {
      while (await connection.run(isInRecovery(), signal)) await pause(work.settings.clock, askEveryMs, signal);
      return true;
    } finally {
      await connection.close();
    }
  } catch {
    return false;
  }
}

/** Without a statement timeout, because a checkpoint may take long. */
export async function checkpointLocally(work: ManagedContext, signal: AbortSignal): Promise<void> {
  const connection = await connectLocally(work, signal, { statementTimeoutMs: 0 });
  try {
    await connection.run(checkpoint(), signal);
  } finally {
    await connection.close();
  }
}
