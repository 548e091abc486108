import * as z from 'zod';
import { type Statement, oneRow, rowsOf } from '../connection/statement.ts';

const setting = z.object({
  name: z.string(),
  value: z.string(),
  needsRestart: z.boolean(),
  isPending: z.boolean(),
  isFromFile: z.boolean(),
  isDefault: z.boolean(),
});
export type RunningSetting = z.infer<typeof setting>;

/**
 * The settings that decide whether a server starts, with values that reproduce the running server. A value that
 * PostgreSQL has computed, such as `wal_buffers`, is returned as the default that requests the computation.
 */
export function runningSettings(): Statement<readonly RunningSetting[]> {
  return {
    verb: 'read the settings in effect',
    text: `
SELECT name, context = 'postmaster' AS "needsRestart", pending_restart AS "isPending",
  source = 'configuration file' AS "isFromFile", reset_val IS NOT DISTINCT FROM boot_val AS "isDefault",
  coalesce(CASE WHEN source IN ('default', 'override') AND vartype = 'integer' THEN boot_val ELSE reset_val END, '') AS value
FROM pg_catalog.pg_settings
WHERE context = 'postmaster' OR (context = 'sighup' AND name LIKE 'ssl%') OR name = 'dynamic_library_path'`,
    values: [],
    read: rowsOf(setting),
  };
}

const entry = z.object({
  name: z.string().nullable(),
  value: z.string().nullable(),
  file: z.string(),
  line: z.number(),
  hasError: z.boolean(),
});
export type FileEntry = z.infer<typeof entry>;

/** The configuration files as they are now, in the order in which they are read. A syntax error has no name. */
export function fileEntries(): Statement<readonly FileEntry[]> {
  return {
    verb: 'check the configuration files',
    text: `
SELECT pg_catalog.lower(name) AS name, setting AS value, sourcefile AS file, sourceline AS line, error IS NOT NULL AS "hasError"
FROM pg_catalog.pg_file_settings WHERE sourcefile IS NOT NULL ORDER BY seqno`,
    values: [],
    read: rowsOf(entry),
  };
}

/**
 * Why a server would not start with its `hba_file`; null = the file is valid. PostgreSQL's error text is left out,
 * because it can quote an LDAP or RADIUS secret. A rule that has a type is valid even if it has an error, such as
 * `hostssl` without TLS.
 */
export function hbaObstacle(): Statement<string | null> {
  return {
    verb: 'check pg_hba.conf',
    text: `
SELECT pg_catalog.count(*)::int AS rules, pg_catalog.min(line_number) FILTER (WHERE type IS NULL) AS line
FROM pg_catalog.pg_hba_file_rules`,
    values: [],
    read: (rows) => {
      const { rules, line } = oneRow(z.object({ rules: z.number(), line: z.number().nullable() }))(rows);
      if (line !== null) return `line ${line} of pg_hba.conf is invalid (see the view pg_hba_file_rules)`;
      return rules === 0 ? 'pg_hba.conf contains no entries' : null;
    },
  };
}

export const checkFilesPrivilege = `pg_catalog.has_table_privilege('pg_catalog.pg_file_settings', 'SELECT')
  AND pg_catalog.has_table_privilege('pg_catalog.pg_hba_file_rules', 'SELECT')
  AND pg_catalog.has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'EXECUTE')
  AND pg_catalog.has_function_privilege('pg_catalog.pg_hba_file_rules()', 'EXECUTE')`;

/** Whether this role may run `fileEntries` and `hbaObstacle`. */
export function mayCheckFiles(): Statement<boolean> {
  return {
    verb: 'check the privileges on the configuration views',
    text: `SELECT ${checkFilesPrivilege} AS may`,
    values: [],
    read: (rows) => oneRow(z.object({ may: z.boolean() }))(rows).may,
  };
}
