import * as z from 'zod';
import { type Statement, oneRow } from '../connection/statement.ts';

/**
 * An SQL expression for every version: why the physical slot in row `s` of `pg_replication_slots` is invalidated, or NULL.
 *
 * `lost` alone is no proof: a valid slot shows it while its standby asks for removed WAL. PostgreSQL 16 streams through an
 * invalidated slot and has no `invalidation_reason`. There the sign is a status that contradicts the slot's position (FACTS 2).
 */
export const physicalInvalidation = `CASE WHEN s.slot_type = 'physical' THEN (
  SELECT CASE
    WHEN j->'invalidation_reason' IS NOT NULL THEN j->>'invalidation_reason'
    WHEN j->>'wal_status' = 'lost' AND s.restart_lsn IS NULL THEN 'wal_removed'
    WHEN j->'conflicting' IS NULL THEN NULL
    WHEN j->>'wal_status' = 'unreserved' AND s.active AND coalesce((j->>'safe_wal_size')::numeric, 1) > 0 THEN 'wal_removed'
    WHEN j->>'wal_status' = 'lost' AND s.restart_lsn >= (SELECT redo_lsn FROM pg_catalog.pg_control_checkpoint())
      THEN 'wal_removed'
  END FROM pg_catalog.to_jsonb(s) j) END`;

/** Terminates the walsender of an invalidated physical slot, if it has one. False = there is no such slot, or it is valid. */
export function releaseInvalidated(slot: string): Statement<boolean> {
  return {
    verb: `release invalidated slot ${slot}`,
    text: `
SELECT count(*) > 0 AS invalidated, count(pg_catalog.pg_terminate_backend(s.active_pid)) AS terminated
FROM pg_catalog.pg_replication_slots s WHERE s.slot_name = $1::name AND ${physicalInvalidation} IS NOT NULL`,
    values: [slot],
    read: (rows) => oneRow(z.object({ invalidated: z.boolean() }))(rows).invalidated,
  };
}
