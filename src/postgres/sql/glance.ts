import * as z from 'zod';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import type { Glance } from '../../domain/server.ts';
import { type Statement, oneRow } from '../connection/statement.ts';

const answer = oneRow(
  z.object({
    currentLsn: z.string().transform((text): Lsn => parseLsn(text) ?? 0n),
    readableSlots: z.number(),
    confirmed: z.string().transform(BigInt),
    ...{ all: z.number(), streaming: z.number(), synchronous: z.number(), behind: z.number() },
  }),
);

/** Reads a primary's progress between two looks, at a tenth of a look's cost. Fails on a standby. */
export function glance(): Statement<Glance> {
  return {
    verb: 'read the WAL position',
    text: `
SELECT pg_catalog.pg_current_wal_lsn()::text AS "currentLsn", s."readableSlots", s.confirmed, w.*
FROM (
  SELECT pg_catalog.count(*)::int AS "readableSlots", pg_catalog.array_agg(active_pid) AS readers,
    coalesce(pg_catalog.sum(pg_catalog.pg_wal_lsn_diff(confirmed_flush_lsn, '0/0')), 0)::text AS confirmed
  FROM pg_catalog.pg_get_replication_slots() WHERE confirmed_flush_lsn IS NOT NULL) s,
LATERAL (
  SELECT pg_catalog.count(*)::int AS "all", pg_catalog.count(*) FILTER (WHERE state = 'streaming')::int AS streaming,
    pg_catalog.count(*) FILTER (WHERE sync_state IN ('sync', 'quorum'))::int AS synchronous,
    pg_catalog.count(*) FILTER (
      WHERE flush_lsn < pg_catalog.pg_current_wal_flush_lsn() AND (pid = ANY (s.readers)) IS NOT TRUE)::int AS behind
  FROM pg_catalog.pg_stat_get_wal_senders()) w`,
    values: [],
    prepareAs: 'slotkeeper_glance',
    read: (rows) => {
      const { currentLsn, readableSlots, confirmed, ...senders } = answer(rows);
      return { currentLsn, readableSlots, confirmed, senders };
    },
  };
}
