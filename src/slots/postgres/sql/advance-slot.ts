import * as z from 'zod';
import { formatLsn, type Lsn, parseLsn } from '../../../domain/lsn.ts';
import type { CatchUp, SlotPosition } from '../../../domain/slot.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** `position` null = the slot reserves no WAL. `postponed` = the slots before it used up the statement's time. */
export type Advanced = (Omit<SlotPosition, 'position'> & { readonly position: Lsn | null }) | 'postponed';

const readRows = rowsOf(
  z.object({
    name: z.string(),
    position: z.string().nullable(),
    restartLsn: z.string().nullable(),
    catalogXmin: z.string().nullable(),
  }),
);

/** From this version on, a role can be granted the right to change a superuser's setting. */
const grantSetSince = 15;

/**
 * PostgreSQL logs every start of decoding at level LOG, with the whole statement. Only `fatal` and above hide that level. The
 * setting ends with the statement, whose errors the agent logs itself.
 */
export function quietly(major: number): string {
  const isAllowed =
    major >= grantSetSince
      ? `has_parameter_privilege('log_min_messages', 'SET')`
      : `current_setting('is_superuser') = 'on'`;
  return `(SELECT CASE WHEN ${isAllowed} THEN set_config('log_min_messages', 'fatal', true) ELSE '' END) IS NOT NULL`;
}

/**
 * Moves each slot forward to at most its `target`, and on a standby to at most what it has replayed, all inside the statement
 * (S1). A logical slot is moved on a standby only, unless `catchUp` is `promoted`. After a promotion it belongs to its
 * consumer, and the target may be a position of the old primary past the timeline switch. A target that is already reached
 * moves nothing, but counts as use of the slot, except in the catch-up. A slot that does not exist is missing in the result.
 * An error does not undo the moves before it.
 */
export function advanceSlots(
  type: 'logical' | 'physical',
  slots: readonly { readonly name: string; readonly target: Lsn }[],
  major: number,
  catchUp?: CatchUp,
): Statement<ReadonlyMap<string, Advanced>> {
  const position = type === 'logical' ? 's.confirmed_flush_lsn' : 's.restart_lsn';
  const isWanted = catchUp === undefined ? `${position} <= t.target` : `${position} < t.target`;
  const onPrimary = type === 'physical' || catchUp === 'promoted' ? 'ELSE w.target' : '';
  // CASE gives the order of evaluation for each slot. `n` depends on all of `moved`, so it is read after the last move.
  // The session's search_path is pg_catalog.
  const text = `
WITH moved AS (
  SELECT w.name, CASE
    WHEN cardinality($1::name[]) > 1 AND clock_timestamp() > statement_timestamp() + interval '1 second' THEN 'postponed'
    WHEN ${quietly(major)} THEN (
      SELECT CASE WHEN ${isWanted} THEN (pg_replication_slot_advance(w.name, t.target)).end_lsn ELSE ${position} END
      FROM (SELECT CASE WHEN pg_is_in_recovery() THEN least(w.target, pg_last_wal_replay_lsn())
        ${onPrimary} END AS target OFFSET 0) t)::text END AS position
  FROM unnest($1::name[], $2::pg_lsn[]) w(name, target)
  JOIN pg_get_replication_slots() s ON s.slot_name = w.name AND s.slot_type = '${type}')
SELECT moved.name, moved.position, n.restart_lsn AS "restartLsn", n.catalog_xmin AS "catalogXmin"
FROM moved LEFT JOIN (
  SELECT slot_name, restart_lsn, catalog_xmin FROM pg_get_replication_slots()
  WHERE (SELECT count(position) FROM moved) > 0 AND slot_name = ANY ($1::name[]) OFFSET 0) n ON n.slot_name = moved.name`;
  return {
    verb: `advance ${type} ${slots.length === 1 ? `slot ${slots[0]?.name ?? ''}` : 'slots'}`,
    // One line, for the log of a server where the role may not change the setting.
    text: text.replaceAll(/\n\s*/g, ' '),
    // Quoted, because a slot may be called null.
    values: [
      `{${slots.map(({ name }) => `"${name}"`).join()}}`,
      `{${slots.map(({ target }) => formatLsn(target)).join()}}`,
    ],
    prepareAs: `slotkeeper_advance_${catchUp ?? type}_${major}`,
    read: (rows) =>
      new Map(
        readRows(rows).map(({ name, position, restartLsn, catalogXmin }) => [
          name,
          position === 'postponed'
            ? position
            : {
                position: parseLsn(position ?? '') ?? null,
                restartLsn: parseLsn(restartLsn ?? '') ?? null,
                catalogXmin: catalogXmin === null ? null : Number(catalogXmin),
              },
        ]),
      ),
  };
}
