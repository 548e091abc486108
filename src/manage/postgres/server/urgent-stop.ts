import { ServerError } from '../../../postgres/port.ts';
import { bounded } from '../../../process/bounded.ts';

/**
 * An urgent stop can run at the same time as other work. A server that is just being started or promoted could escape
 * it. So `stopWith` aborts such work, and stops the server again when that work has ended. Work that is stuck on a hung
 * disk is abandoned: its caller gets an error, and the aborted signal keeps it from launching a server later.
 */
export interface UrgentStop {
  track<T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T>;
  stopWith(stop: () => Promise<void>): Promise<void>;
  /** Throws while abandoned work is pending, because it may still change files when the disk recovers. */
  expectNoneAbandoned(): void;
}

interface Guarded {
  readonly abort: AbortController;
  readonly over: Promise<unknown>;
  readonly reject: (error: Error) => void;
}

/** `patienceMs`: how long aborted work may take to end. */
export function createUrgentStop(patienceMs = 3_000): UrgentStop {
  const running = new Set<Guarded>();
  const abandoned = new Set<Guarded>();
  const stuck = (): Error =>
    new ServerError('an aborted operation on the data directory is still running', 'other', null);
  return {
    track: (signal, work) =>
      new Promise((resolve, reject) => {
        const abort = new AbortController();
        const result = work(AbortSignal.any([signal, abort.signal])).finally(() => {
          running.delete(entry);
          abandoned.delete(entry);
        });
        const entry: Guarded = { abort, over: result.then(resolve, reject), reject };
        running.add(entry);
      }),
    stopWith: async (stop) => {
      const given = [...running];
      for (const { abort } of given) abort.abort();
      // The first stop is for a server that already runs. The second is for one that came up before its work was aborted.
      await stop();
      await bounded(patienceMs, Promise.all(given.map(({ over }) => over)));
      await stop();
      for (const entry of given.filter((each) => running.has(each))) {
        running.delete(entry);
        abandoned.add(entry);
        entry.reject(stuck());
      }
    },
    expectNoneAbandoned: () => {
      if (abandoned.size > 0) throw stuck();
    },
  };
}
