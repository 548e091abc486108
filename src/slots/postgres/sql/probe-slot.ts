import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { templatePlugin } from '../../../domain/template.ts';
import { nothing, type Statement } from '../../../postgres/connection/statement.ts';
import { quietly } from './advance-slot.ts';

/**
 * Reads the WAL and the snapshot that a standby's slot needs, up to `target` or the end of replay. It advances a temporary copy,
 * which PostgreSQL drops after an error too. Needs a connection to the slot's database, and PostgreSQL 17.
 */
export function probeSlot(name: string, target: Lsn): Statement<null> {
  return {
    verb: `read a temporary copy of slot ${name}`,
    // The session's search_path is pg_catalog.
    text: `
SELECT CASE WHEN pg_is_in_recovery() AND ${quietly(17)} THEN (
  SELECT pg_drop_replication_slot((pg_replication_slot_advance(c.slot_name, greatest(c.lsn, $2::pg_lsn))).slot_name)::text
  FROM pg_copy_logical_replication_slot($1::name, ('slotkeeper_probe_' || pg_backend_pid())::name, true, $3::name) c) END`,
    values: [name, formatLsn(target), templatePlugin],
    read: nothing,
  };
}
