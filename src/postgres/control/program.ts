import { join } from 'node:path';
import process from 'node:process';
import type { Clock } from '../../base/clock.ts';
import { membersOf, type ProcessIdentity, spawnedWith } from '../../process/process-table.ts';
import { signalGroup } from '../../process/signals.ts';
import { runToEnd, type Command } from './command.ts';
import { missingProgram } from './installed.ts';
import { dropProtection } from './oom-protection.ts';
import { pause } from './pause.ts';
import type { ManagedServerSettings, Program, ProgramOption } from '../managed-settings.ts';

/** A program that is run to its end. */
export interface ProgramRun extends Omit<Command, 'name'> {
  /** A file of the server's user in which the program's process id is put before it begins. */
  readonly pidFile?: string;
}

/** For programs whose output is parsed. Not for initdb, which takes the cluster's locale from this variable. */
export const inEnglish = { LC_ALL: 'C' } as const;

/** Time for a program that was told to end. */
const endingMs = 3_000;

/**
 * Runs a program in a process group of its own; resolves to the end of its output. If it fails, throws with that
 * output. When the signal is aborted, the whole group is ended before this rejects.
 */
export async function runProgram(run: ProgramRun, clock: Clock, signal: AbortSignal): Promise<string> {
  signal.throwIfAborted();
  // The previous server's environment is meant, not its protection from the OOM killer.
  const like = run.like == null ? null : { ...run.like, oomScoreAdj: '' };
  return runToEnd({ ...run, ...withPidFile(run), like, name: run.file }, async ({ pid }, exited) => {
    if (pid === undefined) return exited;
    dropProtection(pid);
    const leader = spawnedWith(pid);
    const onAbort = (): void => void endGroup(leader, clock);
    // The signal may have been aborted while the output file was being opened.
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort, { once: true });
    const ending = await exited;
    signal.removeEventListener('abort', onAbort);
    if (!signal.aborted) return ending;
    await untilGroupIsGone(pid, clock);
    return 'was canceled';
  });
}

export function programFile(settings: ManagedServerSettings, program: Program): string {
  const name = settings.binNames[program] ?? program;
  return settings.binDir === null ? name : join(settings.binDir, name);
}

/** Why the program cannot be run; null = it is installed, or `bin_name` gives a path of its own. */
export function whyNotInstalled(
  { binDir, binNames }: Pick<ManagedServerSettings, 'binDir' | 'binNames'>,
  program: Program,
): string | null {
  const name = binNames[program] ?? program;
  return binDir === null && name.includes('/') ? null : missingProgram(name, binDir, process.env['PATH']);
}

export function longOptions(options: readonly ProgramOption[]): readonly string[] {
  return options.map(({ name, value }) => (value === null ? `--${name}` : `--${name}=${value}`));
}

/** The shell writes its process id and then becomes the program. So the id is on disk before the program begins. */
function withPidFile({ file, args, pidFile }: ProgramRun): { readonly file: string; readonly args: readonly string[] } {
  if (pidFile === undefined) return { file, args };
  return { file: '/bin/sh', args: ['-c', 'echo $$ > "$0" && exec "$@"', pidFile, file, ...args] };
}

async function endGroup(leader: ProcessIdentity, clock: Clock): Promise<void> {
  signalGroup(leader, 'SIGTERM');
  await pause(clock, endingMs);
  if (membersOf(leader.pid).length > 0) signalGroup(leader, 'SIGKILL');
}

async function untilGroupIsGone(group: number, clock: Clock): Promise<void> {
  while (membersOf(group).length > 0) await pause(clock, 20);
}
