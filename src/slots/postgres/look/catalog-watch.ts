import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import type { PromotionObstacle } from '../../../domain/promotion-obstacle.ts';
import { isAboutFiles, isMissingRight } from '../../../domain/session-error.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { LoginError, ServerError } from '../../../postgres/port.ts';
import type { Ask } from '../actions/required-version.ts';
import { catalogFiles, hasOwnPreloads, openFiles } from '../sql/open-catalogs.ts';

export interface CatalogAccess {
  readonly ask: Ask;
  readonly run: Pool['run'];
  /**
   * A new session that loads the libraries that any client's would, which the caller closes. Its other defaults are overridden:
   * some, such as serializable transactions, fail only until the promotion.
   */
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
}

export interface Findings {
  readonly found: readonly PromotionObstacle[];
  /** Why there is no evidence either way. */
  readonly unchecked?: string;
  /** The cause is an error that has lasted, not a missing right. */
  readonly keepsFailing?: true;
  /** The check has run out of time, and continues with the next call. */
  readonly isPartial?: true;
}

/** A command waits only a few seconds for all checks. */
const longestCallMs = 2_000;
/** Longer than the usual pause between two checks. */
const lastingMs = 45_000;

/**
 * Besides errors about files: the server may not open one, the database's folder or version is wrong, the database admits nobody,
 * or the list of libraries is invalid. The agent is a superuser here, so any client would get these.
 */
const unusable = /^(42501|3D000|22023|55000|42602|42601)$/;

export function together(parts: readonly Findings[]): Findings {
  const failing = parts.find(({ keepsFailing }) => keepsFailing === true);
  const unchecked = (failing ?? parts.find((part) => part.unchecked !== undefined))?.unchecked;
  return {
    found: parts.flatMap(({ found }) => found),
    ...(unchecked === undefined ? {} : { unchecked }),
    ...(failing === undefined ? {} : { keepsFailing: true }),
    ...(parts.some(({ isPartial }) => isPartial === true) ? { isPartial: true } : {}),
  };
}

/**
 * Returns a function that tells whether the server can use the catalogs of these databases, also for a new session. A call
 * checks those that are new. Without any it checks the one that has failed, or else the next in turn, and those whose check could not be made. What was found in a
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
  const failsSinceMs = new Map<string, number>();
  let turn = 0;

  const findingsAfter = async (error: unknown, database: string, sinceMs: number): Promise<Findings> => {
    const state = error instanceof ServerError ? error.sqlstate : null;
    const unmade = {
      found: foundIn(database),
      unchecked: `the catalogs of database ${database}: ${describeError(error)}`,
    };
    if (isAboutFiles(state) || unusable.test(state ?? '')) {
      // A library that only the agent's role loads stops no consumer.
      const mayBeOwn = error instanceof LoginError && (await ask(hasOwnPreloads(database), signal).catch(() => false));
      return mayBeOwn ? unmade : { found: [{ kind: 'catalogs', database, message: describeError(error) }] };
    }
    if (isMissingRight(state)) return unmade;
    failsSinceMs.set(database, sinceMs);
    return clock.monotonicMs() - sinceMs < lastingMs ? unmade : { ...unmade, keepsFailing: true };
  };

  const check = async (database: string, configReadAt: number | undefined): Promise<Findings> => {
    const last = passed.get(database);
    const sinceMs = failsSinceMs.get(database);
    failsSinceMs.delete(database);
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
      return findingsAfter(error, database, sinceMs ?? clock.monotonicMs());
    }
  };

  return async (databases, configReadAt) => {
    for (const kept of [known, passed, failsSinceMs])
      for (const name of kept.keys()) if (!databases.includes(name)) kept.delete(name);
    const endMs = clock.monotonicMs() + longestCallMs;
    const added = databases.filter((name) => !known.has(name));
    const next = (): string | undefined =>
      databases.find((name) => foundIn(name).length > 0) ?? databases[turn++ % databases.length];
    for (const database of new Set(added.length > 0 ? added : [next(), ...failsSinceMs.keys()]))
      if (database !== undefined && clock.monotonicMs() < endMs)
        known.set(database, await check(database, configReadAt));
    const left = databases.length - known.size;
    const rest = { found: [], unchecked: `the catalogs of ${left} databases, so far`, isPartial: true } as const;
    return together([...known.values(), ...(left === 0 ? [] : [rest])]);
  };
}
