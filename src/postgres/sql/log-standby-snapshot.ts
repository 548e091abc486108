import { type Statement, nothing } from '../connection/statement.ts';

/** PostgreSQL 16+, on a primary: writes the list of running transactions into the WAL. 55000 on a standby. */
export function logStandbySnapshot(): Statement<null> {
  return {
    verb: 'log the running transactions',
    text: 'SELECT pg_catalog.pg_log_standby_snapshot()',
    values: [],
    read: nothing,
  };
}
