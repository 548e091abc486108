import * as z from 'zod';
import { type Statement, oneRow } from '../connection/statement.ts';

/** `server_version_num`, e.g. 150018. */
export function serverVersion(): Statement<number> {
  return {
    verb: 'read the server version',
    text: `SELECT pg_catalog.current_setting('server_version_num')::int AS version`,
    values: [],
    read: (rows) => oneRow(z.object({ version: z.number() }))(rows).version,
  };
}
