import { resolve } from 'node:path';
import { describeError } from '../../../base/errors.ts';
import { librariesIn, missingLibraries } from '../../../postgres/conf/libraries.ts';
import { isTlsOn, tlsFiles, tlsObstacle, tlsSettings } from '../../../postgres/conf/tls-check.ts';
import { folderObstacle, folderSettings } from '../../../postgres/control/folder-obstacle.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { programFile, runProgram } from '../../../postgres/control/program.ts';
import { configuredValues } from './configured-values.ts';

/**
 * Why the server would not start with its configuration as it is on disk; null = no obstacle was found. Checked while
 * the server runs, so that a working server is not stopped in vain. `options`: those of the start.
 */
export async function startObstacle(
  work: ManagedContext,
  options: readonly string[],
  signal: AbortSignal,
): Promise<string | null> {
  const { root } = work.place.directory;
  try {
    const read = (names: readonly string[]): Promise<ReadonlyMap<string, string>> =>
      configuredValues(work, options, names, signal);
    const values = await read(['ssl', 'hba_file', 'shared_preload_libraries', 'dynamic_library_path']);
    if (!['on', 'off'].includes(values.get('ssl') ?? '')) return 'could not parse the output of postgres -C';
    const tls = isTlsOn(values) ? await read(tlsSettings) : new Map<string, string>();
    for (const name of ['hba_file', ...tlsFiles]) {
      const path = values.get(name) ?? tls.get(name) ?? '';
      if (path !== '' && !(await isReadable(work, resolve(root, path), signal)))
        return `${name} is ${path}, which ${work.user?.name ?? 'the user of this agent'} cannot read`;
    }
    const inFolders = await folderObstacle(root, work.user, await read(folderSettings), work.settings.clock, signal);
    if (inFolders !== null) return inFolders;
    const [missing] = await missingLibraries(postgresOf(work), values);
    return missing === undefined
      ? await tlsObstacle(root, tls)
      : `shared_preload_libraries names ${missing}, which is not installed`;
  } catch (error) {
    signal.throwIfAborted();
    return describeError(error);
  }
}

/** `parameters`: the settings without what is missing on this machine. `refused`: what was left out, with the reason. */
export interface Usable {
  readonly parameters: Readonly<Record<string, string>>;
  readonly refused: readonly string[];
}

/** PostgreSQL accepts such values without checking them, and then does not start. They keep their `former` values. */
export async function usableParameters(
  work: ManagedContext,
  parameters: Readonly<Record<string, string>>,
  former: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<Usable> {
  const usable = new Map(Object.entries(parameters));
  const refused: string[] = [];
  const replace = (name: string, value: string): void => {
    if (value === '') usable.delete(name);
    else usable.set(name, value);
  };
  for (const name of ['hba_file', 'ident_file', ...tlsFiles]) {
    const path = parameters[name];
    if (path === undefined || path === '') continue;
    if (await isReadable(work, resolve(work.place.directory.root, path), signal)) continue;
    replace(name, former.get(name) ?? '');
    refused.push(`${name} (the server cannot read ${path})`);
  }
  const preload = 'shared_preload_libraries';
  const missing = await missingLibraries(postgresOf(work), usable);
  if (missing.length > 0) {
    const libraries = librariesIn(former.get(preload) ?? usable.get(preload) ?? '');
    replace(preload, libraries.filter((name) => !missing.includes(name)).join(', '));
    refused.push(`shared_preload_libraries (${missing.join(', ')} is not installed)`);
  }
  return { parameters: Object.fromEntries(usable), refused };
}

/** Tested as the server's user, with all groups of that account. */
async function isReadable({ settings, user }: ManagedContext, path: string, signal: AbortSignal): Promise<boolean> {
  const program = { file: '/bin/sh', args: ['-c', 'test -f "$1" && test -r "$1"', 'sh', path], user };
  return runProgram(program, settings.clock, signal).then(
    () => true,
    () => {
      signal.throwIfAborted();
      return false;
    },
  );
}

function postgresOf({ settings }: ManagedContext): string | null {
  return settings.binDir === null ? null : programFile(settings, 'postgres');
}
