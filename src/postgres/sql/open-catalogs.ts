import * as z from 'zod';
import { rowsOf, type Statement } from '../connection/statement.ts';

const readPaths = rowsOf(z.object({ path: z.string() }));
const readStamp = rowsOf(z.object({ stamp: z.string() }));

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
 * Makes the server open these files, and throws its error if it cannot. A standby can run for long without touching its catalogs,
 * because replay and its buffers do not need them. The result changes with the files and the folder that only a login
 * uses. Works in any database, and needs a superuser.
 */
export function openFiles(paths: readonly string[]): Statement<string> {
  return {
    verb: 'open the files of the catalogs',
    text: `
SELECT md5(concat(string_agg(pg_read_binary_file(path, 0, CASE WHEN path LIKE '%/PG_VERSION' OR path LIKE '%.map' THEN 8192 ELSE 0 END), ''),
  (pg_stat_file('pg_dynshmem', true)).change)) AS stamp
FROM unnest(string_to_array($1, ' ')) path`,
    values: [paths.join(' ')],
    prepareAs: 'slotkeeper_open_files',
    read: (rows) => readStamp(rows)[0]?.stamp ?? '',
  };
}
