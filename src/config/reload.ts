import { equal } from '../base/equal.ts';
import type { AgentConfig, ManagedConfig } from './agent.ts';
import type { ConsulConfig } from './sections/consul.ts';
import type { PostgresConfig } from './sections/postgresql.ts';
import type { RestConfig } from './sections/restapi.ts';

/** The agent's file after a reload: the settings from now on. */
export interface Adopted {
  readonly config: AgentConfig;
  /** The settings that have changed but take effect only when the agent is started again, under the names of the file. */
  readonly kept: readonly string[];
}

type Part = (config: AgentConfig) => unknown;

const consulParts: Readonly<Record<string, keyof ConsulConfig>> = {
  host: 'host',
  port: 'port',
  scheme: 'scheme',
  url: 'socketPath',
  tls_server_name: 'tlsServerName',
  enterprise_namespace: 'enterpriseNamespace',
  partition: 'partition',
  dc: 'dc',
  consistency: 'consistency',
  verify: 'verify',
  checks: 'checks',
  register_service: 'registerService',
  service_tags: 'serviceTags',
  service_check_interval: 'serviceCheckIntervalSeconds',
  service_check_tls_server_name: 'serviceCheckTlsServerName',
  service_max_lag: 'serviceMaxLagBytes',
  service_slots_status: 'serviceSlotsStatus',
  monitoring_check: 'checksOwnSlots',
  fast_failover: 'fastFailover',
};

/**
 * What a running agent cannot change: the identity of its member and its data, its addresses, and what other processes
 * were started with.
 */
const fixed: Readonly<Record<string, Part>> = {
  scope: ({ scope }) => scope,
  namespace: ({ namespace }) => namespace,
  name: ({ name }) => name,
  ha: ({ ha }) => ha,
  ...Object.fromEntries(
    Object.entries(consulParts).map(([name, part]) => [`consul.${name}`, ({ consul }: AgentConfig) => consul[part]]),
  ),
  'restapi.listen': ({ restapi }) => restapi.listen,
  'restapi.connect_address': ({ restapi }) => restapi.connectAddress,
  'restapi.certfile': ({ restapi }) => restapi.tls === null,
  'restapi.verify_client': ({ restapi }) => restapi.tls?.verifyClient ?? null,
  'postgresql.listen': ({ postgresql: { listen, address } }) => [listen, address.host, address.port],
  'postgresql.use_unix_socket_repl': ({ postgresql }) => postgresql.replicationAddress?.host,
  'postgresql.connect_address': ({ postgresql }) => postgresql.connectAddress,
  'postgresql.database': ({ postgresql }) => postgresql.address.database,
  'postgresql.data_dir': ({ postgresql }) => postgresql.dataDir,
  'postgresql.bin_dir': ({ postgresql }) => postgresql.binDir,
  'postgresql.commands': ({ postgresql: { control } }) => (control.kind === 'commands' ? control : null),
  'postgresql.pg_ctl_timeout': ({ postgresql }) => postgresql.pgCtlTimeoutSeconds,
  'postgresql.connection_limit': ({ postgresql }) => postgresql.connectionLimit,
  'postgresql.pgpass': ({ managed }) => managed?.postgresql.pgpass,
  'postgresql.config_dir': ({ managed }) => managed?.postgresql.configDir,
  'postgresql.user': ({ managed }) => managed?.postgresql.user,
  watchdog: ({ managed }) => managed?.watchdog,
  'log.format': ({ log }) => log.format,
};

/** Whether a change of this setting takes effect only when the agent is started again. */
export function countsFromStart(name: string): boolean {
  return Object.keys(fixed).some((it) => name === it || name.startsWith(`${it}.`));
}

/**
 * The changes that a reloaded file makes to an agent that runs with `running`. Settings that cannot change at run time
 * stay as they are.
 */
export function adopt(running: AgentConfig, read: AgentConfig): Adopted {
  const kept = Object.entries(fixed).flatMap(([name, part]) => (equal(part(running), part(read)) ? [] : [name]));
  const isOtherKind = running.ha !== read.ha;
  return {
    kept,
    config: {
      ...running,
      consul: adoptConsul(running.consul, read.consul),
      restapi: adoptRest(running.restapi, read.restapi),
      postgresql: adoptPostgres(running.postgresql, read.postgresql),
      site: read.site,
      tags: read.tags,
      log: { ...read.log, format: running.log.format },
      managed: isOtherKind ? running.managed : adoptManaged(running.managed, read.managed),
      unused: read.unused,
      notes: read.notes,
    },
  };
}

/** A change of the scheme waits for the next start, and so do the TLS files that come with it. */
function adoptConsul(running: ConsulConfig, read: ConsulConfig): ConsulConfig {
  const { token, tokenFile, httpAuth, cacert, capath, cert, key } = read;
  return {
    ...running,
    token,
    tokenFile,
    httpAuth,
    ...(running.scheme === read.scheme ? { cacert, capath, cert, key } : {}),
  };
}

function adoptRest(running: RestConfig, read: RestConfig): RestConfig {
  const { authentication, allowlist, allowlistIncludeMembers, extraHeaders } = read;
  const tls =
    running.tls === null || read.tls === null ? running.tls : { ...read.tls, verifyClient: running.tls.verifyClient };
  return { ...running, authentication, allowlist, allowlistIncludeMembers, extraHeaders, tls };
}

function adoptPostgres(running: PostgresConfig, read: PostgresConfig): PostgresConfig {
  const { credentials, replicationCredentials, proxyUrl } = read;
  return { ...running, credentials, replicationCredentials, proxyUrl };
}

function adoptManaged(running: ManagedConfig | null, read: ManagedConfig | null): ManagedConfig | null {
  if (running === null || read === null) return running;
  const { pgpass, configDir, user } = running.postgresql;
  return { ...read, watchdog: running.watchdog, postgresql: { ...read.postgresql, pgpass, configDir, user } };
}
