import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { configuredValues } from './configured-values.ts';
import { configOptions } from './server-conf.ts';

/** A configuration outside the data directory may belong to another server, and name that server's data. */
function dataOf({ place }: ManagedContext): readonly string[] {
  return ['-c', `data_directory=${place.directory.root}`];
}

/** The value that a setting of the server will have after its start. */
export async function settingOf(work: ManagedContext, name: string, signal: AbortSignal): Promise<string> {
  const values = await configuredValues(work, [...configOptions(work), ...dataOf(work)], [name], signal);
  return values.get(name) ?? '';
}
