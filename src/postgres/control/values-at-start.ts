import type { Clock } from '../../base/clock.ts';
import { inEnglish, runProgram } from './program.ts';
import type { ServerProgram } from './server-program.ts';

/** Log messages are discarded, so that they cannot be taken for values. A failed call is repeated to show them. */
const printValues = `names=$1; shift
for name in $names; do
  value=$("$@" -C "$name" 2> /dev/null) || { "$@" -C "$name"; exit 1; }
  printf '%s=<%s>\\n' "$name" "$value"
done`;

/**
 * The values that these settings would have after the start of `server`, in base units. `postgres -C` reads the options and the files,
 * and starts nothing. Throws if they are invalid or a value is missing from the output.
 */
export async function valuesAtStart(
  server: Pick<ServerProgram, 'file' | 'args' | 'user' | 'like'>,
  names: readonly string[],
  clock: Clock,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const args = ['-c', printValues, 'sh', names.join(' '), server.file, ...server.args];
  const program = { file: '/bin/sh', args, user: server.user, like: server.like ?? null, environment: inEnglish };
  const output = await runProgram(program, clock, signal);
  const values = new Map(
    [...output.matchAll(/^([\w.]+)=<(.*?)>$/gms)].map(([, name = '', value = '']) => [name, value]),
  );
  const missing = names.find((name) => !values.has(name));
  if (missing !== undefined) throw new Error(`postgres -C printed no value for ${missing}`);
  return values;
}
