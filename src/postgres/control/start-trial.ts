// A running server is stopped only after a trial of its next start: the same program, arguments, user and environment, with `-C`.

import { resolve } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import { describeError } from '../../base/errors.ts';
import { majorOf } from '../../domain/version.ts';
import { argumentsOf, type ProcessIdentity } from '../../process/process-table.ts';
import { isSameFile } from '../../process/same-file.ts';
import type { DataDirectory } from '../files/data-directory.ts';
import { exists } from '../files/exists.ts';
import { majorOnDisk } from '../files/recovery-signal.ts';
import type { CommandLine } from '../settings.ts';
import { folderObstacle, folderSettings } from './folder-obstacle.ts';
import { isInstalled } from './installed.ts';
import { excerptOf } from './log-complaint.ts';
import { ProgramError } from './command.ts';
import { openLog, type ServerStart } from './postmaster.ts';
import { runProgram } from './program.ts';
import { splitArguments } from './repeated-start.ts';
import { valuesAtStart } from './values-at-start.ts';

/** Why `start` would not bring back the server that runs as `postmaster`; null = no obstacle was found. */
export async function repetitionObstacle(
  start: ServerStart,
  directory: DataDirectory,
  postmaster: ProcessIdentity,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  const { root } = directory;
  if (!hasOptionsOf(postmaster, start)) return 'its options cannot be read from postmaster.opts';
  try {
    const names = ['server_version_num', 'data_directory', 'hba_file', ...folderSettings];
    const values = await valuesAtStart(start, names, clock, signal);
    const major = majorOf(Number(values.get('server_version_num')));
    if (major !== (await majorOnDisk(directory))) return `${start.file} is of PostgreSQL ${major}, and the data is not`;
    // A relative path among the options began in a working directory that is no longer known.
    const data = values.get('data_directory') ?? '';
    if (!(await isSameFile(data, root).catch(() => false))) return `its options would select the data in ${data}`;
    const hba = values.get('hba_file') ?? '';
    if (!(await exists(hba))) return `hba_file would be ${hba}, which does not exist`;
    const { log } = await openLog(start);
    await log.close();
    return await folderObstacle(root, start.user, values, clock, signal);
  } catch (error) {
    signal.throwIfAborted();
    return error instanceof ProgramError ? `${start.file} fails: ${excerptOf(error.said)}` : describeError(error);
  }
}

/** The file may have been deleted or replaced since the start, and it garbles some values. */
function hasOptionsOf({ pid }: ProcessIdentity, start: ServerStart): boolean {
  const [program, ...args] = argumentsOf(pid);
  // Without the table of processes there is nothing to compare with.
  if (program === undefined) return true;
  return equal(splitArguments(args).options, splitArguments(start.args).options);
}

/** An operator's command cannot be tried, so only its program is looked up. Null = it exists, or cannot be determined. */
export async function commandObstacle(command: CommandLine, clock: Clock, signal: AbortSignal): Promise<string | null> {
  const program = programOf(command);
  if (program === null) return null;
  // The shell also knows its own commands and keywords.
  const lookUp = { file: '/bin/sh', args: ['-c', 'command -v "$1" || :', 'sh', program], user: null };
  const isFound = program.includes('/')
    ? isInstalled(resolve(program), ['/'])
    : (await runProgram(lookUp, clock, signal)) !== '';
  return isFound ? null : `postgresql.commands.start runs ${program}, which is missing or not executable`;
}

/** A command that was given as text is a script for the shell. Null = it does not begin with a plain word. */
function programOf([file, option, script = '']: CommandLine): string | null {
  if (file !== '/bin/sh' || option !== '-c') return file;
  return /^\s*([\w./][\w./+-]*)(?:\s|$)/.exec(script)?.[1] ?? null;
}
