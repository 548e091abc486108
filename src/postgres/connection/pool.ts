import { setMaxListeners } from 'node:events';
import type { Subscription } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import type { Connection } from './client.ts';
import type { Statement } from './statement.ts';
import { givenUp } from './trouble.ts';

export interface PoolOptions {
  readonly clock: Clock;
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
  /** How many connections may be open, over all databases. Idle ones count, unless `keepOpen` allows more. */
  readonly maxOpen: number;
  /** Kept open per database when nothing runs on them. */
  readonly maxIdle: number;
  /** An idle connection keeps others from dropping its database, so it does not stay for long. */
  readonly idleMs: number;
  /** False = a connection to that database is closed as soon as its work ends. */
  readonly mayIdle?: (database: string) => boolean;
}

/**
 * How long work may keep a connection. `short` is served first, and one connection is reserved for it. `decoding` reads WAL
 * until a timeout. `lasting` may take hours, and gets at most half of the connections.
 */
export type Duration = 'short' | 'decoding' | 'lasting';

/** Gives each piece of work a connection of its own. Work waits only when the limit for its duration is reached. */
export interface Pool {
  /** Runs a short statement. */
  run<Result>(database: string, statement: Statement<Result>, signal: AbortSignal): Promise<Result>;
  /** Lends a connection for work that decodes WAL. */
  decode<Result>(
    database: string,
    work: (connection: Connection) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result>;
  /** Calls `connect` when there is room. The connection counts until the caller closes it. */
  admit(duration: Duration, connect: () => Promise<Connection>, signal: AbortSignal): Promise<Connection>;
  /** Lets idle connections stay until this many are open, and closes those beyond. No more work runs at once for that. */
  keepOpen(most: number): void;
  /** Closes the connections that are idle now, except those to this database. */
  closeIdleOutside(database: string): void;
  close(): Promise<void>;
}

interface Idle {
  readonly database: string;
  readonly connection: Connection;
  readonly expiry: Subscription;
}

interface Waiter {
  /** Null = it cannot use an idle connection. */
  readonly database: string | null;
  readonly duration: Duration;
  /** Resolves to an idle connection, or to null when there is room for a new one. */
  readonly serve: (place: Promise<Connection | null>) => void;
}

const waitVerb = 'wait for a connection';

export function createPool(options: PoolOptions): Pool {
  const { clock, maxOpen, maxIdle, idleMs } = options;
  /** Oldest first. */
  const idle: Idle[] = [];
  const waiting = new Set<Waiter>();
  const busy: Record<Duration, number> = { short: 0, decoding: 0, lasting: 0 };
  const allBusy = (): number => busy.short + busy.decoding + busy.lasting;
  let maxKept = maxOpen;
  let closed = false;
  let isServingDue = false;

  const hasRoom = ({ duration }: Waiter): boolean => {
    if (duration === 'short') return true;
    return (
      busy.decoding + busy.lasting < maxOpen - 1 && (duration === 'decoding' || busy.lasting < Math.floor(maxOpen / 2))
    );
  };

  const take = (entry: Idle): Connection => {
    idle.splice(idle.indexOf(entry), 1);
    entry.expiry.unsubscribe();
    return entry.connection;
  };

  /** The newest one, so that the others expire. */
  const idleFor = ({ database }: Waiter): Idle | undefined =>
    idle.findLast((entry) => entry.database === database && entry.connection.isOpen());

  const placeFor = async (waiter: Waiter): Promise<Connection | null> => {
    const own = idleFor(waiter);
    if (own !== undefined) return take(own);
    const [oldest] = idle;
    if (oldest !== undefined && allBusy() + idle.length > maxKept) await take(oldest).close();
    return null;
  };

  const serve = (): void => {
    isServingDue = false;
    while (allBusy() < maxOpen) {
      const allowed = [...waiting].filter(hasRoom);
      // With more databases than connections, serving in order would close each connection just before it is needed.
      const next =
        allowed.find(({ duration }) => duration === 'short') ??
        allowed.find((waiter) => idleFor(waiter) !== undefined) ??
        allowed[0];
      if (next === undefined) return;
      waiting.delete(next);
      busy[next.duration] += 1;
      next.serve(placeFor(next));
    }
  };

  const acquire = (database: string | null, duration: Duration, signal: AbortSignal): Promise<Connection | null> =>
    new Promise((resolve, reject) => {
      if (closed || signal.aborted) throw givenUp(waitVerb);
      const onAbort = (): void => {
        waiting.delete(waiter);
        reject(givenUp(waitVerb));
      };
      const waiter: Waiter = {
        ...{ database, duration },
        serve: (place) => {
          signal.removeEventListener('abort', onAbort);
          resolve(place);
        },
      };
      // All actions share one signal, and Node.js warns about its eleventh listener.
      setMaxListeners(0, signal);
      signal.addEventListener('abort', onAbort, { once: true });
      waiting.add(waiter);
      if (!isServingDue) queueMicrotask(serve);
      isServingDue = true;
    });

  const release = (duration: Duration): void => {
    busy[duration] -= 1;
    serve();
  };

  const giveBack = (database: string, duration: Duration, connection: Connection): void => {
    const mostIdle = options.mayIdle?.(database) === false ? 0 : maxIdle;
    if (closed || !connection.isOpen() || idle.filter((entry) => entry.database === database).length >= mostIdle) {
      void connection.close().finally(() => release(duration));
      return;
    }
    const entry: Idle = {
      database,
      connection,
      expiry: clock.scheduler.schedule(() => void take(entry).close(), idleMs),
    };
    idle.push(entry);
    release(duration);
  };

  const opened = (duration: Duration, connecting: Promise<Connection>): Promise<Connection> =>
    connecting.catch((error: unknown) => {
      release(duration);
      throw error;
    });

  const lend = async <Result>(
    database: string,
    duration: Duration,
    work: (connection: Connection) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result> => {
    const connection =
      (await acquire(database, duration, signal)) ?? (await opened(duration, options.connect(database, signal)));
    try {
      return await work(connection);
    } finally {
      giveBack(database, duration, connection);
    }
  };

  return {
    run: (database, statement, signal) =>
      lend(database, 'short', (connection) => connection.run(statement, signal), signal),
    decode: (database, work, signal) => lend(database, 'decoding', work, signal),
    admit: async (duration, connect, signal) => {
      await acquire(null, duration, signal);
      const connection = await opened(duration, connect());
      let closing: Promise<void> | null = null;
      return { ...connection, close: () => (closing ??= connection.close().finally(() => release(duration))) };
    },
    keepOpen: (most) => {
      maxKept = Math.max(maxOpen, most);
      for (const entry of idle.slice(0, Math.max(0, allBusy() + idle.length - maxKept))) void take(entry).close();
    },
    closeIdleOutside: (database) => {
      for (const entry of idle.filter((each) => each.database !== database)) void take(entry).close();
    },
    close: async () => {
      closed = true;
      await Promise.all([...idle].map((entry) => take(entry).close()));
    },
  };
}
