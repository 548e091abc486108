import type { ServerLook } from '../../../domain/server.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { hasState } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { LookRow } from '../../../postgres/sql/look.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import type { Ask } from '../actions/required-version.ts';
import { loadLibrary, pluginLibraries, type PluginLibrary } from '../sql/plugins.ts';
import { isElf, isTruncated } from './library-file.ts';
import { type Latest, NotPossible, occasionally, type Pace } from './occasional.ts';

export type PluginFacts = Pick<ServerLook, 'missingPlugins' | 'brokenPlugins'>;

/** How soon the agent notices that a plugin's package was installed or removed. */
const lookAgainMs = 15_000;

/** A library can raise any error when it is loaded, but these concern the session: a conflict with recovery, a limit, a lock, its end. */
const ofSession = /^(08|25|40|53|55P03|57)/;

/** The last attempt to load a library. `error` null = it was loaded. */
interface Load {
  readonly file: string;
  readonly error: string | null;
  /** The server has not refused it but stopped answering, so the library may have crashed it. It is not loaded again. */
  readonly isFinal: boolean;
}

/**
 * Tells which plugins of the slots have no library on the server, and which libraries a standby cannot load. Asks the server again
 * after a while, or when a plugin is new. A library that has loaded is loaded again only when its file has changed.
 */
export function watchPlugins(
  ask: Ask,
  connect: (signal: AbortSignal) => Promise<Connection>,
  pace: Pace,
  signal: AbortSignal,
): (row: Pick<LookRow, 'slots' | 'inRecovery' | 'privileges'>) => Promise<Latest<PluginFacts>> {
  const latest = occasionally<PluginFacts>('output plugins', pace, lookAgainMs);
  const loads = new Map<string, Load>();

  const load = async ({ plugin, path, changed }: PluginLibrary): Promise<void> => {
    const [file, last] = [`${path} ${changed}`, loads.get(plugin)];
    if (last?.file === file && (last.error === null || last.isFinal)) return;
    const connection = await connect(signal);
    let isLoading = false;
    try {
      const flaw = flawOf(await connection.run(readBinaryFile(path), signal));
      isLoading = true;
      if (flaw === null) await connection.run(loadLibrary(plugin), signal);
      loads.set(plugin, { file, error: flaw === null ? null : `${path} ${flaw}`, isFinal: false });
    } catch (error) {
      if (!(error instanceof ServerError) || error.trouble === 'timeout' || ofSession.test(error.sqlstate ?? ''))
        throw error;
      // Only the library can have crashed the session.
      if (error.sqlstate === null && !isLoading) throw error;
      loads.set(plugin, { file, error: error.message, isFinal: error.sqlstate === null });
    } finally {
      await connection.close();
    }
  };

  return async ({ slots, inRecovery, privileges: { superuser } }) => {
    const wanted = [...new Set(slots.map(({ plugin }) => plugin))].filter((plugin) => plugin !== null).sort();
    if (wanted.length === 0) return { result: null, unmade: [] };
    return latest(wanted.join(' '), async () => {
      const libraries = await ask(pluginLibraries(wanted), signal).catch((error: unknown) => {
        // A superuser gets this error if the server itself may not read the folder.
        const lacksRight = !superuser && hasState(error, sqlstate.insufficientPrivilege);
        throw lacksRight ? new NotPossible("the agent's role may not examine the server's libraries") : error;
      });
      const broken = new Map<string, string>();
      for (const library of inRecovery && superuser ? libraries : []) {
        await load(library);
        const error = loads.get(library.plugin)?.error ?? null;
        if (error !== null) broken.set(library.plugin, error);
      }
      const missingPlugins = wanted.filter((name) => !libraries.some(({ plugin }) => plugin === name));
      return { missingPlugins, ...(broken.size === 0 ? {} : { brokenPlugins: broken }) };
    });
  };
}

/** What `LOAD` does not show, or not safely. */
function flawOf(file: Buffer): string | null {
  if (!isElf(file)) return null;
  if (isTruncated(file)) return 'is truncated';
  return file.includes('_PG_output_plugin_init') ? null : 'is not an output plugin';
}
