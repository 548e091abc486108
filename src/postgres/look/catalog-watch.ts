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

/** Returns a function that tells whether the server can use the catalogs of a database, also for a new session. */
export function watchCatalogs(
  { run, connect }: CatalogAccess,
  signal: AbortSignal,
): (database: string, configReadAt: number | undefined) => Promise<Findings> {
  const stamps = new Map<string, string>();
  return async (database, configReadAt) => {
    try {
      const stamp = `${configReadAt} ${await run(database, openCatalogs(), signal)}`;
      // A session reads some files and settings only when it begins, and the pool's may be old.
      if (stamps.get(database) !== stamp) await (await connect(database, signal)).close();
      stamps.set(database, stamp);
      return { found: [] };
    } catch (error) {
      return error instanceof ServerError && error.sqlstate !== null && !isAboutSession(error.sqlstate)
        ? { found: [{ kind: 'catalogs', database, message: error.message }] }
        : { found: [], unchecked: `the catalogs of database ${database}: ${describeError(error)}` };
    }
  };
}
