import { nothing, type Statement } from '../../../postgres/connection/statement.ts';

/** On a standby: ends the walsender that serves the logical slot. */
export function endReader(slot: string): Statement<null> {
  return {
    verb: `terminate the walsender of slot ${slot}`,
    text: `
SELECT pg_catalog.pg_terminate_backend(r.pid)
FROM pg_catalog.pg_stat_replication r
JOIN pg_catalog.pg_replication_slots s ON s.active_pid = r.pid
WHERE s.slot_name = $1::name AND s.slot_type = 'logical' AND pg_catalog.pg_is_in_recovery()`,
    values: [slot],
    read: nothing,
  };
}
