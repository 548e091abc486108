import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { describeError } from '../../../base/errors.ts';
import { lastComplaint } from '../../../postgres/control/last-complaint.ts';
import { excerptOf } from '../../../postgres/control/log-complaint.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { withAgentsProtection } from '../../../postgres/control/oom-protection.ts';
import { programFile } from '../../../postgres/control/program.ts';
import { spawnProgram } from '../../../postgres/control/server-program.ts';
import { untilUnitHasEnded } from '../../../postgres/control/server-unit.ts';
import { prepared } from '../../../postgres/files/durable-file.ts';
import type { ServerUser } from '../../../postgres/files/server-user.ts';
import { type ProcessIdentity, spawnedWith } from '../../../process/process-table.ts';
import { savedStartEnvironment, startedByAgent } from '../conf/kept-environment.ts';

/** A server that this agent has started. It outlives the agent. */
export interface Postmaster extends ProcessIdentity {
  /** How it ended, in words; null = it runs. */
  ended(): string | null;
  /** The end of its standard output since its start, or the reason for its exit from its logging collector. Without secrets. */
  said(): Promise<string>;
  signal(signal: NodeJS.Signals): void;
}

/**
 * Starts a server in a session of its own. Not by pg_ctl, so that its process id is known at once. Otherwise an urgent
 * stop could come between pg_ctl's start and the server's lock file, and find no server.
 */
export async function launch(
  work: ManagedContext,
  options: readonly string[],
  logFile: string,
  signal: AbortSignal,
): Promise<Postmaster> {
  const { settings, place, user } = work;
  const like = withAgentsProtection(await savedStartEnvironment(work));
  if (like !== null && like.unit !== null) await untilUnitHasEnded(like.unit, settings.clock);
  signal.throwIfAborted();
  const log = await openLog(logFile, user);
  try {
    const { size } = await log.stat();
    const file = programFile(settings, 'postgres');
    const args = ['-D', place.directory.root, ...options];
    // The disk may have hung since the last check, and the lock may have been released meanwhile.
    signal.throwIfAborted();
    const child = spawnProgram({ file, args, user, environment: startedByAgent, like, outputFd: log.fd });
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
      throw new Error(`could not run ${file}: ${describeError(error)}`);
    }
    return {
      ...spawnedWith(pid),
      ended: () => end,
      said: async () => withComplaint(work, await textFrom(logFile, size)),
      signal: (signal) => void child.kill(signal),
    };
  } finally {
    await log.close();
  }
}

/** Does not follow a link. The server's user owns the folder, and could make a root agent write to another file, or change its owner. */
async function openLog(path: string, user: ServerUser): Promise<FileHandle> {
  const { O_APPEND, O_CREAT, O_NOFOLLOW, O_WRONLY } = constants;
  const log = await open(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW, 0o600);
  return prepared(log, async () => {
    const { uid, nlink } = await log.stat();
    if (user === null || uid === user.uid) return;
    if (uid !== process.geteuid?.() || nlink !== 1)
      throw new Error(`${path} belongs to another user, so the server cannot write its log there`);
    await log.chown(user.uid, user.gid);
  });
}

async function withComplaint(work: ManagedContext, output: string): Promise<string> {
  const excerpt = excerptOf(output);
  // Until the collector has started, its files are those of an earlier run.
  const isCollected = output.includes('logging collector');
  const complaint = isCollected ? await lastComplaint(work, new AbortController().signal) : null;
  return complaint ?? excerpt;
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
