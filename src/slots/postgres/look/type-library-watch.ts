// An advance prints no row, so a copy can look perfect on a standby that lacks an extension's package, such as PostGIS. Its consumer
// would fail at the first value of that type. So the agent has the standby look up each such type's functions in a session of its own.

import { describeError } from '../../../base/errors.ts';
import type { ServerLook, UnloadableType } from '../../../domain/server.ts';
import { isTemplateName } from '../../../domain/template.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { hasState, unless } from '../../../postgres/connection/expected-error.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { ServerError } from '../../../postgres/port.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import { pluginLibraries } from '../sql/plugins.ts';
import { isTypePublished, type LibraryType, libraryTypes, printNull } from '../sql/type-libraries.ts';
import { isTruncated } from './library-file.ts';
import { type Latest, NotPossible, occasionally, type Pace } from './occasional.ts';

export interface TypeAccess {
  readonly run: Pool['run'];
  /** A new session, which the caller closes. */
  readonly connect: (database: string, signal: AbortSignal) => Promise<Connection>;
}

type TypeFacts = Pick<ServerLook, 'unloadableTypes'>;

const everyMs = 15_000;
/** Without the first result, an agent that has just started would call a copy ready that is not. */
const firstAwaitedMs = 1_000;

/** The functions of PostgreSQL that fail for a library that is missing, unreadable, incomplete or of another version. */
const ofLoader = /^(internal_load_library|load_external_function|incompatible_module_error)$/;

/**
 * Returns a function that tells which types a standby cannot print. A round checks the databases that are new or have not passed,
 * and one more in turn. What was found in a database stays until it passes.
 */
export function watchTypeLibraries(
  { run, connect }: TypeAccess,
  pace: Pace,
  signal: AbortSignal,
): (look: Pick<ServerLook, 'slots'>) => Promise<Latest<TypeFacts>> {
  const latest = occasionally<null>('type libraries', pace, everyMs, firstAwaitedMs);
  const found = new Map<string, readonly UnloadableType[]>();
  const passed = new Set<string>();
  /** Versions of library files: those that were read to their end, and those during whose loading a session died. */
  const whole = new Set<string>();
  const suspect = new Set<string>();
  let turn = 0;

  /** The error that a consumer would get; null = none. Throws if the attempt proves nothing. */
  const loadError = async (connection: Connection, type: LibraryType): Promise<string | null> => {
    const [file] = await connection
      .run(pluginLibraries([type.library]), signal)
      .catch(unless(sqlstate.insufficientPrivilege, []));
    const version = file === undefined ? type.library : `${file.path} ${file.changed}`;
    if (suspect.has(version))
      throw new Error(`a session ended while it loaded ${type.library}, so that is not repeated`);
    if (file !== undefined && !whole.has(version)) {
      const contents = await connection
        .run(readBinaryFile(file.path), signal)
        .catch(unless(sqlstate.insufficientPrivilege, null));
      if (contents !== null && isTruncated(contents)) return `${file.path} is truncated`;
      whole.add(version);
    }
    try {
      await connection.run(printNull(type), signal);
      return null;
    } catch (error) {
      if (!(error instanceof ServerError)) throw error;
      if (isOfLoader(error)) return describeError(error.cause);
      if (error.sqlstate === null && error.trouble === 'other') suspect.add(version);
      throw error;
    }
  };

  const unloadableIn = async (database: string): Promise<readonly UnloadableType[]> => {
    const types = await run(database, libraryTypes(), signal);
    if (types.length === 0) return [];
    const unloadable: UnloadableType[] = [];
    const connection = await connect(database, signal);
    try {
      for (const type of types) {
        const message = await loadError(connection, type);
        if (message === null) continue;
        const isPublished = await connection.run(isTypePublished(type), signal);
        unloadable.push({ database, type: type.name, isPublished, message });
      }
    } finally {
      await connection.close();
    }
    return unloadable;
  };

  const round = async (databases: readonly string[]): Promise<null> => {
    const inTurn = databases[turn++ % databases.length];
    const errors: unknown[] = [];
    for (const database of databases.filter((name) => !passed.has(name) || name === inTurn)) {
      passed.delete(database);
      try {
        const unloadable = await unloadableIn(database);
        found.set(database, unloadable);
        if (unloadable.length === 0) passed.add(database);
      } catch (error) {
        errors.push(error);
      }
    }
    const failure = errors.find((error) => !hasState(error, sqlstate.insufficientPrivilege));
    if (failure instanceof Error) throw failure;
    if (errors.length > 0) throw new NotPossible(describeError(errors[0]));
    return null;
  };

  return async ({ slots }) => {
    const databases = databasesOf(slots);
    for (const name of found.keys()) if (!databases.includes(name)) found.delete(name);
    for (const name of passed) if (!databases.includes(name)) passed.delete(name);
    if (databases.length === 0) return { result: null, unmade: [] };
    const { unmade } = await latest(databases.join('\0'), () => round(databases));
    const unloadableTypes = [...found.values()].flat();
    return { result: unloadableTypes.length === 0 ? null : { unloadableTypes }, unmade };
  };
}

/** The message may be translated, and a missing right of the agent has the SQLSTATE of an unreadable file. */
function isOfLoader({ cause }: ServerError): boolean {
  return cause instanceof Error && 'routine' in cause && ofLoader.test(String(cause.routine));
}

function databasesOf(slots: ServerLook['slots']): readonly string[] {
  const used = slots.flatMap((slot) =>
    slot.type === 'logical' && !slot.temporary && !isTemplateName(slot.name) ? slot.database : [],
  );
  return [...new Set(used)].sort();
}
