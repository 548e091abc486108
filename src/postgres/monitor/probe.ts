import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Probe, WalSegment } from '../../domain/health.ts';
import type { ServerTrouble } from '../../domain/server.ts';
import { bounded } from '../../process/bounded.ts';
import { canRun } from '../../process/process-table.ts';
import { connect } from '../connection/client.ts';
import { sqlstate } from '../connection/sqlstate.ts';
import { serverError } from '../connection/trouble.ts';
import { familyOf } from '../control/kill-server.ts';
import { dataDirectory, walFileStart } from '../files/data-directory.ts';
import { type LockFile, readLockFile } from '../files/lock-file.ts';
import { findServer, isPrivate, type ServerProcesses } from '../files/server-processes.ts';
import type { LookFailure, ServerMonitor } from '../monitor-port.ts';
import type { LocalServerSettings } from '../settings.ts';
import { ownWal } from '../wal/own-wal.ts';
import { startIn } from '../wal/wal-pages.ts';
import { readIdentity } from './identity.ts';
import { ping, type PingAnswer } from './ping.ts';

type Access = Pick<LocalServerSettings, 'address' | 'credentials'>;

const readMs = 1_000;
const answerMs = 2_000;

/** Determines, after a failed look, whether the server is down or only the agent is locked out. */
export async function probeServer(
  dataDir: string,
  access: Access,
  failure: LookFailure,
): ReturnType<ServerMonitor['probe']> {
  const [found, lock] = await Promise.all([findServer(dataDir, readMs), ifReadable(readLockFile(dataDir))]);
  const visible = processesOf(found, failure);
  if (visible !== 'server' && !found.isHidden && failure.trouble === 'not_running') {
    const trouble = visible === 'orphans' ? 'stopping' : 'not_running';
    return { trouble, probe: { processes: visible, accepts: false, identity: null } };
  }
  const answer = await answerOf(access, failure, lock);
  // A server in another container answers, although none of its processes is visible.
  const processes = visible === 'none' && answer !== 'none' ? 'unknown' : visible;
  const runsHere = processes === 'server' || (processes === 'unknown' && lock !== null);
  const control = runsHere ? await ifReadable(readIdentity(dataDir)) : null;
  const wal = control?.role === 'primary' ? await ifReadable(writtenWal(dataDir)) : null;
  // The control file has the timeline of the last checkpoint, and the first one after a promotion can take minutes.
  const timeline = Math.max(control?.timeline ?? 0, wal?.timeline ?? 0);
  const identity = control === null ? null : { ...control, timeline, startedAtWallMs: lock?.startedAtWallMs ?? 0 };
  // A server that is starting or stopping can also answer that it has too many connections.
  const accepts = answer === 'accepting' && lock?.status !== 'starting' && lock?.status !== 'stopping';
  const probe = { processes, accepts, identity, ...(accepts && wal !== null ? { walSegment: wal.segment } : {}) };
  return { trouble: troubleOf(failure, probe, lock), probe };
}

function processesOf(found: ServerProcesses, failure: LookFailure): Probe['processes'] {
  const { postmaster, orphans, isCertain, isHidden } = found;
  if (isHidden) return 'unknown';
  if (postmaster !== null && canRun(postmaster)) return isPrivate(postmaster) ? 'private' : 'server';
  if ([...familyOf(postmaster), ...orphans].some(canRun)) return 'orphans';
  return isCertain || failure.trouble === 'not_running' ? 'none' : 'unknown';
}

async function answerOf(access: Access, failure: LookFailure, lock: LockFile | null): Promise<PingAnswer> {
  const { address, credentials } = access;
  if (failure.sqlstate === sqlstate.cannotConnectNow) return 'rejecting';
  if (failure.trouble === 'refused' && failure.sqlstate !== null) return 'accepting';
  if (failure.trouble === 'timeout') return tryLogin(access);
  if (failure.trouble !== 'not_running' || lock === null || lock.listen === '')
    return ping(address, credentials.user, answerMs);
  // The server runs, but not at the agent's address: its socket file may have been deleted.
  const host = ['*', '0.0.0.0'].includes(lock.listen) ? '127.0.0.1' : lock.listen;
  return ping({ ...address, host, port: lock.port }, credentials.user, answerMs);
}

/** After a timeout a ping proves too little: on a hung disk a backend still asks for the password, and then blocks. */
async function tryLogin({ address, credentials }: Access): Promise<PingAnswer> {
  const limits = { connectTimeoutMs: answerMs, statementTimeoutMs: answerMs };
  const login = connect(address, credentials, limits, AbortSignal.timeout(answerMs));
  const result = await bounded(
    answerMs,
    login.then((connection) => void connection.close()),
  );
  const isRefused = result.kind === 'failed' && serverError('log in', result.error).trouble === 'refused';
  return result.kind === 'done' || isRefused ? 'accepting' : 'none';
}

function troubleOf({ trouble }: LookFailure, { accepts, processes }: Probe, lock: LockFile | null): ServerTrouble {
  if (accepts) return trouble === 'refused' || trouble === 'timeout' ? trouble : 'other';
  // Backends report the death of their postmaster with the code of a shutdown. A shutdown marks or removes the lock file.
  const hasCrashed = trouble === 'stopping' && lock !== null && lock.status !== 'stopping';
  if (processes === 'none') return hasCrashed ? 'not_running' : trouble;
  if (lock?.status === 'stopping' || lock?.status === 'starting') return lock.status;
  return trouble === 'not_running' ? 'starting' : trouble;
}

async function ifReadable<T>(read: Promise<T>): Promise<T | null> {
  const result = await bounded(readMs, read);
  return result.kind === 'done' ? result.value : null;
}

/**
 * The last segment that the server has written to, and its timeline; null = there is none. Files for later segments are zeroed or
 * recycled, so their headers do not match their names. Throws on I/O errors.
 */
async function writtenWal(root: string): Promise<{ readonly segment: WalSegment; readonly timeline: number } | null> {
  const directory = dataDirectory(root);
  const { wal } = directory;
  let size: number | undefined;
  const { names, timeline } = await ownWal(directory);
  for (const name of names.toReversed()) {
    size ??= (await stat(join(wal, name))).size;
    const start = walFileStart(name, size);
    if ((await startIn(join(wal, name))) === start) return { segment: { start, end: start + BigInt(size) }, timeline };
  }
  return null;
}
