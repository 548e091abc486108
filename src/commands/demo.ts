import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { exitCodes, type ExitCode } from './exit-code.ts';
import { UsageError } from './failure.ts';
import type { Terminal } from './terminal/terminal.ts';

export interface DemoOptions {
  readonly ha: string;
  readonly json: boolean;
  readonly keep: boolean;
  readonly rowsPerSecond: number;
  readonly major: number | undefined;
}

/** `slotkeeper demo`: runs the demonstration of a checkout. Packages lack it, because it needs the test sandbox. */
export async function demo(
  { ha, json, keep, rowsPerSecond, major }: DemoOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const root = new URL('../../', import.meta.url);
  const script = fileURLToPath(new URL('test/demo/main.ts', root));
  if (!existsSync(script))
    throw new UsageError('the demonstration needs a clone of the repository: run "npm run demo" there');
  const options = Object.entries({ ha, json, keep, 'rows-per-second': rowsPerSecond, major }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`--${name}=${String(value)}`]),
  );
  // Detached, so that Ctrl-C reaches it only once, through us: a second signal would cut its cleanup short.
  const child = spawn(process.execPath, ['--import', 'tsx', script, ...options], {
    cwd: root,
    stdio: 'inherit',
    detached: true,
  });
  const interrupt = (): void => void child.kill('SIGINT');
  terminal.stop.addEventListener('abort', interrupt);
  terminal.onHangup(interrupt);
  await once(child, 'exit');
  if (child.exitCode === 0) return exitCodes.ok;
  return terminal.stop.aborted ? exitCodes.interrupted : exitCodes.failure;
}
