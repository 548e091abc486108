import * as z from 'zod';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** Slot name → position. */
type Positions = ReadonlyMap<string, Lsn>;

const readRows = rowsOf(z.object({ name: z.string(), position: z.string().transform(BigInt) }));
const read: Statement<Positions>['read'] = (rows) =>
  new Map(readRows(rows).map(({ name, position }) => [name, position]));

/**
 * PostgreSQL 12+: creates slots as copies of `source`, unless that is in use or has left `position`. Names that are taken are
 * skipped. An error does not undo the copies before it.
 */
export function copyNewSlots(source: string, position: Lsn, names: readonly string[]): Statement<Positions> {
  return {
    verb: `copy the new slot ${source}`,
    text: `
WITH slots AS MATERIALIZED (SELECT * FROM pg_catalog.pg_replication_slots)
SELECT name, (pg_catalog.pg_copy_logical_replication_slot($1::name, name, false)).lsn - '0/0' AS position
FROM pg_catalog.unnest(pg_catalog.string_to_array($3, ',')::name[]) name
WHERE name NOT IN (SELECT slot_name FROM slots)
  AND EXISTS (SELECT FROM slots WHERE slot_name = $1::name AND NOT active AND confirmed_flush_lsn = $2::pg_lsn)`,
    values: [source, formatLsn(position), names.join()],
    read,
  };
}

/** After `copyNewSlots` has failed: the copies that it made. Slots that were created separately start at different records. */
export function copiesOf(source: string): Statement<Positions> {
  return {
    verb: `find the copies of the new slot ${source}`,
    text: `
SELECT c.slot_name AS name, confirmed_flush_lsn - '0/0' AS position
FROM pg_catalog.pg_replication_slots c
JOIN pg_catalog.pg_replication_slots s USING (database, plugin, restart_lsn, confirmed_flush_lsn)
WHERE s.slot_name = $1::name`,
    values: [source],
    read,
  };
}
