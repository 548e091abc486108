import { nothing, type Statement } from '../connection/statement.ts';

/**
 * Makes the server open the files of the catalogs that sessions in this database read, and throws its error if it cannot. A
 * standby can run for long without touching them, because replay and its buffers do not need them. Needs a superuser.
 */
export function openCatalogs(): Statement<null> {
  return {
    verb: 'open the files of the catalogs',
    // The session's search_path is pg_catalog.
    text: `
SELECT count(pg_read_binary_file(path, 0, 0)) FROM (
  SELECT pg_relation_filepath(oid) AS path FROM pg_class WHERE oid < 16384 AND relkind IN ('r', 'i', 't')
  UNION ALL SELECT regexp_replace(pg_relation_filepath(catalog), '[0-9]+$', file)
  FROM (VALUES ('pg_class', 'PG_VERSION'), ('pg_class', 'pg_filenode.map'), ('pg_database', 'pg_filenode.map')) f(name, file),
    to_regclass(name) catalog) files`,
    values: [],
    prepareAs: 'slotkeeper_open_catalogs',
    read: nothing,
  };
}
