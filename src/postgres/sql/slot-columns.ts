// The slots in a poll, as one array for each column. An object for each slot would take three times the text.

import * as z from 'zod';
import { physicalInvalidation } from './invalidated-physical.ts';

export const lsnText = z.string().regex(/^[0-9A-F]+\/[0-9A-F]+$/);
const xidText = z.string().regex(/^\d+$/);

const slotRow = z.object({
  name: z.string(),
  type: z.enum(['logical', 'physical']),
  plugin: z.string().nullable(),
  database: z.string().nullable(),
  active: z.boolean(),
  temporary: z.boolean(),
  xmin: xidText.nullable(),
  catalogXmin: xidText.nullable(),
  restartLsn: lsnText.nullable(),
  confirmedFlushLsn: lsnText.nullable(),
  walStatus: z.enum(['reserved', 'extended', 'unreserved', 'lost']).nullable(),
  twoPhase: z.boolean().nullable(),
  twoPhaseAt: lsnText.nullish(),
  conflicting: z.boolean().nullable(),
  failover: z.boolean(),
  synced: z.boolean(),
  invalidationReason: z.string().nullable(),
  syncSkipped: z.string().nullable(),
});

type SlotRow = z.infer<typeof slotRow>;

type Columns = { readonly [Name in keyof SlotRow]-?: readonly SlotRow[Name][] };

/** Most columns have few distinct values, and each is checked once. */
function columnOf(value: z.ZodType): z.ZodType {
  const values = z.array(value);
  return z.custom((column) => Array.isArray(column) && values.safeParse([...new Set(column)]).success);
}

/** Reads the result of `slotColumns`, which is null without slots. */
export const slotRows = z
  .object(Object.fromEntries(Object.entries(slotRow.shape).map(([name, value]) => [name, columnOf(value)])))
  .nullable()
  .transform((columns): SlotRow[] => (columns === null ? [] : rowsIn(columns as Columns)));

/** All columns aggregate the same rows, so they have one length. */
function rowsIn(columns: Columns): SlotRow[] {
  return columns.name.map(
    (name, at) =>
      ({
        name,
        type: columns.type[at],
        plugin: columns.plugin[at],
        database: columns.database[at],
        active: columns.active[at],
        temporary: columns.temporary[at],
        xmin: columns.xmin[at],
        catalogXmin: columns.catalogXmin[at],
        restartLsn: columns.restartLsn[at],
        confirmedFlushLsn: columns.confirmedFlushLsn[at],
        walStatus: columns.walStatus[at],
        twoPhase: columns.twoPhase[at],
        twoPhaseAt: columns.twoPhaseAt[at],
        conflicting: columns.conflicting[at],
        failover: columns.failover[at],
        synced: columns.synced[at],
        invalidationReason: columns.invalidationReason[at],
        syncSkipped: columns.syncSkipped[at],
      }) satisfies Record<keyof SlotRow, unknown> as SlotRow,
  );
}

/** A subquery for the slots. It lists them only after `condition` has been evaluated. */
export function slotColumns(major: number, condition: string): string {
  const since = (first: number, expression: string, instead = 'NULL::text'): string =>
    major >= first ? expression : instead;
  const expressions: Readonly<Record<keyof SlotRow, string>> = {
    name: 's.slot_name',
    type: 's.slot_type',
    plugin: 's.plugin',
    database: 's.database',
    active: 's.active',
    temporary: 's.temporary',
    xmin: 's.xmin::text',
    catalogXmin: 's.catalog_xmin::text',
    restartLsn: 's.restart_lsn',
    confirmedFlushLsn: 's.confirmed_flush_lsn',
    walStatus: since(13, 's.wal_status'),
    twoPhase: since(14, 's.two_phase'),
    twoPhaseAt: since(18, `CASE WHEN s.two_phase THEN coalesce(s.two_phase_at, '0/0') END`),
    conflicting: since(16, 's.conflicting'),
    failover: since(17, 's.failover', 'false'),
    synced: since(17, 's.synced', 'false'),
    invalidationReason: since(17, 's.invalidation_reason', since(13, physicalInvalidation)),
    syncSkipped: since(19, 's.slotsync_skip_reason'),
  };
  const columns = Object.entries(expressions).map(([name, value]) => `'${name}', pg_catalog.json_agg(${value})`);
  return `(
    SELECT pg_catalog.json_build_object(${columns.join(', ')})
    FROM pg_catalog.pg_replication_slots s WHERE ${condition} HAVING pg_catalog.count(*) > 0)`;
}
