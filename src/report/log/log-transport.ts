import { Writable } from 'node:stream';
import { parentPort } from 'node:worker_threads';
import type { LogFiles } from '../../config/sections/log.ts';
import { openLogFile } from './log-file.ts';

export interface TransportOptions {
  readonly path: string;
  readonly files: LogFiles;
  /** The line after which the file is closed. */
  readonly lastLine: string;
}

export type TransportEvent = 'unwritten' | 'trouble' | 'file_closed';

/** The pino transport for `log.dir`. It runs in a worker thread, and never makes the agent's thread wait or buffer. */
export default function logTransport({ path, files, lastLine }: TransportOptions): Writable {
  const emit = (name: TransportEvent, ...args: readonly string[]): void =>
    parentPort?.postMessage({ code: 'EVENT', name, args });
  const file = openLogFile(path, files, {
    write: (line) => emit('unwritten', line),
    warn: (why) => emit('trouble', why),
  });
  let partial = '';
  return new Writable({
    decodeStrings: false,
    write: (chunk: string, _encoding, done) => {
      // Whole lines only, so that a rotation never splits one.
      const lines = (partial + chunk).split('\n');
      partial = lines.pop() ?? '';
      for (const line of lines) {
        if (line === lastLine) file.close(() => emit('file_closed'));
        else file.write(`${line}\n`);
      }
      done();
    },
    final: (done) => file.close(done),
  });
}
