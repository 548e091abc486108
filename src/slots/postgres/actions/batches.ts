import type { Connection } from '../../../postgres/connection/client.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { ServerError } from '../../../postgres/port.ts';
import { serverVersion } from '../../../postgres/sql/server-version.ts';

interface OfSlot {
  readonly name: string;
  readonly database: string;
}

export interface Batching<Wish extends OfSlot, Result> {
  readonly pool: Pool;
  /** Wishes for one database share a statement if this is equal too. */
  readonly groupOf: (wish: Wish) => string;
  /** Gives the results by slot name. `postponed` = the slots before it used up the statement's time. */
  readonly statement: (first: Wish, all: readonly Wish[]) => Statement<ReadonlyMap<string, Result | 'postponed'>>;
}

/** Resolves to the slot's result; undefined = the statement gave none. */
export type Batched<Wish, Result> = (wish: Wish, signal: AbortSignal) => Promise<Result | undefined>;

interface Request<Wish, Result> {
  readonly wish: Wish;
  readonly signal: AbortSignal;
  readonly resolve: (result: Result | undefined) => void;
  readonly reject: (error: unknown) => void;
}

const mostInStatement = 100;

/** Runs work on slots that is requested together in one statement per database. An error for one slot fails no other (S5). */
export function inBatches<Wish extends OfSlot, Result>({
  pool,
  groupOf,
  statement,
}: Batching<Wish, Result>): Batched<Wish, Result> {
  let queued: Request<Wish, Result>[] = [];

  const send = async (requests: readonly Request<Wish, Result>[]): Promise<void> => {
    const [first] = requests;
    if (first === undefined) return;
    const { wish, signal } = first;
    const wishes = requests.map((request) => request.wish);
    const runOn = (connection: Connection): Promise<ReadonlyMap<string, Result | 'postponed'> | null> =>
      connection.run(statement(wish, wishes), signal).catch(async (error: unknown) => {
        if (requests.length === 1 || !(error instanceof ServerError) || error.sqlstate === null) throw error;
        // The server reports an error before it releases the slot. Its next answer comes after that.
        await connection.run(serverVersion(), signal).catch(() => null);
        return null;
      });
    try {
      const results = await pool.decode(wish.database, runOn, signal);
      // Only separate statements show which slot has failed.
      if (results === null) {
        sendInParts(requests, 1);
        return;
      }
      const postponed: Request<Wish, Result>[] = [];
      for (const request of requests) {
        const result = results.get(request.wish.name);
        if (result === 'postponed') postponed.push(request);
        else request.resolve(result);
      }
      sendInParts(postponed, Math.ceil(postponed.length / 2));
    } catch (error) {
      for (const { reject } of requests) reject(error);
    }
  };

  const sendInParts = (requests: readonly Request<Wish, Result>[], size: number): void => {
    for (let from = 0; from < requests.length; from += size) void send(requests.slice(from, from + size));
  };

  const sendQueued = (): void => {
    for (const requests of Map.groupBy(queued, ({ signal }) => signal).values())
      for (const group of Map.groupBy(requests, ({ wish }) => `${groupOf(wish)}\0${wish.database}`).values())
        sendInParts(group, mostInStatement);
    queued = [];
  };

  return (wish, signal) =>
    new Promise((resolve, reject) => {
      if (queued.push({ wish, signal, resolve, reject }) === 1) setImmediate(sendQueued);
    });
}
