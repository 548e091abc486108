import * as z from 'zod';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';

/** A slot that nobody reads from, and what the server keeps for it. */
export interface UnreadSlot {
  readonly name: string;
  /** Of WAL, in bytes; null = the server keeps none for it. */
  readonly bytes: number | null;
  /** For how many transactions vacuum has had to keep dead rows for it; null = vacuum keeps none for it. */
  readonly transactions: number | null;
}

/** What a regular look does not need: where the server runs, and what grows there until a person acts. */
export interface Upkeep {
  /** Its data directory; null = the role may not see it. */
  readonly dataDir: string | null;
  /** Empty on a standby, where no consumer reads from the slots. */
  readonly idleSlots: readonly UnreadSlot[];
  /** Null = this server archives nothing. */
  readonly archive: {
    /** The WAL file that cannot be archived at present; null = the last attempt succeeded, or there was none. */
    readonly failed: string | null;
    readonly failures: number;
  } | null;
}

const row = z.object({
  upkeep: z.object({
    dataDir: z.string().nullable(),
    idleSlots: z.array(
      z.object({ name: z.string(), bytes: z.number().nullable(), transactions: z.number().nullable() }),
    ),
    archive: z.object({ failed: z.string().nullable(), failures: z.number() }).nullable(),
  }),
});

export function upkeep(): Statement<Upkeep> {
  return {
    verb: 'check idle slots and archiving',
    text: `
SELECT pg_catalog.json_build_object(
  'dataDir', CASE WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE')
    THEN pg_catalog.current_setting('data_directory') END,
  'idleSlots', (
    SELECT coalesce(pg_catalog.json_agg(pg_catalog.json_build_object(
      'name', s.slot_name,
      'bytes', pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_lsn(), s.restart_lsn),
      'transactions', greatest(pg_catalog.age(s.xmin), pg_catalog.age(s.catalog_xmin))) ORDER BY s.slot_name), '[]')
    FROM pg_catalog.pg_replication_slots AS s
    WHERE NOT s.active AND NOT pg_catalog.pg_is_in_recovery()),
  'archive', (
    SELECT pg_catalog.json_build_object(
      'failed', CASE WHEN a.last_failed_time > coalesce(a.last_archived_time, '-infinity') THEN a.last_failed_wal END,
      'failures', a.failed_count)
    FROM pg_catalog.pg_stat_archiver AS a
    WHERE pg_catalog.current_setting('archive_mode') = 'always'
       OR pg_catalog.current_setting('archive_mode') = 'on' AND NOT pg_catalog.pg_is_in_recovery())) AS upkeep`,
    values: [],
    read: (rows) => oneRow(row)(rows).upkeep,
  };
}
