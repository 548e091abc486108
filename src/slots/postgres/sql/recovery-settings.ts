import * as z from 'zod';
import { standbyMinimumLabels } from '../../../domain/standby-minimums.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** The end of recovery runs these, and is fatal if the shell cannot. */
export const recoveryCommands: readonly string[] = ['restore_command', 'recovery_end_command'];

export const recoveryTargets: readonly string[] = ['', '_lsn', '_name', '_time', '_xid'].map(
  (kind) => `recovery_target${kind}`,
);

/** The settings that decide how a promotion ends, if they are set. Commands may contain secrets. */
export function recoverySettings(): Statement<ReadonlyMap<string, string>> {
  const read = rowsOf(z.object({ name: z.string(), value: z.string() }));
  return {
    verb: 'read the settings of recovery',
    text: `
SELECT name, value FROM unnest(string_to_array($1, ',')) name, current_setting(name, true) value WHERE value <> ''`,
    values: [[...recoveryCommands, ...recoveryTargets, ...Object.keys(standbyMinimumLabels)].join()],
    read: (rows) => new Map(read(rows).map(({ name, value }) => [name, value])),
  };
}
