import * as z from 'zod';
import { rowsOf, type Statement } from '../connection/statement.ts';

const readRows = rowsOf(z.object({ stamp: z.string() }));

/**
 * Makes the server open the files of the catalogs that sessions in this database read, and throws its error if it cannot. A
 * standby can run for long without touching them, because replay and its buffers do not need them. The result changes with
 * the files and the folder that only a login uses. Needs a superuser.
 */
export function openCatalogs(): Statement<string> {
  return {
    verb: 'open the files of the catalogs',
    // The session's search_path is pg_catalog.
    text: `
SELECT concat(string_agg(pg_read_binary_file(regexp_replace(pg_relation_filepath(name::regclass), '[0-9]+$', file))::text, ''),
    (pg_stat_file('pg_dynshmem', true)).change) AS stamp,
  (SELECT count(pg_read_binary_file(pg_relation_filepath(oid), 0, 0)) FROM pg_class WHERE oid < 16384 AND relkind IN ('r', 'i', 't'))
FROM (VALUES ('pg_class', 'PG_VERSION'), ('pg_class', 'pg_filenode.map'), ('pg_database', 'pg_filenode.map')) f(name, file)`,
    values: [],
    prepareAs: 'slotkeeper_open_catalogs',
    read: (rows) => readRows(rows)[0]?.stamp ?? '',
  };
}
