import * as z from 'zod';
import { oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const readPaths = rowsOf(z.object({ path: z.string() }));
const openedRow = z.object({ stamp: z.string(), missing: z.array(z.string()) });

/** The files that sessions in this database read: those of the catalogs, and those that only a login uses. */
export function catalogFiles(): Statement<readonly string[]> {
  return {
    verb: 'list the files of the catalogs',
    // The session's search_path is pg_catalog.
    text: `
SELECT pg_relation_filepath(oid) AS path FROM pg_class WHERE oid < 16384 AND relkind IN ('r', 'i', 't')
UNION ALL
SELECT regexp_replace(pg_relation_filepath(name::regclass), '[0-9]+$', file)
FROM (VALUES ('pg_class', 'PG_VERSION'), ('pg_class', 'pg_filenode.map'), ('pg_database', 'pg_filenode.map')) f(name, file)`,
    values: [],
    read: (rows) => readPaths(rows).map(({ path }) => path),
  };
}

/**
 * Makes the server open these files of a database, and throws its error if it cannot open one that exists. A standby can run for
 * long without touching its catalogs, because replay and its buffers do not need them. `stamp` changes with all else that a login
 * depends on: which database has that name, its settings, and the files that only a login reads. Works in any database, and needs
 * a superuser.
 */
export function openFiles(database: string, paths: readonly string[]): Statement<z.infer<typeof openedRow>> {
  return {
    verb: 'open the files of the catalogs',
    text: `
SELECT coalesce(json_agg(path) FILTER (WHERE bytes IS NULL), '[]') AS missing,
  md5(concat(string_agg(bytes, ''), (pg_stat_file('pg_dynshmem', true)).change, (
    SELECT concat(d.oid, d.xmin, ARRAY(SELECT s::text FROM pg_db_role_setting s WHERE setdatabase IN (0, d.oid) ORDER BY 1), d.datconnlimit)
    FROM pg_database d WHERE datname = $2))) AS stamp
FROM unnest(string_to_array($1, ' ')) path,
  pg_read_binary_file(path, 0, CASE WHEN path LIKE '%/PG_VERSION' OR path LIKE '%.map' THEN 8192 ELSE 0 END, true) bytes`,
    values: [paths.join(' '), database],
    prepareAs: 'slotkeeper_open_files',
    read: oneRow(openedRow),
  };
}

/** Whether the session's role has its own list of libraries to load at a login to that database. Works in any database. */
export function hasOwnPreloads(database: string): Statement<boolean> {
  return {
    verb: "read the defaults of the agent's role",
    text: `
SELECT FROM pg_db_role_setting s JOIN pg_roles r ON r.oid = s.setrole, unnest(s.setconfig) setting
WHERE r.rolname = session_user AND setting ~ '^(local|session)_preload_libraries='
  AND s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = $1))`,
    values: [database],
    read: (rows) => rows.length > 0,
  };
}
