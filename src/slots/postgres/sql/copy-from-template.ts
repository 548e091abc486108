import * as z from 'zod';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const answer = z.enum(['at_target', 'needs_advance', 'postponed', 'not_a_standby', 'template_gone', 'template_ahead']);

/** `postponed` = the slots before it used up the statement's time. */
export type CopyAnswer = z.infer<typeof answer>;

/** Why nothing was copied. */
export type CopyObstacle = Exclude<CopyAnswer, 'at_target' | 'needs_advance' | 'postponed'>;

const readRows = rowsOf(z.object({ name: z.string(), answer }));

/**
 * Copies the logical slot `template` under each name and with the given plugin, unless a slot of that name exists. The statement
 * checks two things again. After a promotion the name belongs to consumers. A template that is past `target` would make a copy
 * that skips changes (S1). An error does not undo the copies before it. Needs a connection to the slots' database (PostgreSQL 16
 * refuses any other).
 */
export function copyFromTemplate(
  template: string,
  slots: readonly { readonly name: string; readonly plugin: string; readonly target: Lsn }[],
): Statement<ReadonlyMap<string, CopyAnswer>> {
  const wanted = slots.map(({ name, plugin, target }) => ({ name, plugin, target: formatLsn(target) }));
  return {
    verb: `copy slot ${template} as ${slots.length === 1 ? (slots[0]?.name ?? '') : 'other slots'}`,
    // CASE gives the order of evaluation for each slot. The session's search_path is pg_catalog.
    text: `
WITH present AS MATERIALIZED (SELECT slot_name, confirmed_flush_lsn FROM pg_get_replication_slots())
SELECT w.name, CASE
  WHEN NOT pg_is_in_recovery() THEN 'not_a_standby'
  WHEN n.confirmed_flush_lsn = w.target THEN 'at_target'
  WHEN n.slot_name IS NOT NULL THEN 'needs_advance'
  WHEN t.confirmed_flush_lsn IS NULL THEN 'template_gone'
  WHEN t.confirmed_flush_lsn > w.target THEN 'template_ahead'
  WHEN $3 AND clock_timestamp() > statement_timestamp() + interval '1 second' THEN 'postponed'
  WHEN (pg_copy_logical_replication_slot($1::name, w.name, false, w.plugin)).lsn = w.target THEN 'at_target'
  ELSE 'needs_advance' END AS answer
FROM json_to_recordset($2::json) w(name name, plugin name, target pg_lsn)
LEFT JOIN present t ON t.slot_name = $1::name
LEFT JOIN present n ON n.slot_name = w.name`,
    values: [template, JSON.stringify(wanted), String(slots.length > 1)],
    read: (rows) => new Map(readRows(rows).map(({ name, answer }) => [name, answer])),
  };
}
