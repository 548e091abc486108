/**
 * Settings for which a standby needs at least the value that its primary had when it wrote the WAL. Otherwise it does
 * not start. Name → the name in pg_controldata's output. `max_wal_senders` is among them since PostgreSQL 12. The order is that of `pg_control`.
 */
export const standbyMinimumLabels: Readonly<Record<string, string>> = {
  max_connections: 'max_connections setting',
  max_worker_processes: 'max_worker_processes setting',
  max_wal_senders: 'max_wal_senders setting',
  max_prepared_transactions: 'max_prepared_xacts setting',
  max_locks_per_transaction: 'max_locks_per_xact setting',
};

/** The defaults among them that depend on the server's version. PostgreSQL 19 doubled this one, for a lock table of the same capacity. */
export function defaultsOfMajor(major: number): Readonly<Record<string, string>> {
  return { max_locks_per_transaction: major >= 19 ? '128' : '64' };
}
