import * as z from 'zod';
import { type Statement, nothing, oneRow } from '../connection/statement.ts';

/** The whole `primary_conninfo`, with its password. Throws 42501 if the role may not see it. */
export function upstreamConninfo(): Statement<string> {
  return {
    verb: 'read primary_conninfo',
    text: `SELECT pg_catalog.current_setting('primary_conninfo') AS conninfo`,
    values: [],
    read: (rows) => oneRow(z.object({ conninfo: z.string() }))(rows).conninfo,
  };
}

/**
 * Keeps the statements of this connection out of the server's log, of the list of running statements, and of the
 * statistics. ALTER SYSTEM takes no parameters, so its text contains the password. Throws 42501 if the role may not do
 * this. The server itself logs the new value of every setting that a reload changes, which cannot be prevented here.
 * Only a `passfile` keeps a password out of that log.
 */
export function keepStatementsSecret(): Statement<null> {
  const settings = {
    log_statement: 'none',
    log_min_duration_statement: '-1',
    log_min_duration_sample: '-1',
    log_transaction_sample_rate: '0',
    log_min_error_statement: 'panic',
    track_activities: 'off',
    'pg_stat_statements.track': 'none',
  };
  const calls = Object.entries(settings).map(([name, value]) => `pg_catalog.set_config('${name}', '${value}', false)`);
  return {
    verb: 'disable statement logging',
    text: `SELECT ${calls.join(', ')}`,
    values: [],
    read: nothing,
  };
}
