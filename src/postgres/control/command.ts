import { mkdtemp, open, rm, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { spawnProgram, type ServerProgram } from './server-program.ts';

export type Command = Omit<ServerProgram, 'outputFd'>;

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
  const output = await openNameless();
  try {
    const ended = await waitForEnd(command, output.fd, clock, timeoutMs);
    if (ended === 'done') return;
    const said = await endOf(output, 2_000);
    throw new Error(`${command.file} ${ended}${said === '' ? '' : `: ${said}`}`);
  } finally {
    await output.close();
  }
}

/** A file without a name, which disappears when its last user closes it. An agent that is killed leaves nothing behind. */
export async function openNameless(): Promise<FileHandle> {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-'));
  try {
    return await open(join(folder, 'output'), 'w+', 0o600);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** The last `bytes` of its output, without spaces at the ends. */
export async function endOf(file: FileHandle, bytes: number): Promise<string> {
  const { size } = await file.stat();
  const length = Math.min(size, bytes);
  const { buffer } = await file.read(Buffer.alloc(length), 0, length, size - length);
  return buffer.toString('utf8').trim();
}

function waitForEnd(command: Command, outputFd: number, clock: Clock, timeoutMs: number): Promise<string> {
  return new Promise((resolve) => {
    const child = spawnProgram({ ...command, outputFd });
    child.unref();
    const timer = clock.scheduler.schedule(() => settle(`has not ended after ${timeoutMs} ms`), timeoutMs);
    const settle = (how: string): void => {
      timer.unsubscribe();
      resolve(how);
    };
    child.on('error', (error) => settle(`cannot be run: ${describeError(error)}`));
    child.on('exit', (code, signal) => {
      settle(code === 0 ? 'done' : signal === null ? `failed with ${code ?? '?'}` : `was ended by ${signal}`);
    });
  });
}
