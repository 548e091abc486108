import { realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { bounded } from '../../process/bounded.ts';
import {
  commandLineOf,
  hasProc,
  isAlive,
  type ProcessIdentity,
  processesNamed,
  processWith,
  programOf,
  sharesMounts,
  workingDirectoryOf,
} from '../../process/process-table.ts';
import { readLockFile } from './lock-file.ts';
import { isSameFile } from '../../process/same-file.ts';

/** What runs on a data directory. */
export interface ServerProcesses {
  /** The postmaster, or a single-user server. */
  readonly postmaster: ProcessIdentity | null;
  /** Processes that have outlived their postmaster. A backend finishes its statement, and commits it. */
  readonly orphans: readonly ProcessIdentity[];
  /** False = nothing was found, but neither the lock file nor the process table rules a server out. */
  readonly isCertain: boolean;
}

interface Known {
  /** The data directory without symbolic links; null = never resolved. */
  readonly root: string | null;
  readonly postmaster: ProcessIdentity | null;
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

/**
 * Finds the server by its remembered identity, by `postmaster.pid`, or by its working directory. The lock file is only a
 * hint: it may be missing, empty or stale while the server runs. Waits at most `readMs` for the disk, and never throws.
 */
export async function findServer(dataDir: string, readMs = 1_000): Promise<ServerProcesses> {
  const key = resolve(dataDir);
  const last = known.get(key)?.postmaster ?? null;
  if (last !== null && isAlive(last)) return { postmaster: last, orphans: [], isCertain: true };
  const [path, lock] = await Promise.all([bounded(readMs, realpath(dataDir)), bounded(readMs, readLockFile(dataDir))]);
  const resolved = path.kind === 'done' ? path.value : (known.get(key)?.root ?? null);
  const root = resolved ?? key;
  const named = lock.kind === 'done' && lock.value !== null ? postmasterWith(lock.value.pid, root) : null;
  const all = named === null ? processesNamed(serverProgram) : [];
  const here = await workingIn(root, all, readMs);
  const postmaster = named ?? here.find(({ pid }) => isPostmaster(pid)) ?? null;
  known.set(key, { root: resolved, postmaster: postmaster ?? known.get(key)?.postmaster ?? null });
  if (postmaster !== null) return { postmaster, orphans: [], isCertain: true };
  const isTableComplete = (): boolean =>
    hasProc && resolved !== null && all.every((each) => workingDirectoryOf(each.pid) !== null || !isAlive(each));
  return {
    postmaster: null,
    orphans: here.filter(({ pid }) => isChild(commandLineOf(pid)) && !harmlessChild.test(commandLineOf(pid))),
    isCertain: lock.kind === 'done' || last !== null || isTableComplete(),
  };
}

/** Whether the server runs in single-user mode, as during initdb and before pg_rewind. */
export function isSingleUser({ pid }: ProcessIdentity): boolean {
  return / --(single|boot)( |$)/.test(commandLineOf(pid));
}

/** Whether the server was started for maintenance (bootstrap, restore, upgrade), out of the reach of clients. */
export function isPrivate(postmaster: ProcessIdentity): boolean {
  return isSingleUser(postmaster) || / -c listen_addresses=( |$)/.test(commandLineOf(postmaster.pid));
}

/** After a crash, the number in the lock file may belong to any other process. */
function postmasterWith(pid: number, root: string): ProcessIdentity | null {
  if (!hasProc) return processWith(pid);
  const isServer = serverProgram.test(programOf(pid)) || /\s-D\s/.test(commandLineOf(pid));
  const isHere = (workingDirectoryOf(pid) ?? root) === root;
  return isServer && isHere && !isChild(commandLineOf(pid)) ? processWith(pid) : null;
}

function isPostmaster(pid: number): boolean {
  const line = commandLineOf(pid);
  return line !== '' && !isChild(line) && !inquiry.test(line);
}

function isChild(title: string): boolean {
  return title.startsWith('postgres: ');
}

/** In a container the same path is another directory, so there the inode must match as well. */
async function workingIn(
  root: string,
  processes: readonly ProcessIdentity[],
  readMs: number,
): Promise<readonly ProcessIdentity[]> {
  const byPath = processes.filter(({ pid }) => [root, `${root} (deleted)`].includes(workingDirectoryOf(pid) ?? ''));
  const areHere = await Promise.all(
    byPath.map(async ({ pid }) => {
      if (sharesMounts(pid)) return true;
      const same = await bounded(readMs, isSameFile(root, `/proc/${pid}/cwd`));
      return same.kind === 'done' && same.value;
    }),
  );
  // Oldest first: a child has its postmaster's command line for a moment after the fork.
  return byPath.filter((_each, at) => areHere[at]).sort((a, b) => Number(a.startedTicks) - Number(b.startedTicks));
}
