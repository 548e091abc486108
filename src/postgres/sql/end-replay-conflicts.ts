import { type Statement, nothing } from '../connection/statement.ts';

/**
 * Terminates the sessions that the startup process waits for, as PostgreSQL does after `max_standby_streaming_delay`. It names
 * them only for a lock. For a snapshot, a buffer or a tablespace, every session in a transaction counts. Before PostgreSQL 13,
 * the wait for a snapshot or a tablespace has no event, so run this only while replay stands still.
 * `pg_blocking_pids` returns nothing for the startup process.
 */
export function endReplayConflicts(): Statement<null> {
  return {
    verb: 'end the sessions that block WAL replay',
    text: `
SELECT pg_catalog.pg_terminate_backend(reader.pid)
FROM pg_catalog.pg_stat_activity startup, pg_catalog.pg_stat_activity reader
WHERE startup.backend_type = 'startup' AND pg_catalog.pg_is_in_recovery()
  AND reader.backend_type = 'client backend' AND reader.application_name <> 'slotkeeper'
  AND CASE
    WHEN startup.wait_event_type = 'Lock' THEN reader.pid IN (
      SELECT held.pid FROM pg_catalog.pg_locks held JOIN pg_catalog.pg_locks wanted USING (database, relation)
      WHERE wanted.pid = startup.pid AND NOT wanted.granted AND held.granted)
    WHEN startup.wait_event IS NULL
      THEN reader.xact_start IS NOT NULL AND pg_catalog.current_setting('server_version_num')::int < 130000
    ELSE (reader.xact_start IS NOT NULL OR reader.backend_xmin IS NOT NULL)
      AND startup.wait_event ~ '^(RecoveryConflict|BufferPin|BufferCleanup)'
  END`,
    values: [],
    read: nothing,
  };
}
