import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import type { PromotionObstacle } from '../../../domain/promotion-obstacle.ts';
import { isAboutSession } from '../../../domain/session-error.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Ask } from '../actions/required-version.ts';
import { catalogFiles, openFiles } from '../sql/open-catalogs.ts';

export interface CatalogAccess {
  readonly ask: Ask;
  readonly run: Pool['run'];
  /** A new session with the server's own defaults, which the caller closes. */
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
}

export interface Findings {
  readonly found: readonly PromotionObstacle[];
  /** Why there is no evidence either way. */
  readonly unchecked?: string;
  /** The check has run out of time, and continues with the next call. */
  readonly isPartial?: true;
}

/** A command waits only a few seconds for all checks. */
const longestCallMs = 2_000;

export function together(parts: readonly Findings[]): Findings {
  const unchecked = parts.find((part) => part.unchecked !== undefined)?.unchecked;
  return {
    found: parts.flatMap(({ found }) => found),
    ...(unchecked === undefined ? {} : { unchecked }),
    ...(parts.some(({ isPartial }) => isPartial === true) ? { isPartial: true } : {}),
  };
}

/**
 * Returns a function that tells whether the server can use the catalogs of these databases, also for a new session. A call
 * checks those that are new. Without any it checks the one that has failed, or else the next in turn. What was found in a
 * database stays until it passes.
 */
export function watchCatalogs(
  { ask, run, connect }: CatalogAccess,
  clock: Clock,
  signal: AbortSignal,
): (databases: readonly string[], configReadAt: number | undefined) => Promise<Findings> {
  const passed = new Map<string, { readonly files: readonly string[]; readonly stamp: string }>();
  const known = new Map<string, Findings>();
  const foundIn = (database: string): Findings['found'] => known.get(database)?.found ?? [];
  let turn = 0;

  const check = async (database: string, configReadAt: number | undefined): Promise<Findings> => {
    const last = passed.get(database);
    // A login costs more than all other checks together, so it is repeated only after a change.
    if (last !== undefined) {
      const opened = await ask(openFiles(database, last.files), signal).catch(() => null);
      if (opened?.missing.length === 0 && last.stamp === `${configReadAt} ${opened.stamp}`) return { found: [] };
    }
    passed.delete(database);
    try {
      const files = await run(database, catalogFiles(), signal);
      const { stamp, missing } = await run(database, openFiles(database, files), signal);
      // Replay deletes the file of a catalog that has been rewritten since it was listed.
      const listed = missing.length === 0 ? [] : await run(database, catalogFiles(), signal);
      const lost = missing.find((path) => listed.includes(path));
      if (lost !== undefined)
        return { found: [{ kind: 'catalogs', database, message: `the file ${lost} is missing` }] };
      // A session reads some files and settings only when it begins, and the pool's may be old.
      await (await connect(database, signal)).close();
      passed.set(database, { files, stamp: `${configReadAt} ${stamp}` });
      return { found: [] };
    } catch (error) {
      return error instanceof ServerError && error.sqlstate !== null && !isAboutSession(error.sqlstate)
        ? { found: [{ kind: 'catalogs', database, message: error.message }] }
        : { found: foundIn(database), unchecked: `the catalogs of database ${database}: ${describeError(error)}` };
    }
  };

  return async (databases, configReadAt) => {
    for (const kept of [known, passed])
      for (const name of kept.keys()) if (!databases.includes(name)) kept.delete(name);
    const endMs = clock.monotonicMs() + longestCallMs;
    const added = databases.filter((name) => !known.has(name));
    const next = (): string | undefined =>
      databases.find((name) => foundIn(name).length > 0) ?? databases[turn++ % databases.length];
    for (const database of added.length > 0 ? added : [next()])
      if (database !== undefined && clock.monotonicMs() < endMs)
        known.set(database, await check(database, configReadAt));
    const left = databases.length - known.size;
    const rest = { found: [], unchecked: `the catalogs of ${left} databases, so far`, isPartial: true } as const;
    return together([...known.values(), ...(left === 0 ? [] : [rest])]);
  };
}
