import * as z from 'zod';
import { type Statement, oneRow } from '../connection/statement.ts';

/** A standby needs at least the primary's value of each of these, or it does not start or replay. */
export const sharedLimits = [
  'max_connections',
  'max_worker_processes',
  'max_wal_senders',
  'max_prepared_transactions',
  'max_locks_per_transaction',
] as const;

const names = [
  ...sharedLimits,
  'data_checksums',
  'full_page_writes',
  'hba_file',
  'hot_standby',
  'max_replication_slots',
  'max_wal_size',
  'password_encryption',
  'primary_conninfo',
  'primary_slot_name',
  'recovery_target_timeline',
  'restore_command',
  'sync_replication_slots',
  'wal_keep_size',
  'wal_log_hints',
] as const;

export type FailoverSetting = (typeof names)[number];

/** What decides whether a server can be promoted, followed or rewound. */
export interface FailoverFacts {
  /** In the units of `pg_settings`; absent = the server lacks it, or the role may not see it. `primary_conninfo` may hold a password. */
  readonly settings: Readonly<Partial<Record<FailoverSetting, string>>>;
  /** The address from which this connection comes, as the server sees it; null = a Unix socket. */
  readonly clientAddress: string | null;
}

const row = z.object({ settings: z.record(z.string(), z.string()), clientAddress: z.string().nullable() });

export function failoverFacts(): Statement<FailoverFacts> {
  return {
    verb: 'read the settings for a failover',
    text: `
SELECT pg_catalog.json_object_agg(name, setting) AS settings,
  pg_catalog.host(pg_catalog.inet_client_addr()) AS "clientAddress"
FROM pg_catalog.pg_settings
WHERE name = ANY (pg_catalog.string_to_array($1, ','))`,
    values: [names.join()],
    read: oneRow(row),
  };
}
