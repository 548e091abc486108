import { realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { hiddenServerFix, hiddenServerText } from '../../domain/hidden-server.ts';
import { bounded } from '../../process/bounded.ts';
import {
  childrenOf,
  commandLineOf,
  hasProc,
  isAlive,
  parentOf,
  type ProcessIdentity,
  processesNamed,
  processWith,
  programOf,
  sharesNetwork,
  workingDirectoryOf,
} from '../../process/process-table.ts';
import { inodeOf } from '../../process/same-file.ts';
import { type Directory, worksIn } from '../../process/working-directory.ts';
import { type LockFile, readLockFile } from './lock-file.ts';
import { isCopied, isListening, segmentOf } from './lock-writer.ts';

/** What runs on a data directory. */
export interface ServerProcesses {
  /** The postmaster, or a single-user server. */
  readonly postmaster: ProcessIdentity | null;
  /** Processes that have outlived their postmaster. A backend finishes its statement, and commits it. */
  readonly orphans: readonly ProcessIdentity[];
  /** False = nothing was found, but neither the lock file nor the process table rules a server out. */
  readonly isCertain: boolean;
  /** A server runs on the directory, but its processes are not visible, or may not be inspected. */
  readonly isHidden: boolean;
}

interface Known {
  /** The data directory without symbolic links; null = never resolved. */
  readonly root: string | null;
  readonly postmaster: ProcessIdentity | null;
  /** The lock file as that postmaster wrote it. */
  readonly lock: LockFile | null;
}

/**
 * What was last found, by data directory. The identity of a process stays valid when its directory is deleted, renamed or
 * unreadable, so every caller in this process benefits from what any of them has seen.
 */
const known = new Map<string, Known>();

const serverProgram = /^(postgres|postmaster)$/;
/** Options with which `postgres` only prints or checks something. */
const inquiry = / (-C|--check|--describe-config|-V|--version)( |$)/;
/** Children that write no data. The logger always outlives the postmaster. */
export const harmlessChild = /: (logger|stats collector|archiver( +(archiving|last was|failed on) .*)?)$/;

/** Why no answer is possible when `findServer` is not certain. */
export function uncertaintyOf({ isHidden }: ServerProcesses, dataDir: string): string {
  return isHidden
    ? `${hiddenServerText(dataDir)}; ${hiddenServerFix}`
    : `could not determine whether a server is running on ${dataDir}: postmaster.pid is unreadable`;
}

/**
 * Finds the processes that work in the data directory. Every signal to a server goes to a process that was found here. The
 * lock file is only a hint: it may be missing, empty, stale or copied while the server runs. Each step waits at most `readMs`
 * for the disk. Never throws.
 */
export async function findServer(dataDir: string, readMs = 1_000): Promise<ServerProcesses> {
  const found = await search(dataDir, readMs);
  // A server that starts or exits during the search can be missed in the process table, and still show signs of life.
  return found.isHidden ? search(dataDir, readMs) : found;
}

async function search(dataDir: string, readMs: number): Promise<ServerProcesses> {
  const key = resolve(dataDir);
  const last = known.get(key) ?? { root: null, postmaster: null, lock: null };
  if (last.postmaster !== null && isAlive(last.postmaster)) return running(last.postmaster);
  const [path, inode, read] = await Promise.all([
    bounded(readMs, realpath(dataDir)),
    bounded(readMs, inodeOf(dataDir)),
    bounded(readMs, readLockFile(dataDir)),
  ]);
  const root = path.kind === 'done' ? path.value : last.root;
  const directory = { path: root ?? key, inode: inode.kind === 'done' ? inode.value : null };
  const lock = read.kind === 'done' ? read.value : null;
  const named = lock === null ? null : await postmasterOf(lock, directory, readMs);
  const all = named === null ? processesNamed(serverProgram) : [];
  const here = await workingIn(directory, all, readMs);
  const postmaster = named ?? here.find(({ pid }) => isPostmaster(pid)) ?? null;
  if (postmaster !== null) {
    known.set(key, { root, postmaster, lock: named === null ? null : lock });
    return running(postmaster);
  }
  known.set(key, { ...(known.get(key) ?? last), root });
  const hasWriterExited = lock?.pid === last.lock?.pid && lock?.startedAtWallMs === last.lock?.startedAtWallMs;
  const mayBeHidden = lock !== null && !hasWriterExited && here.length === 0;
  const signs = mayBeHidden ? await bounded(2 * readMs, hasSignsOfLife(lock, directory.path, all, readMs)) : null;
  const isHidden = signs?.kind === 'done' && signs.value;
  const isLockRuledOut = read.kind === 'done' && signs?.kind !== 'pending';
  // With `hidepid`, the first process is missing like those of all other users.
  const isTableComplete = (): boolean =>
    hasProc &&
    root !== null &&
    processWith(1) !== null &&
    all.every((each) => workingDirectoryOf(each.pid) !== null || !isAlive(each));
  return {
    postmaster: null,
    orphans: here.filter(({ pid }) => isChild(commandLineOf(pid)) && !harmlessChild.test(commandLineOf(pid))),
    isCertain: !isHidden && (isLockRuledOut || last.postmaster !== null || isTableComplete()),
    isHidden,
  };
}

function running(postmaster: ProcessIdentity): ServerProcesses {
  return { postmaster, orphans: [], isCertain: true, isHidden: false };
}

/** Whether the server runs in single-user mode, as during initdb and before pg_rewind. */
export function isSingleUser({ pid }: ProcessIdentity): boolean {
  return / --(single|boot)( |$)/.test(commandLineOf(pid));
}

/** Whether the server was started for maintenance (bootstrap, restore, upgrade), out of the reach of clients. */
export function isPrivate(postmaster: ProcessIdentity): boolean {
  return isSingleUser(postmaster) || / -c listen_addresses=( |$)/.test(commandLineOf(postmaster.pid));
}

/** The process that the lock file names, if it is this directory's postmaster. The number may belong to any other process. */
async function postmasterOf(lock: LockFile, directory: Directory, readMs: number): Promise<ProcessIdentity | null> {
  const named = processWith(lock.pid);
  if (named === null || !hasProc) return named;
  if (isChild(commandLineOf(named.pid))) return null;
  const isHere = await worksIn(named, directory, readMs);
  if (isHere === false) return null;
  // `bin_name` can give the server any name.
  const isServer = (): boolean =>
    serverProgram.test(programOf(named.pid)) || childrenOf(named).some(({ pid }) => isChild(commandLineOf(pid)));
  if (isHere === true) return isServer() ? named : null;
  // Root may not inspect the server's user if it lacks CAP_SYS_PTRACE, as in a container. But the kernel also knows which
  // process has created this directory's shared memory.
  const segment = await bounded(readMs, ownSegment(lock, directory.path));
  const isCreator = segment.kind === 'done' && segment.value?.creator === named.pid && segment.value.attached > 0;
  return isCreator && isServer() ? named : null;
}

async function ownSegment(lock: LockFile, root: string): ReturnType<typeof segmentOf> {
  return (await isCopied(lock, root)) ? null : segmentOf(lock, root);
}

/** Whether the server that wrote the lock file still runs. `others`: the visible processes, which all work elsewhere. */
async function hasSignsOfLife(
  lock: LockFile,
  root: string,
  others: readonly ProcessIdentity[],
  readMs: number,
): Promise<boolean> {
  if (await isCopied(lock, root)) return false;
  if (((await segmentOf(lock, root))?.attached ?? 0) > 0) return true;
  if (!(await isListening(lock, root, readMs))) return false;
  // Another server may have taken the port since.
  const locks = await Promise.all(
    others
      .filter(({ pid }) => isPostmaster(pid) && sharesNetwork(pid))
      .map(({ pid }) => readLockFile(`/proc/${pid}/cwd`).catch(() => null)),
  );
  return !locks.some((other) => other?.port === lock.port && isSameAddress(other, lock));
}

function isSameAddress(a: LockFile, b: LockFile): boolean {
  const isWide = [a, b].some(({ listen }) => ['*', '0.0.0.0', '::'].includes(listen));
  return isWide || (a.listen !== '' && a.listen === b.listen) || (a.socketDir !== '' && a.socketDir === b.socketDir);
}

function isPostmaster(pid: number): boolean {
  const line = commandLineOf(pid);
  return line !== '' && !isChild(line) && !inquiry.test(line);
}

function isChild(title: string): boolean {
  return title.startsWith('postgres: ');
}

async function workingIn(
  directory: Directory,
  processes: readonly ProcessIdentity[],
  readMs: number,
): Promise<readonly ProcessIdentity[]> {
  const paths = new Map(processes.map(({ pid }) => [pid, workingDirectoryOf(pid)]));
  // Another server can have thousands of backends. Under another path, their postmaster answers for them.
  const candidates = processes.filter(({ pid }) => {
    const path = paths.get(pid);
    return (
      [directory.path, `${directory.path} (deleted)`].includes(path ?? '') || paths.get(parentOf(pid) ?? 0) !== path
    );
  });
  const areHere = await Promise.all(candidates.map((each) => worksIn(each, directory, readMs)));
  // Oldest first: a child has its postmaster's command line for a moment after the fork.
  return candidates
    .filter((_each, at) => areHere[at] === true)
    .sort((a, b) => Number(a.startedTicks) - Number(b.startedTicks));
}
