import { constants } from 'node:os';
import { runCommandLine } from './cli/command-line.ts';
import { explainFailure } from './cli/failure.ts';
import { tuneHeap } from './cli/heap.ts';
import { processTerminal } from './cli/terminal/terminal.ts';

const words = process.argv.slice(2);
/** Null until the command line has been parsed. */
let command: string | null = null;
const stop = new AbortController();
const terminal = processTerminal(process, stop.signal);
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
// The reader may stop early, like `head`, or the terminal may be gone. The command still runs to its end.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (!isUnheard(error)) throw error;
  });
}

try {
  process.exitCode = await runCommandLine(words, terminal, prepareProcess);
} catch (error) {
  process.exitCode = explainFailure(error, terminal, words.includes('--debug'));
}

function prepareProcess(parsed: string): void {
  command = parsed;
  if (command === 'agent') {
    tuneHeap();
  } else if (command === 'upgrade') {
    // The database is down until the upgrade ends, so a lost connection must not end it.
    terminal.onHangup(() => undefined);
  } else if (command !== 'connect') {
    // With `slotkeeper slots | head`, the reader needs no more output. A daemon outlives the reader of its log.
    process.stdout.on('error', () => process.exit());
  }
}

function isUnheard({ code }: NodeJS.ErrnoException): boolean {
  return code === 'EPIPE' || code === 'EIO';
}
