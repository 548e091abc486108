import * as z from 'zod';
import { type Statement, oneRow } from '../connection/statement.ts';

/** For a connection on which `IDENTIFY_SYSTEM` is not available. */
export function systemIdentifier(): Statement<string> {
  return {
    verb: 'read the system identifier',
    text: 'SELECT system_identifier::pg_catalog.text AS identifier FROM pg_catalog.pg_control_system()',
    values: [],
    read: (rows) => oneRow(z.object({ identifier: z.string() }))(rows).identifier,
  };
}
