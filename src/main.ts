import { constants } from 'node:os';
import { runCommandLine } from './commands/command-line.ts';
import { explainFailure } from './commands/failure.ts';
import { tuneRuntime } from './commands/runtime.ts';
import { withSourcePositions } from './commands/stack.ts';
import { processTerminal, type Terminal } from './commands/terminal/terminal.ts';

/** Null until the command line has been parsed. */
let command: string | null = null;

const lastOutputMs = 1_000;

/** Runs the command of `process.argv`, and sets the exit code. */
export async function main(): Promise<void> {
  const words = process.argv.slice(2);
  const stop = new AbortController();
  const terminal = processTerminal(process, stop.signal);
  handleSignals(stop, terminal);
  // The reader may stop early, like `head`, or the terminal may be gone. The command still runs to its end.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (!isUnheard(error)) throw error;
    });
  }
  process.on('uncaughtExceptionMonitor', (error: unknown) => {
    if (error instanceof Error && error.stack !== undefined) error.stack = withSourcePositions(error.stack);
  });
  try {
    process.exitCode = await runCommandLine(words, terminal, (parsed) => prepareProcess(parsed, terminal));
  } catch (error) {
    process.exitCode = explainFailure(error, terminal, words.includes('--debug'));
    // A failed daemon may still have open connections. Its service manager restarts it only after it has exited.
    if (isDaemon()) setTimeout(() => process.exit(), lastOutputMs).unref();
  }
}

/** Loads what most runs need, for the code cache. The agent's own modules are left out: every command would pay for them. */
export async function warmUp(): Promise<void> {
  await import('./commands/status/status.ts');
}

export async function loadAgent(): Promise<void> {
  await (await import('./commands/agent.ts')).loadRunner();
}

function handleSignals(stop: AbortController, terminal: Terminal): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      // During an upgrade the servers are down, so it must not be interrupted.
      if (stop.signal.aborted && command === 'upgrade') {
        terminal.err(
          `The upgrade stops as soon as a server accepts writes again. To stop it immediately, run kill -9 ${process.pid}.`,
        );
        return;
      }
      // The first signal asks the program to stop, the second one forces it.
      if (stop.signal.aborted) process.exit(128 + constants.signals[signal]);
      stop.abort();
    });
  }
  // Lets an agent stop for its successor, as an upgrade of slotkeeper needs it; any other command just ends.
  process.on('SIGUSR2', () => stop.abort('for_successor'));
}

function prepareProcess(parsed: string, terminal: Terminal): void {
  command = parsed;
  if (command === 'agent') {
    tuneRuntime();
  } else if (command === 'upgrade') {
    // The database is down until the upgrade ends, so a lost connection must not end it.
    terminal.onHangup(() => undefined);
  } else if (command !== 'connect') {
    // With `slotkeeper slots | head`, the reader needs no more output. A daemon outlives the reader of its log.
    process.stdout.on('error', () => process.exit());
  }
}

function isDaemon(): boolean {
  return command === 'agent' || command === 'connect';
}

function isUnheard({ code }: NodeJS.ErrnoException): boolean {
  return code === 'EPIPE' || code === 'EIO';
}
