import { readFile } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import type { ProcessIdentity } from '../../process/process-table.ts';
import { signal, untilGone } from '../../process/signals.ts';
import { type Command, runCommand } from './command.ts';
import { type DataDirectory, runningPostmaster } from '../files/data-directory.ts';
import { isMissing } from '../files/durable-file.ts';
import { untilUnitHasEnded } from './server-unit.ts';
import { serverUserOf } from '../files/server-user.ts';
import type { CommandLine, ControlSettings, ServerTimeouts } from '../settings.ts';
import type { StartEnvironment } from './start-environment.ts';

/** Stops and starts the server. Both throw with the output of what they ran; the server outlives the agent. */
export interface ServerControl {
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
      stop: async () => {
        await postmasterToStop(directory);
        await runCommand(command(settings.stop), { clock, timeoutMs: timeouts.stopMs });
      },
      start: () => runCommand(command(settings.start), { clock, timeoutMs: timeouts.startMs }),
    };
  }
  const pgCtl = async (args: readonly string[], timeoutMs: number, like: StartEnvironment | null): Promise<void> => {
    const seconds = String(Math.ceil(timeoutMs / 1000));
    const command: Command = {
      file: settings.binDir === null ? 'pg_ctl' : join(settings.binDir, 'pg_ctl'),
      args: [...args, '-D', directory.root, '-w', '-t', seconds],
      user: await serverUserOf(directory.root, null),
      like,
    };
    // pg_ctl gets the shorter limit, because its own message about a timeout says more.
    await runCommand(command, { clock, timeoutMs: timeoutMs + 5_000 });
  };
  return {
    // Not by pg_ctl, which signals whatever `postmaster.pid` names.
    stop: async () => {
      const postmaster = await postmasterToStop(directory);
      signal(postmaster, 'SIGINT');
      if (!(await untilGone([postmaster], clock, timeouts.stopMs)))
        throw new Error(`the server (process ${postmaster.pid}) did not stop within ${timeouts.stopMs} ms`);
    },
    start: async (like) => {
      if (like !== null && like.unit !== null) await untilUnitHasEnded(like.unit, clock);
      const log = settings.logFile ?? like?.logFile ?? join(directory.root, storedFiles.log.name);
      const options = await lastOptions(directory);
      await pgCtl(['start', '-s', '-l', log, ...(options === '' ? [] : ['-o', options])], timeouts.startMs, like);
    },
  };
}

async function postmasterToStop(directory: DataDirectory): Promise<ProcessIdentity> {
  const postmaster = await runningPostmaster(directory);
  if (postmaster === null) throw new Error(`no process of a server was found on ${directory.root}`);
  return postmaster;
}

/**
 * The options of the server's last start (for example, a configuration file outside the data directory), quoted for a
 * shell. The server writes them to `postmaster.opts`, where `pg_ctl restart` reads them, too.
 *
 * pg_ctl adds `-D` itself. The last one takes effect, and is kept if it names another folder, which may be that of the
 * configuration. A relative one depends on a working directory that is no longer known.
 */
async function lastOptions(directory: DataDirectory): Promise<string> {
  const line = await readFile(join(directory.root, 'postmaster.opts'), 'utf8').catch((error: unknown) => {
    if (isMissing(error)) return '';
    throw error;
  });
  const start = line.indexOf(' "');
  if (start === -1) return '';
  const dataOption = / "-D" "([^"]*)"/g;
  const options = line.slice(start);
  const folder = [...options.matchAll(dataOption)].at(-1)?.[1] ?? '';
  const other = isAbsolute(folder) && folder !== directory.root ? `"-D" "${folder}"` : '';
  return (other + options.replaceAll(dataOption, '')).trim();
}
