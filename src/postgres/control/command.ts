import type { ChildProcess } from 'node:child_process';
import { mkdtemp, open, rm, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { prepared } from '../files/durable-file.ts';
import { spawnProgram, type ServerProgram } from './server-program.ts';

export interface Command extends Omit<ServerProgram, 'outputFd'> {
  /** The program's name in errors, if `file` is only a wrapper. */
  readonly name?: string;
  /** Gets a function that reads the end of the output so far. That rejects once the program has ended. */
  readonly onStart?: (output: () => Promise<string>) => void;
  /** What an error's message shows of the output; absent = all of it. */
  readonly shown?: (output: string) => string;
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

/** How a program failed, in words; null = it succeeded. */
type Ending = string | null;

/** Runs a program and resolves to the end of its output, or throws ProgramError. `supervise` decides when to give up on it. */
export async function runToEnd(
  command: Command,
  supervise: (child: ChildProcess, exited: Promise<Ending>) => Promise<Ending>,
): Promise<string> {
  const output = await openNameless();
  try {
    const child = spawnProgram({ ...command, outputFd: output.fd });
    command.onStart?.(() => endOf(output, 8_000));
    const ending = await supervise(child, endingOf(child));
    const said = await endOf(output, 8_000);
    if (ending === null) return said;
    const shown = command.shown?.(said) ?? said;
    throw new ProgramError(
      `${command.name ?? command.file} ${ending}${shown === '' ? '' : `: ${shown.slice(-2_000)}`}`,
      said,
    );
  } finally {
    await output.close();
  }
}

function endingOf(child: ChildProcess): Promise<Ending> {
  return new Promise((resolve) => {
    child.on('error', (error) => resolve(`could not be run: ${describeError(error)}`));
    child.on('exit', (code, signal) => {
      resolve(
        code === 0 ? null : signal === null ? `failed with exit status ${code ?? '?'}` : `was terminated by ${signal}`,
      );
    });
  });
}

/**
 * Runs a command to its end. Throws with the end of its output if it fails, cannot be run, or takes longer than
 * `timeoutMs`. In the last case it continues, because an interrupted start or stop would be worse. Its output goes to a
 * file, and it has a session of its own. So a server that it starts inherits neither a pipe from the agent nor its
 * signals.
 */
export async function runCommand(
  command: Command,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
): Promise<void> {
  await runToEnd(
    command,
    (child, exited) =>
      new Promise((resolve) => {
        child.unref();
        const timer = clock.scheduler.schedule(() => resolve(`did not finish within ${timeoutMs} ms`), timeoutMs);
        void exited.then((ending) => {
          timer.unsubscribe();
          resolve(ending);
        });
      }),
  );
}

/** Whether a path in `/proc/PID/fd` is the output file of a program that an agent has started. */
export function isProgramOutput(path: string): boolean {
  return /\/slotkeeper-\w{6}\/output \(deleted\)$/.test(path);
}

/** A file without a name, which disappears when its last user closes it. An agent that is killed leaves nothing behind. */
async function openNameless(): Promise<FileHandle> {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-'));
  const remove = (): Promise<void> => rm(folder, { recursive: true, force: true });
  const file = await open(join(folder, 'output'), 'w+', 0o600).catch(async (error: unknown) => {
    await remove();
    throw error;
  });
  return prepared(file, remove);
}

/** The last `bytes` of its output, without spaces at the ends. */
async function endOf(file: FileHandle, bytes: number): Promise<string> {
  const { size } = await file.stat();
  const length = Math.min(size, bytes);
  const { buffer } = await file.read(Buffer.alloc(length), 0, length, size - length);
  return buffer.toString('utf8').trim();
}
