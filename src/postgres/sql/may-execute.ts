import * as z from 'zod';
import { type Statement, oneRow } from '../connection/statement.ts';

/** Whether this role may call a function of `pg_catalog`, such as `pg_read_binary_file(text)`. The function must exist. */
export function mayExecute(signature: string): Statement<boolean> {
  return {
    verb: 'check a privilege',
    text: `SELECT pg_catalog.has_function_privilege($1::text, 'EXECUTE') AS allowed`,
    values: [`pg_catalog.${signature}`],
    read: (rows) => oneRow(z.object({ allowed: z.boolean() }))(rows).allowed,
  };
}
