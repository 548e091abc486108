import * as z from 'zod';
import { type Statement, oneRow } from './statement.ts';

/** libpq's test for `target_session_attrs=read-write`. It also works on a physical replication connection. */
export function isReadOnly(): Statement<boolean> {
  return {
    verb: 'check whether the server accepts writes',
    text: 'SHOW transaction_read_only',
    values: [],
    read: (rows) => oneRow(z.object({ transaction_read_only: z.string() }))(rows).transaction_read_only === 'on',
  };
}
