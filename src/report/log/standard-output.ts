import type { Writable } from 'node:stream';

/** Standard output if it is a pipe or a socket. Node.js has no public way to make one non-blocking. */
export type Pipe = Writable & { readonly _handle?: { setBlocking?(isBlocking: boolean): unknown } | null };

const mostWaitingBytes = 1024 * 1024;

/**
 * Writes lines without ever waiting for the reader: a journal that hangs with its disk must not stop the heartbeats. Lines are
 * written at once while the pipe has room, then kept up to a limit, then dropped. `lost` gets their number when there is room again.
 */
export function pipeOutput(pipe: Pipe, lost: (lines: number) => void): { write(line: string): void } {
  let dropped = 0;
  pipe.on('drain', () => {
    const lines = dropped;
    dropped = 0;
    if (lines > 0) lost(lines);
  });
  return {
    write(line) {
      if (!pipe.writable) return;
      if (pipe.writableLength >= mostWaitingBytes) {
        dropped += 1;
        return;
      }
      // Starting a child that shares the descriptor, as the lifeline does, makes it blocking again.
      pipe._handle?.setBlocking?.(false);
      pipe.write(line);
    },
  };
}
