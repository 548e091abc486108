import { type Statement, nothing } from '../connection/statement.ts';

const peekKilobytes = 16 * 1_024;

/**
 * Lowers the session's `temp_file_limit` before a peek at a slot. PostgreSQL stores the output of a whole transaction, with values
 * uncompressed, however few changes were asked for. Throws 42501 if the role may not set the limit.
 */
export function limitPeeks(): Statement<null> {
  return {
    verb: 'limit temporary files',
    text: `
SELECT pg_catalog.set_config(name, least(nullif(setting::bigint, -1), $1::bigint)::text, false)
FROM pg_catalog.pg_settings WHERE name = 'temp_file_limit'`,
    values: [String(peekKilobytes)],
    read: nothing,
  };
}
