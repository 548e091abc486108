import * as z from 'zod';
import type { PendingRestart } from '../../../domain/managed.ts';
import { nothing, oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

export function isInRecovery(): Statement<boolean> {
  return {
    verb: 'check whether the server is in recovery',
    text: 'SELECT pg_catalog.pg_is_in_recovery() AS standby',
    values: [],
    read: (rows) => oneRow(z.object({ standby: z.boolean() }))(rows).standby,
  };
}

export function checkpoint(): Statement<null> {
  return { verb: 'write a checkpoint', text: 'CHECKPOINT', values: [], read: nothing };
}

/**
 * Whether the control file of a primary contains its present timeline. After a promotion, that is so from the first
 * checkpoint on (FACTS 4). Null = it is a standby.
 */
export function isTimelineInControlFile(): Statement<boolean | null> {
  return {
    verb: 'check the timeline in the control file',
    text: `
SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN
    pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_insert_lsn()), 8)
      = pg_catalog.lpad(pg_catalog.upper(pg_catalog.to_hex(timeline_id)), 8, '0') END AS known
FROM pg_catalog.pg_control_checkpoint()`,
    values: [],
    read: (rows) => oneRow(z.object({ known: z.boolean().nullable() }))(rows).known,
  };
}

/** When the configuration was last read, as the backend knows from its postmaster. */
export function configurationRead(): Statement<string> {
  return {
    verb: 'read the configuration load time',
    text: 'SELECT pg_catalog.pg_conf_load_time()::text AS at',
    values: [],
    read: (rows) => oneRow(z.object({ at: z.string() }))(rows).at,
  };
}

/**
 * Settings whose new value needs a restart, with that value as the files have it. PostgreSQL also lists settings that
 * had their default value when they were removed from the files (`recovery_target…`, which Patroni writes). These are
 * left out, because a restart changes nothing.
 */
export function pendingRestart(): Statement<PendingRestart> {
  return {
    verb: 'list the settings with a pending restart',
    text: `
      SELECT name, now, next
      FROM (
        SELECT name, pg_catalog.current_setting(name) AS now, setting = boot_val AS is_default,
          (SELECT setting FROM pg_catalog.pg_file_settings f WHERE f.name = s.name ORDER BY seqno DESC LIMIT 1) AS next
        FROM pg_catalog.pg_settings s WHERE pending_restart) waiting
      WHERE next IS NOT NULL OR is_default IS NOT TRUE
      ORDER BY name`,
    values: [],
    read: (rows) => {
      const row = z.object({ name: z.string(), now: z.string(), next: z.string().nullable() });
      // A setting that was removed from the files returns to its default, which is not known here.
      return new Map(rowsOf(row)(rows).map(({ name, now, next }) => [name, { from: now, to: next ?? '' }]));
    },
  };
}
