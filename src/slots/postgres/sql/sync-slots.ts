import { nothing, type Statement } from '../../../postgres/connection/statement.ts';

/**
 * PostgreSQL 17+, on a standby: runs PostgreSQL's own synchronisation once. Not while its worker runs, because
 * PostgreSQL would refuse that with 55000. A role that may not see other processes (`pg_monitor`) gets this error.
 */
export function syncSlots(): Statement<null> {
  return {
    verb: 'synchronize the slots',
    text: `
SELECT pg_catalog.pg_sync_replication_slots()
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity WHERE backend_type = 'slotsync worker')`,
    values: [],
    read: nothing,
  };
}
