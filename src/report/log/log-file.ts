import { chmod } from 'node:fs/promises';
import { createStream, type RotatingFileStream } from 'rotating-file-stream';
import { describeError } from '../../base/errors.ts';
import type { LogFiles } from '../../config/sections/log.ts';

export interface LogFile {
  write(line: string): void;
  close(done?: () => void): void;
}

/** Takes the lines that the file cannot, and the reason. */
export interface LogFallback {
  write(line: string): void;
  warn(why: string): void;
}

const maxPendingBytes = 2 ** 20;
const retryMs = 10_000;

/** A log file that is rotated to `path.1`, `path.2` and so on. A full or frozen disk neither blocks nor ends the agent. */
export function openLogFile(path: string, { count, sizeBytes, mode }: LogFiles, fallback: LogFallback): LogFile {
  let retryAtMs = 0;
  let isFailing = false;
  const fail = (error: unknown): void => {
    if (!isFailing) fallback.warn(`${path}: ${describeError(error)}`);
    isFailing = true;
  };
  const open = (): RotatingFileStream => {
    retryAtMs = performance.now() + retryMs;
    const options = mode === null ? {} : { mode };
    const nameOf = (index: number | null): string => (index === null ? path : `${path}.${index}`);
    const opened =
      count > 0 && sizeBytes > 0
        ? createStream(nameOf, { ...options, rotate: count, size: `${sizeBytes}B` })
        : createStream(path, options);
    return opened.on('error', fail).on('open', () => {
      // The umask must not reduce a configured mode.
      if (mode !== null) chmod(path, mode).catch(fail);
    });
  };
  let stream = open();
  return {
    write: (line) => {
      if (stream.destroyed && performance.now() >= retryAtMs) stream = open();
      const written = (error?: Error | null): void => {
        if (error == null) {
          isFailing = false;
          return;
        }
        fail(error);
        fallback.write(line);
      };
      if (stream.writableLength > maxPendingBytes) written(new Error('the disk is too slow'));
      else stream.write(line, written);
    },
    close: (done) => void stream.end(() => done?.()),
  };
}
