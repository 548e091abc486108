import * as z from 'zod';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { nothing, rowOrNone, type Statement } from '../../../postgres/connection/statement.ts';

/**
 * Creates the slot in the database of the connection, unless a slot of that name exists. Waits for every transaction
 * that is running; on a standby, for the primary to log which are. Only PostgreSQL 17 knows the form with `failover`.
 * Resolves to where its consumer starts; null = somebody else's slot has that name.
 */
export function createLogicalSlot(slot: { name: string; plugin: string; failover: boolean }): Statement<Lsn | null> {
  const row = rowOrNone(z.object({ lsn: z.string() }));
  const options = slot.failover ? ', temporary => false, twophase => false, failover => true' : '';
  return {
    verb: `create logical slot ${slot.name}`,
    text: `
SELECT (pg_catalog.pg_create_logical_replication_slot($1::name, $2::name${options})).lsn::text AS lsn
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = $1::name)`,
    values: [slot.name, slot.plugin],
    read: (rows) => parseLsn(row(rows)?.lsn ?? '') ?? null,
  };
}

/** PostgreSQL 14+: a statement ends soon after its client has gone. Without this, PostgreSQL notices only when it next sends something. */
export function endWithClient(): Statement<null> {
  return {
    verb: 'set client_connection_check_interval',
    text: `SET client_connection_check_interval = '2s'`,
    values: [],
    read: nothing,
  };
}
