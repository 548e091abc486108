import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { programFile } from '../../../postgres/control/program.ts';
import { valuesAtStart } from '../../../postgres/control/values-at-start.ts';

/** The values that the configuration files give these settings: see `valuesAtStart`. `options`: those of the start. */
export async function configuredValues(
  { settings, place, user }: ManagedContext,
  options: readonly string[],
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const server = { file: programFile(settings, 'postgres'), args: ['-D', place.directory.root, ...options], user };
  return valuesAtStart(server, names, settings.clock, signal);
}

/** Whether PostgreSQL accepts a configuration file. A check that cannot be run, or prints nonsense, has not passed. */
export async function acceptsFile(work: ManagedContext, file: string, signal: AbortSignal): Promise<boolean> {
  try {
    const values = await configuredValues(work, ['-c', `config_file=${file}`], ['port'], signal);
    return /^\d+$/.test(values.get('port') ?? '');
  } catch {
    signal.throwIfAborted();
    return false;
  }
}
