import * as z from 'zod';
import type { Lsn } from '../../../domain/lsn.ts';
import { oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const lsn = z.string().transform((text): Lsn => BigInt(text));

const server = z.object({
  /** All that the role may read, in the units of `pg_settings`. */
  settings: z.record(z.string(), z.string()),
  systemIdentifier: z.string(),
  /** A superuser that may log in. */
  superuser: z.string().nullable(),
  /** Of the WAL that the server has replayed since its last restartpoint, as far as that is recorded. */
  hasFullPages: z.boolean(),
});

export type DrilledServer = Readonly<z.infer<typeof server>>;

export function drilledServer(): Statement<DrilledServer> {
  return {
    verb: "read the server's settings",
    text: `
SELECT (SELECT json_object_agg(name, setting) FROM pg_catalog.pg_settings WHERE setting IS NOT NULL) AS settings,
  (SELECT system_identifier::text FROM pg_catalog.pg_control_system()) AS "systemIdentifier",
  (SELECT rolname::text FROM pg_catalog.pg_roles WHERE rolsuper AND rolcanlogin ORDER BY oid LIMIT 1) AS superuser,
  (SELECT full_page_writes FROM pg_catalog.pg_control_checkpoint()) AS "hasFullPages"`,
    values: [],
    read: oneRow(server),
  };
}

const slot = z.object({
  name: z.string(),
  database: z.string(),
  plugin: z.string(),
  temporary: z.boolean(),
  twoPhase: z.boolean(),
  restartLsn: lsn.nullable(),
  confirmedLsn: lsn.nullable(),
  catalogXmin: z.string().transform(Number).nullable(),
  /** Why PostgreSQL has invalidated it; null = it is valid. */
  invalidation: z.string().nullable(),
  /** The last command of its walsender; null = there is none, or the role may not see it. */
  command: z.string().nullable(),
});

export type DrilledSlot = Readonly<z.infer<typeof slot>>;

const positions = z.object({
  slots: z.array(slot),
  freeSlots: z.number(),
  /** What a primary has flushed. On a standby, a record boundary that no page on its disk is newer than. */
  end: lsn,
  /** Null = the server is a standby. */
  primaryTimeline: z.number().nullable(),
});

export type SlotPositions = Readonly<z.infer<typeof positions>>;

/**
 * The logical slots, and the end of the WAL just after they were read. PostgreSQL 16 sets `conflicting` for every cause of
 * invalidation, but clears `restart_lsn` only for removed WAL.
 */
export function slotPositions(): Statement<SlotPositions> {
  return {
    verb: 'read the slots',
    text: `
WITH seen AS MATERIALIZED (
  SELECT coalesce(json_agg(json_build_object(
      'name', s.slot_name, 'database', s.database, 'plugin', s.plugin, 'temporary', s.temporary, 'twoPhase', s.two_phase,
      'restartLsn', (s.restart_lsn - '0/0')::text, 'confirmedLsn', (s.confirmed_flush_lsn - '0/0')::text,
      'catalogXmin', s.catalog_xmin::text,
      'invalidation', coalesce(to_jsonb(s) ->> 'invalidation_reason',
        CASE WHEN to_jsonb(s) ->> 'conflicting' = 'true' AND s.restart_lsn IS NOT NULL THEN 'conflicting'
          WHEN s.wal_status = 'lost' THEN 'wal_removed' END),
      'command', (SELECT a.query FROM pg_catalog.pg_stat_activity a WHERE a.pid = s.active_pid AND a.backend_type = 'walsender'))
      ORDER BY s.slot_name) FILTER (WHERE s.database IS NOT NULL), '[]') AS slots,
    current_setting('max_replication_slots')::int - count(*)::int AS "freeSlots"
  FROM pg_catalog.pg_replication_slots s)
SELECT slots, "freeSlots",
  (CASE WHEN pg_is_in_recovery()
    THEN greatest(pg_last_wal_replay_lsn(), (SELECT min_recovery_end_lsn FROM pg_catalog.pg_control_recovery()))
    ELSE pg_current_wal_flush_lsn() END - '0/0')::text AS "end",
  CASE WHEN NOT pg_is_in_recovery()
    THEN ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END AS "primaryTimeline"
FROM seen`,
    values: [],
    read: oneRow(positions),
  };
}

/**
 * The tables that decoding may read: PostgreSQL's own, and those with `user_catalog_table`. Large objects are in a catalog,
 * but are user data.
 */
export const catalogTables = `
SELECT oid, reltoastrelid FROM pg_catalog.pg_class
WHERE relkind = 'r' AND relpersistence = 'p'
  AND oid NOT IN ('pg_catalog.pg_largeobject'::regclass, 'pg_catalog.pg_largeobject_metadata'::regclass)
  AND (oid < 16384 OR EXISTS (SELECT FROM pg_catalog.pg_options_to_table(reloptions)
    WHERE CASE WHEN option_name = 'user_catalog_table' THEN option_value::boolean END))`;

/** The files of those tables, their TOAST tables and all their indexes, relative to the data directory. */
export function catalogFiles(): Statement<readonly string[]> {
  return {
    verb: 'list the files of the catalogs',
    text: `
WITH tables AS (${catalogTables}),
heaps AS (SELECT oid FROM tables UNION SELECT reltoastrelid FROM tables),
relations AS (SELECT oid FROM heaps UNION SELECT indexrelid FROM pg_catalog.pg_index JOIN heaps ON indrelid = heaps.oid)
SELECT path FROM relations, pg_catalog.pg_relation_filepath(oid) AS path WHERE path IS NOT NULL`,
    values: [],
    read: (rows) => rowsOf(z.object({ path: z.string() }))(rows).map(({ path }) => path),
  };
}
