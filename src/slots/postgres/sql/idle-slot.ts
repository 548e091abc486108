import * as z from 'zod';
import { formatLsn, type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { oneRow, rowOrNone, type Statement } from '../../../postgres/connection/statement.ts';

/**
 * The end of the WAL that an idle logical slot of a primary could be moved to. Null = there is no such slot, or it is
 * in use or temporary. Also null for `two_phase` slots: their consumers get prepared transactions, which other plugins
 * do not see. This is the flushed position: decoding ends there, so it would miss a change that is written but not
 * flushed.
 */
export function idleSlotEnd(name: string): Statement<Lsn | null> {
  const row = rowOrNone(z.object({ end: z.string() }));
  return {
    verb: `find the target position of slot ${name}`,
    text: `
SELECT pg_catalog.pg_current_wal_flush_lsn()::text AS end
FROM pg_catalog.pg_replication_slots s
WHERE s.slot_name = $1::name AND s.slot_type = 'logical' AND NOT s.active AND NOT s.temporary
  AND s.confirmed_flush_lsn IS NOT NULL
  AND NOT coalesce((pg_catalog.to_jsonb(s) ->> 'two_phase')::boolean, false)
  AND NOT pg_catalog.pg_is_in_recovery()`,
    values: [name],
    read: (rows) => parseLsn(row(rows)?.end ?? '') ?? null,
  };
}

/**
 * Whether the slot's database has any change or logical message between the slot's position and `end`. Decodes a
 * temporary copy of the slot, with a plugin that shows everything. The slot's own plugin would need options that only
 * its consumer knows. pgoutput shows nothing of a publication that was dropped since, although its subscribers would
 * still get earlier changes. From 14 on a large transaction is streamed, so its first part is enough for an answer.
 */
export function changesWait(name: string, end: Lsn): Statement<boolean> {
  return {
    verb: `check slot ${name} for undelivered changes`,
    text: `
WITH copy AS MATERIALIZED (
  SELECT slot_name FROM pg_catalog.pg_copy_logical_replication_slot(
    $1::name, ('slotkeeper_peek_' || pg_catalog.pg_backend_pid())::name, true, 'test_decoding'))
SELECT EXISTS (
  SELECT FROM copy, LATERAL
    pg_catalog.pg_logical_slot_peek_changes(copy.slot_name, $2::pg_lsn, 1, VARIADIC CASE
      WHEN pg_catalog.current_setting('server_version_num')::int < 140000 THEN '{skip-empty-xacts,1}'::text[]
      ELSE '{skip-empty-xacts,1,stream-changes,1}'::text[] END)) AS waiting`,
    values: [name, formatLsn(end)],
    read: (rows) => oneRow(z.object({ waiting: z.boolean() }))(rows).waiting,
  };
}

/**
 * Moves the slot to `end` unless it is already there; resolves to its position. Null = the slot is in use, gone, or not
 * at `from`, or the server is no longer a primary. Throws 55000 when the consumer has just moved it past `end`, 55006
 * when the consumer is using it.
 */
export function moveIdleSlot(name: string, end: Lsn, from: Lsn | null): Statement<Lsn | null> {
  const row = rowOrNone(z.object({ position: z.string() }));
  return {
    verb: `advance idle slot ${name}`,
    text: `
SELECT (CASE WHEN s.confirmed_flush_lsn < $2::pg_lsn
  THEN (SELECT a.end_lsn FROM pg_catalog.pg_replication_slot_advance(s.slot_name, $2::pg_lsn) a)
  ELSE s.confirmed_flush_lsn END)::text AS position
FROM pg_catalog.pg_replication_slots s
WHERE s.slot_name = $1::name AND s.slot_type = 'logical' AND NOT s.active AND NOT pg_catalog.pg_is_in_recovery()
  AND s.confirmed_flush_lsn = coalesce(nullif($3::text, '')::pg_lsn, s.confirmed_flush_lsn)`,
    values: [name, formatLsn(end), from === null ? '' : formatLsn(from)],
    read: (rows) => parseLsn(row(rows)?.position ?? '') ?? null,
  };
}
