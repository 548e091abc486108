import { sslVariables } from '../postgres/connection/ssl-options.ts';
import { isAbsent, isMap, valueAt } from './field.ts';

/** Patroni writes libpq's defaults for these into `primary_conninfo`, so their variables do not affect replication. */
const fixedForReplication: ReadonlySet<string> = new Set([
  'sslmode',
  'channel_binding',
  'gssencmode',
  'sslnegotiation',
]);

/** The settings that libpq's variables give to the roles of `file` that do not have them: variable, path and value. */
export function libpqSettings(
  file: unknown,
  env: Readonly<Record<string, string | undefined>>,
): readonly (readonly [string, readonly string[], string])[] {
  return ['superuser', 'replication', 'rewind'].flatMap((role) => {
    const section = ['postgresql', 'authentication', role];
    if (!isMap(valueAt(file, role === 'superuser' ? ['postgresql'] : section))) return [];
    return Object.entries(sslVariables).flatMap(([option, variable]) => {
      const [path, value] = [[...section, option], env[variable] ?? ''];
      const isFixed = role === 'replication' && fixedForReplication.has(option);
      return value === '' || isFixed || !isAbsent(valueAt(file, path)) ? [] : [[variable, path, value] as const];
    });
  });
}
