import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { inEnglish, programFile, runProgram } from '../../../postgres/control/program.ts';

/** Log messages are discarded, so that they cannot be taken for values. A failed call is repeated to show them. */
const printValues = `names=$1; shift
for name in $names; do
  value=$("$@" -C "$name" 2> /dev/null) || { "$@" -C "$name"; exit 1; }
  printf '%s=<%s>\\n' "$name" "$value"
done`;

/**
 * The values that the configuration files give these settings, in base units. `postgres -C` reads the files and starts
 * nothing. `options`: those of the start. Throws if the files are invalid or a value is missing from the output.
 */
export async function configuredValues(
  { settings, place, user }: ManagedContext,
  options: readonly string[],
  names: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const server = [programFile(settings, 'postgres'), '-D', place.directory.root, ...options];
  const args = ['-c', printValues, 'sh', names.join(' '), ...server];
  const output = await runProgram({ file: '/bin/sh', args, user, environment: inEnglish }, settings.clock, signal);
  const values = new Map(
    [...output.matchAll(/^([\w.]+)=<(.*?)>$/gms)].map(([, name = '', value = '']) => [name, value]),
  );
  const missing = names.find((name) => !values.has(name));
  if (missing !== undefined) throw new Error(`postgres -C printed no value for ${missing}`);
  return values;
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
