import * as z from 'zod';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';

const answer = oneRow(z.object({ bytes: z.string().transform(Number) }));

/** The size of all databases in bytes. */
export function clusterSize(): Statement<number> {
  return {
    verb: 'read the size of the databases',
    text: 'SELECT pg_catalog.sum(pg_catalog.pg_database_size(oid))::text AS bytes FROM pg_catalog.pg_database',
    values: [],
    read: (rows) => answer(rows).bytes,
  };
}
