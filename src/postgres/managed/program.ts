import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { membersOf } from '../../process/process-table.ts';
import { sendSignal } from '../../process/signals.ts';
import { endOf, openNameless } from '../control/command.ts';
import { type ServerProgram, spawnProgram } from '../control/server-program.ts';
import { pause } from './pause.ts';
import type { ManagedServerSettings, Program, ProgramOption } from './settings.ts';

/** A program that is run to its end. */
export interface ProgramRun extends Omit<ServerProgram, 'outputFd' | 'like'> {
  /** A file of the server's user in which the program's process id is put before it begins. */
  readonly pidFile?: string;
}

/** A program that failed, or was aborted. `said`: the end of its output. */
export class ProgramError extends Error {
  override readonly name = 'ProgramError';
  readonly said: string;

  constructor(message: string, said: string) {
    super(message);
    this.said = said;
  }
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
  const output = await openNameless();
  try {
    const how = await ended(run, output.fd, clock, signal);
    const said = await endOf(output, 8_000);
    if (how === null) return said;
    throw new ProgramError(`${run.file} ${how}${said === '' ? '' : `: ${said.slice(-2_000)}`}`, said);
  } finally {
    await output.close();
  }
}

export function programFile(settings: ManagedServerSettings, program: Program): string {
  const name = settings.binNames[program] ?? program;
  return settings.binDir === null ? name : join(settings.binDir, name);
}

export function longOptions(options: readonly ProgramOption[]): readonly string[] {
  return options.map(({ name, value }) => (value === null ? `--${name}` : `--${name}=${value}`));
}

/** How it ended; null = well. */
function ended(run: ProgramRun, outputFd: number, clock: Clock, signal: AbortSignal): Promise<string | null> {
  const { file, args } = withPidFile(run);
  return new Promise((resolve) => {
    const child = spawnProgram({ ...run, file, args, outputFd });
    const onAbort = (): void => {
      if (child.pid !== undefined) void endGroup(child.pid, clock);
    };
    const settle = (how: string | null): void => {
      signal.removeEventListener('abort', onAbort);
      resolve(how);
    };
    signal.addEventListener('abort', onAbort, { once: true });
    child.on('error', (error) => settle(`cannot be run: ${describeError(error)}`));
    child.on('exit', (code, by) => {
      if (signal.aborted) void untilGroupIsGone(child.pid ?? 0, clock).then(() => settle('was given up'));
      else if (code === 0) settle(null);
      else settle(by === null ? `failed with ${code ?? '?'}` : `was ended by ${by}`);
    });
  });
}

/** The shell writes its process id and then becomes the program. So the id is on disk before the program begins. */
function withPidFile({ file, args, pidFile }: ProgramRun): { readonly file: string; readonly args: readonly string[] } {
  if (pidFile === undefined) return { file, args };
  return { file: '/bin/sh', args: ['-c', 'echo $$ > "$0" && exec "$@"', pidFile, file, ...args] };
}

async function endGroup(group: number, clock: Clock): Promise<void> {
  sendSignal(-group, 'SIGTERM');
  await pause(clock, endingMs);
  if (membersOf(group).length > 0) sendSignal(-group, 'SIGKILL');
}

async function untilGroupIsGone(group: number, clock: Clock): Promise<void> {
  while (membersOf(group).length > 0) await pause(clock, 20);
}
