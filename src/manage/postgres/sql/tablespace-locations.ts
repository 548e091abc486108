import * as z from 'zod';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** The directory of each tablespace, by its OID. */
export function tablespaceLocations(): Statement<ReadonlyMap<string, string>> {
  const row = z.object({ oid: z.string(), location: z.string() });
  return {
    verb: 'list the tablespaces',
    text: 'SELECT oid::pg_catalog.text, pg_catalog.pg_tablespace_location(oid) AS location FROM pg_catalog.pg_tablespace',
    values: [],
    read: (rows) => new Map(rowsOf(row)(rows).map(({ oid, location }) => [oid, location])),
  };
}
