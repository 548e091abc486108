import { describeError } from '../../base/errors.ts';
import type { PromotionObstacle } from '../../domain/promotion-obstacle.ts';
import { isAboutSession } from '../../domain/session-error.ts';
import type { Connection } from '../connection/client.ts';
import type { Pool } from '../connection/pool.ts';
import { ServerError } from '../port.ts';
import { openCatalogs } from '../sql/open-catalogs.ts';

export interface CatalogAccess {
  readonly run: Pool['run'];
  /** A new session with the server's own defaults, which the caller closes. */
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
}

export interface Findings {
  readonly found: readonly PromotionObstacle[];
  /** Why there is no evidence either way. */
  readonly unchecked?: string;
}

/**
 * Returns a function that tells whether the server can use the catalogs of these databases, also for a new session. Each call
 * checks one of them: the one that has failed, or else the next in turn. What was found in a database stays until it passes.
 */
export function watchCatalogs(
  { run, connect }: CatalogAccess,
  signal: AbortSignal,
): (databases: readonly string[], configReadAt: number | undefined) => Promise<Findings> {
  const stamps = new Map<string, string>();
  const known = new Map<string, Findings>();
  const foundIn = (database: string): Findings['found'] => known.get(database)?.found ?? [];
  let turn = 0;

  const check = async (database: string, configReadAt: number | undefined): Promise<Findings> => {
    try {
      const stamp = `${configReadAt} ${await run(database, openCatalogs(), signal)}`;
      // A session reads some files and settings only when it begins, and the pool's may be old.
      if (stamps.get(database) !== stamp) await (await connect(database, signal)).close();
      stamps.set(database, stamp);
      return { found: [] };
    } catch (error) {
      stamps.delete(database);
      return error instanceof ServerError && error.sqlstate !== null && !isAboutSession(error.sqlstate)
        ? { found: [{ kind: 'catalogs', database, message: error.message }] }
        : { found: foundIn(database), unchecked: `the catalogs of database ${database}: ${describeError(error)}` };
    }
  };

  return async (databases, configReadAt) => {
    for (const name of known.keys()) if (!databases.includes(name)) known.delete(name);
    const database = databases.find((name) => foundIn(name).length > 0) ?? databases[turn++ % databases.length];
    if (database !== undefined) known.set(database, await check(database, configReadAt));
    const unchecked = [...known.values()].find((each) => each.unchecked !== undefined)?.unchecked;
    return { found: databases.flatMap(foundIn), ...(unchecked === undefined ? {} : { unchecked }) };
  };
}
