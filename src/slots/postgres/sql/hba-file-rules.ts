import * as z from 'zod';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const fileRule = z.object({
  file: z.string(),
  line: z.number(),
  /** Null = the line has an error. */
  rule: z
    .object({
      type: z.string(),
      databases: z.array(z.string()),
      users: z.array(z.string()),
      address: z.string().nullable(),
      netmask: z.string().nullable(),
      method: z.string(),
      hasOptions: z.boolean(),
    })
    .nullable(),
});

/** The rules in the server's files, in their order. Throws 42501 for a role that may not read them. */
export function hbaFileRules(major: number): Statement<readonly z.infer<typeof fileRule>[]> {
  const mainFile = `CASE WHEN pg_has_role('pg_read_all_settings', 'USAGE') THEN current_setting('hba_file') END`;
  return {
    verb: 'read the rules of pg_hba.conf',
    // The session's search_path is pg_catalog.
    text: `
SELECT coalesce(${major >= 16 ? 'file_name' : mainFile}, '') AS file, coalesce(line_number, 0) AS line,
  CASE WHEN type IS NOT NULL THEN json_build_object('type', type, 'databases', database, 'users', user_name,
    'address', address, 'netmask', netmask, 'method', auth_method, 'hasOptions', options IS NOT NULL) END AS rule
FROM pg_hba_file_rules() WITH ORDINALITY ORDER BY ordinality`,
    values: [],
    read: rowsOf(fileRule),
  };
}

/**
 * Whether `hba_file` or one of these files has changed in a later second. A copy can keep the time of modification, but not that
 * of the change. Needs a superuser.
 */
export function haveChangedSince(files: readonly string[], wallMs: number): Statement<boolean> {
  return {
    verb: 'check when pg_hba.conf has changed',
    text: `
SELECT FROM (SELECT current_setting('hba_file') UNION SELECT json_array_elements_text($1::json)) f(name)
WHERE (pg_stat_file(name, true)).change > to_timestamp($2::float8 / 1000)`,
    values: [JSON.stringify(files), String(wallMs)],
    read: (rows) => rows.length > 0,
  };
}
