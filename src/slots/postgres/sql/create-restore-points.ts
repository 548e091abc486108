import * as z from 'zod';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';

const row = z.object({ lsn: z.string().transform((text) => parseLsn(text) ?? 0n) });

/**
 * On a primary; resolves to where the last restore point ends. Needs a superuser, who can keep them out of the server's
 * log: there would be several lines every few seconds.
 */
export function createRestorePoints(names: readonly string[]): Statement<Lsn> {
  return {
    verb: 'write the positions of slots into the WAL',
    text: `
WITH quiet AS MATERIALIZED (SELECT pg_catalog.set_config('log_min_messages', 'fatal', true))
SELECT max(pg_catalog.pg_create_restore_point(p.name))::text AS lsn
FROM quiet, ROWS FROM (pg_catalog.json_array_elements_text($1::json)) WITH ORDINALITY AS p (name, number)`,
    values: [JSON.stringify(names)],
    read: (rows) => oneRow(row)(rows).lsn,
  };
}
