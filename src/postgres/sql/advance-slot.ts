import { z } from 'zod';
import { type Lsn, formatLsn, parseLsn } from '../../domain/lsn.ts';
import type { SlotPosition } from '../../domain/slot.ts';
import { type Statement, rowOrNone } from '../connection/statement.ts';

/** `position` null = the slot reserves no WAL. */
export type Advanced = Omit<SlotPosition, 'position'> & { readonly position: Lsn | null };

const readRow = rowOrNone(
  z.object({ position: z.string().nullable(), restartLsn: z.string().nullable(), catalogXmin: z.string().nullable() }),
);

/**
 * Moves a slot forward to at most `target`, and on a standby to at most what it has replayed, all inside the statement
 * (S1). A logical slot is moved on a standby only. After a promotion it belongs to its consumer, and the target may be
 * a position of the old primary past the timeline switch. A target that is already reached moves nothing, but counts as
 * use of the slot. Null = there is no such slot.
 */
export function advanceSlot(slot: {
  readonly name: string;
  readonly type: 'logical' | 'physical';
  readonly target: Lsn;
}): Statement<Advanced | null> {
  const position = slot.type === 'logical' ? 's.confirmed_flush_lsn' : 's.restart_lsn';
  return {
    verb: `advance ${slot.type} slot ${slot.name}`,
    // If the target is NULL, the comparison is not true, and nothing is moved. `now` depends on `moved`, so it is read after the move.
    text: `
SELECT moved.position::text, now.restart_lsn::text AS "restartLsn", now.catalog_xmin::text AS "catalogXmin"
FROM (
  SELECT CASE WHEN ${position} <= t.target
    THEN (SELECT a.end_lsn FROM pg_catalog.pg_replication_slot_advance(s.slot_name, t.target) a)
    ELSE ${position} END AS position
  FROM pg_catalog.pg_replication_slots s
  CROSS JOIN (
    SELECT CASE
      WHEN pg_catalog.pg_is_in_recovery() THEN least($2::pg_lsn, pg_catalog.pg_last_wal_replay_lsn())
      WHEN $3::text = 'physical' THEN $2::pg_lsn END AS target) t
  WHERE s.slot_name = $1::name AND s.slot_type = $3::text
  OFFSET 0) moved
LEFT JOIN LATERAL (
  SELECT n.restart_lsn, n.catalog_xmin FROM pg_catalog.pg_get_replication_slots() n
  WHERE n.slot_name = $1::name AND moved.position IS NOT NULL
  OFFSET 0) now ON true`,
    values: [slot.name, formatLsn(slot.target), slot.type],
    read: (rows) => {
      const found = readRow(rows);
      if (found === null) return null;
      const { position, restartLsn, catalogXmin } = found;
      return {
        position: parseLsn(position ?? '') ?? null,
        restartLsn: parseLsn(restartLsn ?? '') ?? null,
        catalogXmin: catalogXmin === null ? null : Number(catalogXmin),
      };
    },
  };
}
