import { z } from 'zod';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import { type Statement, oneRow, rowsOf } from '../connection/statement.ts';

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
 * The processes that the write barrier leaves running: PostgreSQL's own, replication streams, and the sessions of the
 * tools that carry out the failover. A logical replication connection that is not streaming can run SQL, so it is not
 * among them. Without `pg_monitor` the type is hidden, and every process with a database and a user counts as a session.
 */
export function sparedProcesses(): Statement<ReadonlySet<number>> {
  return {
    verb: 'list the server processes',
    text: `
SELECT pid FROM pg_catalog.pg_stat_activity
WHERE backend_type NOT IN ('client backend', 'walsender')
  OR (backend_type IS NULL AND (datid IS NULL OR usesysid IS NULL))
  OR (backend_type = 'walsender' AND datid IS NULL AND usesysid IS NOT NULL)
  OR (backend_type = 'walsender' AND pid IN (SELECT pid FROM pg_catalog.pg_stat_replication WHERE state <> 'startup'))
  OR application_name IN ('slotkeeper', 'repmgr', 'Patroni', 'Patroni heartbeat', 'Patroni restapi')`,
    values: [],
    read: (rows) => new Set(rowsOf(z.object({ pid: z.number() }))(rows).map(({ pid }) => pid)),
  };
}
