import { z } from 'zod';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import type { Glance } from '../../domain/server.ts';
import { type Statement, oneRow } from '../connection/statement.ts';

const answer = oneRow(
  z.object({
    currentLsn: z.string().transform((text): Lsn => parseLsn(text) ?? 0n),
    readableSlots: z.number(),
    confirmed: z.string().transform(BigInt),
  }),
);

/** Reads a primary's progress between two looks, at a tenth of a look's cost. Fails on a standby. */
export function glance(): Statement<Glance> {
  return {
    verb: 'read the WAL position',
    text: `
SELECT pg_catalog.pg_current_wal_lsn()::text AS "currentLsn", pg_catalog.count(*)::int AS "readableSlots",
  coalesce(pg_catalog.sum(pg_catalog.pg_wal_lsn_diff(confirmed_flush_lsn, '0/0')), 0)::text AS confirmed
FROM pg_catalog.pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL`,
    values: [],
    prepareAs: 'slotkeeper_glance',
    read: answer,
  };
}
