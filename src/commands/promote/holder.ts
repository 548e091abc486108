import { fork } from 'node:child_process';
import type { Terminal } from '../terminal/terminal.ts';

// Patroni promotes only after pre_promote has exited. So `promote --prepare` leaves the barrier to a detached copy of
// itself, the holder, and returns as soon as that is ready.

const holderVariable = 'HOLDS_SLOTKEEPER_BARRIER';
const readyWithinMs = 30_000;

export function isHolder({ env }: Pick<Terminal, 'env'>): boolean {
  return env[holderVariable] !== undefined;
}

/** Starts the holder, and prints its messages until it is ready or has ended. Never throws. */
export async function startHolder(terminal: Terminal): Promise<void> {
  const [, program = '', ...words] = process.argv;
  const holder = fork(program, words, {
    detached: true,
    env: { ...terminal.env, [holderVariable]: '1' },
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  holder.on('message', (line: string) => terminal.err(line));
  await new Promise<void>((resolve) => {
    const limit = setTimeout(() => {
      terminal.err('slotkeeper: warning: timed out while preparing the write barrier');
      holder.kill('SIGKILL');
    }, readyWithinMs);
    const end = (): void => {
      clearTimeout(limit);
      resolve();
    };
    holder.once('disconnect', end).once('error', end);
  });
  holder.unref();
}

/** In the holder: has the waiting command print a line. */
export function tellCaller(line: string): void {
  if (process.connected) process.send?.(line);
}

/** In the holder: lets the waiting command exit. */
export function releaseCaller(): void {
  if (process.connected) process.disconnect?.();
}
