import * as z from 'zod';
import type { Lsn } from '../../../domain/lsn.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const readRows = rowsOf(z.object({ name: z.string(), position: z.string().transform(BigInt) }));

export function confirmedPositions(): Statement<ReadonlyMap<string, Lsn>> {
  return {
    verb: "read the consumers' positions",
    text: `SELECT slot_name AS name, pg_catalog.pg_wal_lsn_diff(confirmed_flush_lsn, '0/0')::text AS position
FROM pg_catalog.pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL`,
    values: [],
    read: (rows) => new Map(readRows(rows).map(({ name, position }) => [name, position])),
  };
}
