import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type Lsn, snapshotFileName } from '../../domain/lsn.ts';
import { bounded } from '../../process/bounded.ts';
import { commandLineOf, hasProc, isAlive, type ProcessIdentity } from '../../process/process-table.ts';
import { signal } from '../../process/signals.ts';
import { isMissing, type Ownership } from './durable-file.ts';
import { findServer, uncertaintyOf } from './server-processes.ts';

/** The paths in a data directory. */
export interface DataDirectory {
  readonly root: string;
  readonly slots: string;
  readonly snapshots: string;
  readonly mappings: string;
  readonly wal: string;
}

export function dataDirectory(root: string): DataDirectory {
  return {
    root,
    slots: join(root, 'pg_replslot'),
    snapshots: join(root, 'pg_logical', 'snapshots'),
    mappings: join(root, 'pg_logical', 'mappings'),
    wal: join(root, 'pg_wal'),
  };
}

export function slotDirectory(directory: DataDirectory, slot: string): string {
  return join(directory.slots, slot);
}

export function snapshotPath(directory: DataDirectory, lsn: Lsn): string {
  return join(directory.snapshots, snapshotFileName(lsn));
}

/** The owner and modes that PostgreSQL itself gives to files there: the group may read if it may read the directory. */
export async function ownershipOf(directory: DataDirectory): Promise<Ownership> {
  const { uid, gid, mode } = await stat(directory.root);
  const groupReads = (mode & 0o050) === 0o050;
  return { uid, gid, fileMode: groupReads ? 0o640 : 0o600, directoryMode: groupReads ? 0o750 : 0o700 };
}

/**
 * The last 16 digits of the name of the WAL file that holds a position: file names are the timeline, then these
 * (`XLogFileName`). Segments are between 1 MiB and 1 GiB.
 */
export function walFileSuffix(lsn: Lsn, segmentBytes: number): string {
  const segment = lsn / BigInt(segmentBytes);
  const perLog = 0x1_0000_0000n / BigInt(segmentBytes);
  return `${hexDigits(segment / perLog)}${hexDigits(segment % perLog)}`;
}

/** The name of the WAL file of that timeline that holds a position. */
export function walFileName(timeline: number, lsn: Lsn, segmentBytes: number): string {
  return `${hexDigits(timeline)}${walFileSuffix(lsn, segmentBytes)}`;
}

/** The first position in the WAL file of that name. */
export function walFileStart(name: string, segmentBytes: number): Lsn {
  return (BigInt(`0x${name.slice(8, 16)}`) << 32n) + BigInt(`0x${name.slice(16)}`) * BigInt(segmentBytes);
}

/** Whether this is the name of a complete WAL file, and not of a partial one, a history or a backup label. */
export function isWalFile(name: string): boolean {
  return /^[0-9A-F]{24}$/.test(name);
}

/** The complete WAL files in a folder, by timeline and position. */
export async function walFilesIn(folder: string): Promise<readonly string[]> {
  return (await readdir(folder)).filter(isWalFile).sort();
}

export function walFileTimeline(name: string): number {
  return Number.parseInt(name.slice(0, 8), 16);
}

/** The name of the file in `pg_wal` that records where a timeline branched off. */
export function historyFileName(timeline: number): string {
  return `${hexDigits(timeline)}.history`;
}

function hexDigits(value: bigint | number): string {
  return value.toString(16).toUpperCase().padStart(8, '0');
}

/** The postmaster that runs on the directory; null = none does. Throws if that cannot be determined, or if it is not visible. */
export async function runningPostmaster({ root }: DataDirectory): Promise<ProcessIdentity | null> {
  const found = await findServer(root, slowDiskMs);
  if (!found.isCertain) throw new Error(uncertaintyOf(found, root));
  const { postmaster } = found;
  return postmaster === null || (await hasJustExited(root, postmaster)) ? null : postmaster;
}

/** The same as a number, for messages and comparisons. */
export async function postmasterPid(directory: DataDirectory): Promise<number | null> {
  return (await runningPostmaster(directory))?.pid ?? null;
}

/** Makes a running server reload its configuration. Throws like `runningPostmaster`. */
export async function reloadPostmaster(directory: DataDirectory): Promise<void> {
  const postmaster = await runningPostmaster(directory);
  if (postmaster !== null) signal(postmaster, 'SIGHUP');
}

const slowDiskMs = 10_000;
const exitMs = 1_000;

/** A postmaster removes its lock file a moment before it exits, and `pg_ctl stop` waits only for the file. */
async function hasJustExited(root: string, postmaster: ProcessIdentity): Promise<boolean> {
  const lock = await bounded(exitMs, stat(join(root, 'postmaster.pid')));
  if (lock.kind !== 'failed' || !isMissing(lock.error)) return false;
  const deadlineMs = performance.now() + exitMs;
  while (isAlive(postmaster) && performance.now() < deadlineMs) await delay(5);
  // A process that is releasing much shared memory has already lost its command line.
  return !isAlive(postmaster) || (hasProc && commandLineOf(postmaster.pid) === '');
}

/** Whether a server has left its lock file there, running or crashed; a clean stop removes it. */
export async function hasLockFile(directory: DataDirectory): Promise<boolean> {
  return (await stat(join(directory.root, 'postmaster.pid')).catch(() => null)) !== null;
}

/** Names in a directory; none where there is no directory. */
export async function namesIn(path: string): Promise<readonly string[]> {
  try {
    return (await readdir(path)).sort();
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}
