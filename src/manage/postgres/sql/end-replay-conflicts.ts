import * as z from 'zod';
import { nothing, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/**
 * The sessions that the startup process waits for, other than this process's `own` readers. It names them only for a lock.
 * For a snapshot, a buffer or a tablespace, every session counts that may have had one for 100 ms. Before PostgreSQL 13,
 * the wait for a snapshot or a tablespace has no event, so run this only while replay stands still.
 * `pg_blocking_pids` returns nothing for the startup process.
 *
 * A promotion also waits for slot synchronization, by the worker or by `pg_sync_replication_slots()`. In some releases that does
 * not stop while it waits for a primary that hangs.
 */
export function replayBlockers(own: readonly number[]): Statement<readonly number[]> {
  return {
    verb: 'list the sessions that block WAL replay',
    text: `
SELECT reader.pid
FROM pg_catalog.pg_stat_activity startup, pg_catalog.pg_stat_activity reader
WHERE startup.backend_type = 'startup' AND pg_catalog.pg_is_in_recovery()
  AND reader.datid IS NOT NULL AND reader.backend_type <> 'parallel worker'
  AND CASE
    WHEN startup.wait_event = 'ReplicationSlotsyncShutdown'
      THEN reader.backend_type = 'slotsync worker' OR reader.wait_event LIKE 'Libpqwalreceiver%'
    WHEN reader.backend_type = 'slotsync worker' THEN false
    WHEN reader.pid = ANY ($1::int[]) AND reader.application_name = 'slotkeeper' THEN false
    WHEN startup.wait_event_type = 'Lock' THEN reader.pid IN (
      SELECT held.pid FROM pg_catalog.pg_locks held JOIN pg_catalog.pg_locks wanted USING (database, relation)
      WHERE wanted.pid = startup.pid AND NOT wanted.granted AND held.granted)
    WHEN startup.wait_event IS NULL
      THEN reader.xact_start IS NOT NULL AND pg_catalog.current_setting('server_version_num')::int < 130000
    ELSE startup.wait_event ~ '^(RecoveryConflict|BufferPin|BufferCleanup)'
      AND coalesce(reader.xact_start < pg_catalog.now() - interval '100 ms', reader.backend_xmin IS NOT NULL)
      AND (reader.backend_xmin IS NOT NULL OR startup.wait_event <> 'RecoveryConflictSnapshot')
  END`,
    values: [`{${own.join()}}`],
    read: (rows) => rowsOf(z.object({ pid: z.number() }))(rows).map(({ pid }) => pid),
  };
}

/** Does what PostgreSQL does to them after `max_standby_streaming_delay`. */
export function endReplayBlockers(pids: readonly number[]): Statement<null> {
  return {
    verb: 'end the sessions that block WAL replay',
    text: 'SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.unnest($1::int[]) pid',
    values: [`{${pids.join()}}`],
    read: nothing,
  };
}
