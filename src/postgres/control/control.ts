import type { Clock } from '../../base/clock.ts';
import type { ProcessIdentity } from '../../process/process-table.ts';
import { signal, untilGone } from '../../process/signals.ts';
import { type Command, runCommand } from './command.ts';
import { type DataDirectory, runningPostmaster } from '../files/data-directory.ts';
import { readLockFile } from '../files/lock-file.ts';
import { pause } from './pause.ts';
import { type Postmaster, startPostmaster } from './postmaster.ts';
import { repeatedStart } from './repeated-start.ts';
import { commandObstacle, repetitionObstacle } from './start-trial.ts';
import type { CommandLine, ControlSettings, ServerTimeouts } from '../settings.ts';
import type { StartEnvironment } from './start-environment.ts';

/** Stops and starts the server. `stop` and `start` throw with the output of what they ran; the server outlives the agent. */
export interface ServerControl {
  /** Why `start` would fail after a stop of the running server; null = no obstacle was found. */
  obstacle(like: StartEnvironment | null, signal: AbortSignal): Promise<string | null>;
  /** Fast: clients are cut off, nothing is lost. Resolves when the server is down. Throws if none is visible. */
  stop(): Promise<void>;
  /**
   * Resolves when the server accepts connections, or runs and does not accept them yet. `like`: the environment and
   * limits that the server had before; null = not known. Commands of the operator do not need it.
   */
  start(like: StartEnvironment | null): Promise<void>;
}

export function serverControl(
  settings: ControlSettings,
  directory: DataDirectory,
  timeouts: ServerTimeouts,
  clock: Clock,
): ServerControl {
  if (settings.kind === 'commands') {
    const command = ([file, ...args]: CommandLine): Command => ({ file, args, user: null });
    return {
      obstacle: (_like, stop) => commandObstacle(settings.start, clock, stop),
      stop: async () => {
        await postmasterToStop(directory);
        await runCommand(command(settings.stop), { clock, timeoutMs: timeouts.stopMs });
      },
      start: () => runCommand(command(settings.start), { clock, timeoutMs: timeouts.startMs }),
    };
  }
  return {
    obstacle: async (like, stop) => {
      const start = await repeatedStart(settings, directory, like);
      return repetitionObstacle(start, directory, await postmasterToStop(directory), clock, stop);
    },
    // Not by pg_ctl, which signals whatever `postmaster.pid` names.
    stop: async () => {
      const postmaster = await postmasterToStop(directory);
      signal(postmaster, 'SIGINT');
      if (!(await untilGone([postmaster], clock, timeouts.stopMs)))
        throw new Error(`the server (process ${postmaster.pid}) did not stop within ${timeouts.stopMs} ms`);
    },
    start: async (like) => {
      const start = await repeatedStart(settings, directory, like);
      const postmaster = await startPostmaster(start, clock, new AbortController().signal);
      await untilUp(postmaster, directory, clock, timeouts.startMs);
    },
  };
}

async function postmasterToStop(directory: DataDirectory): Promise<ProcessIdentity> {
  const postmaster = await runningPostmaster(directory);
  if (postmaster === null) throw new Error(`no process of a server was found on ${directory.root}`);
  return postmaster;
}

const pollMs = 25;

/** Throws if the server exits. After `withinMs` it stops waiting, because the server may have much to replay. */
async function untilUp(postmaster: Postmaster, { root }: DataDirectory, clock: Clock, withinMs: number): Promise<void> {
  const deadlineMs = clock.monotonicMs() + withinMs;
  while (clock.monotonicMs() < deadlineMs) {
    const ended = postmaster.ended();
    if (ended !== null) throw new Error(`postgres ${ended}: ${await postmaster.said()}`);
    const lock = await readLockFile(root);
    if (lock?.pid === postmaster.pid && ['ready', 'standby'].includes(lock.status)) return;
    await pause(clock, pollMs);
  }
}
