import * as z from 'zod';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

const lsn = z.string().transform((text) => parseLsn(text) ?? 0n);

export interface RecoveryProgress {
  readonly isStandby: boolean;
  readonly received: Lsn;
  readonly replayed: Lsn;
}

export function recoveryProgress(): Statement<RecoveryProgress> {
  return {
    verb: 'read the progress of recovery',
    text: `
SELECT pg_catalog.pg_is_in_recovery() AS "isStandby",
  coalesce(pg_catalog.pg_last_wal_receive_lsn(), '0/0') AS received,
  coalesce(pg_catalog.pg_last_wal_replay_lsn(), '0/0') AS replayed`,
    values: [],
    read: oneRow(z.object({ isStandby: z.boolean(), received: lsn, replayed: lsn })),
  };
}

/** The names of the permanent logical slots. */
export function permanentLogicalSlots(): Statement<readonly string[]> {
  return {
    verb: 'list the logical slots',
    text: `SELECT slot_name AS name FROM pg_catalog.pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary`,
    values: [],
    read: (rows) => rowsOf(z.object({ name: z.string() }))(rows).map(({ name }) => name),
  };
}

export function backendPid(): Statement<number> {
  return {
    verb: 'read the process ID of the session',
    text: 'SELECT pg_catalog.pg_backend_pid() AS pid',
    values: [],
    read: (rows) => oneRow(z.object({ pid: z.number() }))(rows).pid,
  };
}

/**
 * The sessions that the write barrier leaves running: physical replication, which has a user but no database and so runs no
 * SQL, and those of this process. A Patroni that promotes must continue to renew its leader key, and only the name and the
 * role tell its sessions. Without `pg_monitor` the type is hidden.
 */
export function sparedSessions(own: readonly number[], hasPatroni: boolean): Statement<ReadonlySet<number>> {
  return {
    verb: 'list the sessions',
    text: `
SELECT pid FROM pg_catalog.pg_stat_activity
WHERE (datid IS NULL AND usesysid IS NOT NULL AND coalesce(backend_type, 'walsender') = 'walsender')
  OR pid = pg_catalog.pg_backend_pid()
  OR (pid = ANY ($1::int[]) AND application_name = 'slotkeeper')
  OR ($2 AND usename = session_user AND application_name IN ('Patroni', 'Patroni heartbeat', 'Patroni restapi'))`,
    values: [`{${own.join()}}`, String(hasPatroni)],
    read: (rows) => new Set(rowsOf(z.object({ pid: z.number() }))(rows).map(({ pid }) => pid)),
  };
}
