import * as z from 'zod';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import { type Statement, oneRow, rowsOf } from '../connection/statement.ts';

/** A logical slot that a consumer relies on, with everything that is needed to make its successor. */
export interface ConsumerSlot {
  readonly name: string;
  readonly plugin: string;
  readonly database: string;
  readonly isActive: boolean;
  /** Null = it has none, and cannot be used. */
  readonly confirmed: Lsn | null;
  /** PostgreSQL has invalidated it: its WAL or its catalog rows are gone. */
  readonly isLost: boolean;
  readonly twoPhase: boolean;
  readonly failover: boolean;
}

/** What a major upgrade needs to know of the old server. */
export interface OldServer {
  readonly versionNum: number;
  readonly isStandby: boolean;
  readonly systemIdentifier: string;
  /** The role that initdb made: both clusters need the same. */
  readonly superuser: string;
  readonly encoding: string;
  readonly collate: string;
  readonly ctype: string;
  readonly hasChecksums: boolean;
  readonly segmentBytes: number;
  readonly preparedTransactions: number;
  readonly subscriptions: number;
  readonly tablespaces: readonly string[];
  readonly bytes: number;
  readonly archivesWal: boolean;
  readonly binDir: string;
  readonly hbaFile: string;
  readonly identFile: string;
  /** Of `ssl_*_file`: those that are set. */
  readonly sslFiles: readonly string[];
}

const facts: z.ZodType<OldServer> = z.object({
  versionNum: z.number(),
  isStandby: z.boolean(),
  systemIdentifier: z.string(),
  superuser: z.string(),
  encoding: z.string(),
  collate: z.string(),
  ctype: z.string(),
  hasChecksums: z.boolean(),
  segmentBytes: z.number(),
  preparedTransactions: z.number(),
  subscriptions: z.number(),
  tablespaces: z.array(z.string()),
  bytes: z.number(),
  archivesWal: z.boolean(),
  binDir: z.string(),
  hbaFile: z.string(),
  identFile: z.string(),
  sslFiles: z.array(z.string()),
});

/** Needs a superuser. */
export function upgradeFacts(): Statement<OldServer> {
  return {
    verb: 'check the prerequisites of the upgrade',
    text: `
SELECT pg_catalog.current_setting('server_version_num')::int AS "versionNum",
  pg_catalog.pg_is_in_recovery() AS "isStandby",
  (SELECT system_identifier::text FROM pg_catalog.pg_control_system()) AS "systemIdentifier",
  (SELECT rolname::text FROM pg_catalog.pg_roles WHERE oid = 10) AS superuser,
  pg_catalog.pg_encoding_to_char(t.encoding)::text AS encoding, t.datcollate::text AS collate, t.datctype::text AS ctype,
  pg_catalog.current_setting('data_checksums') = 'on' AS "hasChecksums",
  (SELECT setting::int FROM pg_catalog.pg_settings WHERE name = 'wal_segment_size') AS "segmentBytes",
  (SELECT count(*)::int FROM pg_catalog.pg_prepared_xacts) AS "preparedTransactions",
  (SELECT count(*)::int FROM pg_catalog.pg_subscription) AS subscriptions,
  (SELECT coalesce(json_agg(spcname), '[]') FROM pg_catalog.pg_tablespace
    WHERE spcname NOT IN ('pg_default', 'pg_global')) AS tablespaces,
  (SELECT sum(pg_catalog.pg_database_size(oid))::float8 FROM pg_catalog.pg_database) AS bytes,
  pg_catalog.current_setting('archive_mode') <> 'off' AS "archivesWal",
  (SELECT setting FROM pg_catalog.pg_config() WHERE name = 'BINDIR') AS "binDir",
  pg_catalog.current_setting('hba_file') AS "hbaFile", pg_catalog.current_setting('ident_file') AS "identFile",
  (SELECT coalesce(json_agg(setting), '[]') FROM pg_catalog.pg_settings
    WHERE name ~ '^ssl_.*_file$' AND setting <> '') AS "sslFiles"
FROM pg_catalog.pg_database t WHERE t.datname = 'template0'`,
    values: [],
    read: oneRow(facts),
  };
}

const slot: z.ZodType<ConsumerSlot> = z.object({
  name: z.string(),
  plugin: z.string(),
  database: z.string(),
  isActive: z.boolean(),
  confirmed: z
    .string()
    .nullable()
    .transform((text) => (text === null ? null : (parseLsn(text) ?? null))),
  isLost: z.boolean(),
  twoPhase: z.boolean(),
  failover: z.boolean(),
});

/** All logical slots that outlive a session. Older versions lack some of the columns. */
export function consumerSlots(): Statement<readonly ConsumerSlot[]> {
  return {
    verb: 'list the logical slots',
    text: `
SELECT slot_name::text AS name, plugin::text AS plugin, database::text AS database, active AS "isActive",
  confirmed_flush_lsn::text AS confirmed,
  coalesce(row->>'wal_status' = 'lost' OR row->>'invalidation_reason' IS NOT NULL, false) AS "isLost",
  coalesce((row->>'two_phase')::boolean, false) AS "twoPhase", coalesce((row->>'failover')::boolean, false) AS failover
FROM pg_catalog.pg_replication_slots AS s, LATERAL pg_catalog.to_jsonb(s) AS row
WHERE slot_type = 'logical' AND NOT temporary
ORDER BY slot_name`,
    values: [],
    read: rowsOf(slot),
  };
}

/** What logical slots keep of a primary's WAL. */
export interface HeldWal {
  readonly end: Lsn;
  /** Null = there is no slot. */
  readonly oldest: Lsn | null;
  /** Slots that would keep more are lost; null = they keep everything. */
  readonly keepBytes: number | null;
}

const lsn = z.string().transform((text) => parseLsn(text) ?? 0n);

export function heldWal(): Statement<HeldWal> {
  return {
    verb: 'read the WAL retained by slots',
    text: `
SELECT pg_catalog.pg_current_wal_insert_lsn()::text AS end,
  (SELECT min(restart_lsn)::text FROM pg_catalog.pg_replication_slots WHERE slot_type = 'logical') AS oldest,
  (SELECT CASE WHEN setting::int >= 0 THEN setting::float8 * 1024 * 1024 END FROM pg_catalog.pg_settings
    WHERE name = 'max_slot_wal_keep_size') AS "keepBytes"`,
    values: [],
    read: oneRow(z.object({ end: lsn, oldest: lsn.nullable(), keepBytes: z.number().nullable() })),
  };
}

/** A setting in a configuration file. */
export interface FileSetting {
  readonly name: string;
  readonly value: string;
  readonly file: string;
  /** Whether the agent writes it from its configuration. */
  readonly isGenerated?: boolean;
}

/** In the order in which PostgreSQL reads them: the last one of a name wins. */
export function fileSettings(): Statement<readonly FileSetting[]> {
  return {
    verb: 'read the configuration files',
    text: `
SELECT name, setting AS value, sourcefile AS file FROM pg_catalog.pg_file_settings
WHERE name IS NOT NULL AND setting IS NOT NULL ORDER BY seqno`,
    values: [],
    read: rowsOf(z.object({ name: z.string(), value: z.string(), file: z.string() })),
  };
}
