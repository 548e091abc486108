import { nothing, type Statement } from '../../../postgres/connection/statement.ts';

/** Cancels the statements of `advanceSlots` that hold a logical slot, also those of `slotkeeper promote`. */
export function cancelAdvances(): Statement<null> {
  return {
    verb: 'cancel the advances of logical slots',
    text: `
SELECT pg_catalog.pg_cancel_backend(a.pid)
FROM pg_catalog.pg_replication_slots s
JOIN pg_catalog.pg_stat_activity a ON a.pid = s.active_pid
WHERE s.slot_type = 'logical' AND a.usename = session_user AND a.application_name = 'slotkeeper'
  AND a.query LIKE '%WITH moved AS %'`,
    values: [],
    read: nothing,
  };
}
