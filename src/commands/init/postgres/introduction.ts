import * as z from 'zod';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';

/** The program that decides who is the primary. */
export type Manager = 'patroni' | 'repmgr' | 'pg_auto_failover';

/** What a server tells about itself to a command that knows nothing of it yet. */
export interface Introduction {
  readonly versionNum: number;
  readonly role: 'primary' | 'standby';
  readonly systemIdentifier: string;
  /** The setting `cluster_name`; empty = not set. */
  readonly clusterName: string;
  readonly dataDir: string;
  readonly configFile: string;
  readonly hbaFile: string;
  /** As in postgresql.conf: names and addresses separated by commas. */
  readonly listenAddresses: string;
  readonly port: number;
  readonly socketFolders: string;
  /** The server that a standby streams from; null = none now. */
  readonly upstream: { readonly host: string; readonly port: number; readonly slot: string | null } | null;
  /** Who streams from here; the address is null over a socket. */
  readonly standbys: readonly {
    readonly name: string;
    readonly address: string | null;
    readonly slot: string | null;
  }[];
  /** Null = no known program. */
  readonly manager: Manager | null;
}

const slot = z.string().nullable();
const row: z.ZodType<Introduction> = z.object({
  versionNum: z.number(),
  role: z.enum(['primary', 'standby']),
  systemIdentifier: z.string(),
  clusterName: z.string(),
  dataDir: z.string(),
  configFile: z.string(),
  hbaFile: z.string(),
  listenAddresses: z.string(),
  port: z.number(),
  socketFolders: z.string(),
  upstream: z.object({ host: z.string(), port: z.number(), slot }).nullable(),
  standbys: z.array(z.object({ name: z.string(), address: z.string().nullable(), slot })),
  manager: z.enum(['patroni', 'repmgr', 'pg_auto_failover']).nullable(),
});

/**
 * Needs a superuser or `pg_monitor`. How a manager is recognised: Patroni keeps connections under its name open.
 * repmgrd needs its library to be loaded. pg_auto_failover makes a role of its own, which every standby has, too.
 */
export function introduction(): Statement<Introduction> {
  return {
    verb: 'identify the server',
    text: `
SELECT current_setting('server_version_num')::int AS "versionNum",
  CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END AS role,
  (SELECT system_identifier::text FROM pg_control_system()) AS "systemIdentifier",
  current_setting('cluster_name') AS "clusterName",
  current_setting('data_directory') AS "dataDir",
  current_setting('config_file') AS "configFile",
  current_setting('hba_file') AS "hbaFile",
  current_setting('listen_addresses') AS "listenAddresses",
  current_setting('port')::int AS port,
  current_setting('unix_socket_directories') AS "socketFolders",
  (SELECT json_build_object('host', sender_host, 'port', sender_port, 'slot', nullif(slot_name, ''))
    FROM pg_stat_wal_receiver WHERE sender_host IS NOT NULL) AS upstream,
  (SELECT coalesce(json_agg(json_build_object(
      'name', r.application_name, 'address', host(r.client_addr), 'slot', s.slot_name) ORDER BY r.application_name), '[]')
    FROM pg_stat_replication AS r LEFT JOIN pg_replication_slots AS s ON s.active_pid = r.pid
    WHERE r.state = 'streaming' AND s.slot_type IS DISTINCT FROM 'logical') AS standbys,
  CASE
    WHEN EXISTS (SELECT FROM pg_stat_activity
      WHERE application_name LIKE 'Patroni%' AND application_name <> 'Patroni ctl') THEN 'patroni'
    WHEN current_setting('shared_preload_libraries') ~ '\\mrepmgr\\M' THEN 'repmgr'
    WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'pgautofailover_replicator') THEN 'pg_auto_failover'
  END AS manager`,
    values: [],
    read: oneRow(row),
  };
}

/** The folder of the programs that this server runs from. Needs a superuser. */
export function programFolder(): Statement<string> {
  return {
    verb: "find the directory of PostgreSQL's programs",
    text: `SELECT setting AS folder FROM pg_config WHERE name = 'BINDIR'`,
    values: [],
    read: (rows) => oneRow(z.object({ folder: z.string() }))(rows).folder,
  };
}
