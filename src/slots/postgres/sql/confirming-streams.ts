import * as z from 'zod';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import type { ConfirmingStream } from '../../../domain/spare-standbys.ts';
import { oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const settings = z.object({ synchronousNames: z.string(), walWriterDelayMs: z.number(), awaitsReplay: z.boolean() });

/** `awaitsReplay`: some commits are configured to wait for the replay. A session's own setting is not visible. */
export function commitSettings(): Statement<z.infer<typeof settings>> {
  return {
    verb: 'read synchronous_standby_names',
    text: `
SELECT pg_catalog.btrim(pg_catalog.current_setting('synchronous_standby_names')) AS "synchronousNames",
  setting::integer AS "walWriterDelayMs",
  pg_catalog.current_setting('synchronous_commit') = 'remote_apply' OR EXISTS (
    SELECT FROM pg_catalog.pg_db_role_setting AS d, pg_catalog.unnest(d.setconfig) AS entry
    WHERE pg_catalog.lower(entry) = 'synchronous_commit=remote_apply') AS "awaitsReplay"
FROM pg_catalog.pg_settings WHERE name = 'wal_writer_delay'`,
    values: [],
    read: oneRow(settings),
  };
}

/** The streams of a primary, and whether each has confirmed WAL beyond `position`. A role without `pg_monitor` sees none. */
export function confirmingStreams(
  position: Lsn,
  awaitsReplay: boolean,
): Statement<readonly (ConfirmingStream & { readonly pid: number })[]> {
  return {
    verb: 'read what the standbys have confirmed',
    text: `
SELECT r.pid, r.application_name AS "applicationName", s.slot_name AS "slotName", r.sync_state AS "syncState",
  r.sync_priority AS priority, coalesce(r.${awaitsReplay ? 'replay_lsn' : 'flush_lsn'} > $1::pg_catalog.pg_lsn, false) AS "hasConfirmed"
FROM pg_catalog.pg_stat_replication AS r LEFT JOIN pg_catalog.pg_replication_slots AS s ON s.active_pid = r.pid
WHERE r.state = 'streaming'`,
    values: [formatLsn(position)],
    read: rowsOf(
      z.object({
        pid: z.number(),
        applicationName: z.string(),
        slotName: z.string().nullable(),
        syncState: z.string(),
        priority: z.number(),
        hasConfirmed: z.boolean(),
      }),
    ),
  };
}
