import type { PromotionObstacle } from '../../domain/promotion-obstacle.ts';
import type { Connection } from '../connection/client.ts';
import type { Pool } from '../connection/pool.ts';
import { ServerError } from '../port.ts';
import { openCatalogs } from '../sql/open-catalogs.ts';

export interface CatalogAccess {
  readonly run: Pool['run'];
  /** A new session with the server's own defaults, which the caller closes. */
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
}

/** Returns a function that tells whether the server can use the catalogs of a database, also for a new session. */
export function watchCatalogs(
  { run, connect }: CatalogAccess,
  signal: AbortSignal,
): (database: string, configReadAt: number | undefined) => Promise<readonly PromotionObstacle[]> {
  const stamps = new Map<string, string>();
  return async (database, configReadAt) => {
    try {
      const stamp = `${configReadAt} ${await run(database, openCatalogs(), signal)}`;
      // A session reads some files and settings only when it begins, and the pool's may be old.
      if (stamps.get(database) !== stamp) await (await connect(database, signal)).close();
      stamps.set(database, stamp);
      return [];
    } catch (error) {
      return isAboutFiles(error) ? [{ kind: 'catalogs', database, message: error.message }] : [];
    }
  };
}

/** By its SQLSTATE: a system error, damaged data, a file's permissions or type, or an invalid database directory. */
function isAboutFiles(error: unknown): error is ServerError {
  return error instanceof ServerError && /^(58|XX|42501|42809|22023)/.test(error.sqlstate ?? '');
}
