import * as z from 'zod';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { nothing, oneRow, type Statement } from '../../../postgres/connection/statement.ts';

/**
 * Ends the sessions of all other clients. Walsenders stay. `in_transaction`: only those with an open transaction, which
 * could still write if it began before transactions became read-only.
 */
export function endClients(which: 'in_transaction' | 'all'): Statement<null> {
  return {
    verb: 'terminate client sessions',
    text: `
SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity
WHERE backend_type = 'client backend' AND pid <> pg_catalog.pg_backend_pid()${which === 'all' ? '' : ' AND xact_start IS NOT NULL'}`,
    values: [],
    read: nothing,
  };
}

/** Among so many changes there is at least one that is not a heartbeat. */
const mostLooked = 100;

/**
 * Whether a change after `from` waits for the slot's consumer; the slot's own position may be older. Decodes a
 * temporary copy of the slot, with a plugin that skips no table. Needs a connection to the slot's database. A message
 * without content is a heartbeat: Debezium confirms one only when the next has arrived.
 */
export function hasChangesWaiting(slot: string, from: Lsn): Statement<boolean> {
  return {
    verb: `check slot ${slot} for undelivered changes`,
    text: `
WITH copy AS MATERIALIZED (
  SELECT c.slot_name, c.lsn FROM pg_catalog.pg_copy_logical_replication_slot(
    $1::name, ('slotkeeper_peek_' || pg_catalog.pg_backend_pid())::name, true, 'test_decoding') AS c),
moved AS MATERIALIZED (
  SELECT slot_name, CASE WHEN lsn < $2::pg_lsn
    THEN (SELECT a.end_lsn FROM pg_catalog.pg_replication_slot_advance(slot_name, $2::pg_lsn) AS a) ELSE lsn END AS lsn
  FROM copy)
SELECT pg_catalog.count(*) >= $3::int
  OR coalesce(pg_catalog.bool_or(found.data !~ '^(BEGIN|COMMIT)|^message: transactional: . prefix: [^,]*, sz: 0 content:$'), false)
  AS waiting
FROM moved, LATERAL pg_catalog.pg_logical_slot_peek_changes(
  CASE WHEN moved.lsn IS NOT NULL THEN moved.slot_name END, NULL, $3::int, 'skip-empty-xacts', '1') AS found`,
    values: [slot, formatLsn(from), String(mostLooked)],
    read: (rows) => oneRow(z.object({ waiting: z.boolean() }))(rows).waiting,
  };
}

/**
 * Moves a slot to the end of the WAL. pg_upgrade accepts only slots with nothing left to decode, not even an empty
 * transaction. Only for slots in which no change waits.
 */
export function moveToEnd(slot: string): Statement<null> {
  return {
    verb: `advance slot ${slot} past WAL that has no changes for it`,
    text: 'SELECT pg_catalog.pg_replication_slot_advance($1::name, pg_catalog.pg_current_wal_flush_lsn())',
    values: [slot],
    read: nothing,
  };
}

/** PostgreSQL 17+. */
export function createSuccessor(slot: {
  readonly name: string;
  readonly plugin: string;
  readonly twoPhase: boolean;
  readonly failover: boolean;
}): Statement<null> {
  return {
    verb: `create logical slot ${slot.name}`,
    text: `SELECT pg_catalog.pg_create_logical_replication_slot($1::name, $2::name, false, $3::boolean, $4::boolean)`,
    values: [slot.name, slot.plugin, String(slot.twoPhase), String(slot.failover)],
    read: nothing,
  };
}
