import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { type ProcessIdentity, spawnedWith } from '../../process/process-table.ts';
import { prepared } from '../files/durable-file.ts';
import type { ServerUser } from '../files/server-user.ts';
import { excerptOf } from './log-complaint.ts';
import { type ServerProgram, spawnProgram } from './server-program.ts';
import { untilUnitHasEnded } from './server-unit.ts';

/** A server that this process has started, and that outlives it. */
export interface Postmaster extends ProcessIdentity {
  /** How it ended, in words; null = it runs. */
  ended(): string | null;
  /** The end of its output since its start. Without secrets. */
  said(): Promise<string>;
  signal(signal: NodeJS.Signals): void;
}

export interface ServerStart extends Omit<ServerProgram, 'outputFd'> {
  /** The log of the previous server. It is continued in place of `logFile` if it is still a file of the server's user. */
  readonly formerLog?: string | null;
  readonly logFile: string;
  /** The mode of `logFile` if it has to be created. */
  readonly logMode: number;
}

/**
 * The one way in which a server is started. Not by pg_ctl, which joins the paths and options into a script for a shell: that would
 * expand `$libdir` and execute `$(…)`. Also, the process id is known at once. Otherwise an urgent stop could come between pg_ctl's
 * start and the server's lock file, and find no server.
 */
export async function startPostmaster(start: ServerStart, clock: Clock, signal: AbortSignal): Promise<Postmaster> {
  const unit = start.like?.unit ?? null;
  if (unit !== null) await untilUnitHasEnded(unit, clock);
  signal.throwIfAborted();
  const { log, path } = await openLog(start);
  try {
    const { size } = await log.stat();
    // The disk may have hung since the last check, and the lock may have been released meanwhile.
    signal.throwIfAborted();
    const child = spawnProgram({ ...start, outputFd: log.fd });
    let end: string | null = null;
    child.on('error', (error) => (end = `could not be run: ${describeError(error)}`));
    child.on(
      'exit',
      (code, signal) => (end = signal === null ? `exited with status ${code ?? '?'}` : `was terminated by ${signal}`),
    );
    child.unref();
    const { pid } = child;
    if (pid === undefined) {
      const error = await new Promise((resolve) => child.once('error', resolve));
      throw new Error(`could not run ${start.file}: ${describeError(error)}`);
    }
    return {
      ...spawnedWith(pid),
      ended: () => end,
      said: async () => excerptOf(await textFrom(path, size)),
      signal: (signal) => void child.kill(signal),
    };
  } finally {
    await log.close();
  }
}

/** Opens the file for the server's output. The caller closes it. */
export async function openLog(start: ServerStart): Promise<{ readonly log: FileHandle; readonly path: string }> {
  const { formerLog = null } = start;
  if (formerLog !== null) {
    const log = await openOwn(formerLog, start.user).catch(() => null);
    if (log !== null) return { log, path: formerLog };
  }
  return { log: await openOrCreate(start), path: start.logFile };
}

/** The server's user can choose this path, so a root agent must neither create the file nor give it away. */
async function openOwn(path: string, user: ServerUser): Promise<FileHandle> {
  const { O_APPEND, O_NOFOLLOW, O_NONBLOCK, O_WRONLY } = constants;
  const log = await open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_NONBLOCK);
  return prepared(log, async () => {
    const found = await log.stat();
    if (!found.isFile() || (user !== null && found.uid !== user.uid)) throw new Error(`${path} is not the server's`);
  });
}

/** Does not follow a link. The server's user owns the folder, and could make a root agent write to another file, or change its owner. */
async function openOrCreate({ logFile: path, logMode, user }: ServerStart): Promise<FileHandle> {
  const { O_APPEND, O_CREAT, O_NOFOLLOW, O_WRONLY } = constants;
  const log = await open(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW, logMode);
  return prepared(log, async () => {
    const { uid, nlink } = await log.stat();
    if (user === null || uid === user.uid) return;
    if (uid !== process.geteuid?.() || nlink !== 1)
      throw new Error(`${path} belongs to another user, so the server cannot write its log there`);
    await log.chown(user.uid, user.gid);
  });
}

async function textFrom(path: string, from: number): Promise<string> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const { size } = await file.stat();
    // The file may have been rotated since the start.
    const start = Math.max(size < from ? 0 : from, size - 100_000);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(Math.max(0, size - start)), 0, null, start);
    return buffer.toString('utf8', 0, bytesRead).trim();
  } finally {
    await file.close();
  }
}
