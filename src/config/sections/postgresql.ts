import {
  type Address,
  type ControlSettings,
  type Credentials,
  defaultConnectionLimit,
  leastConnectionLimit,
} from '../../postgres/settings.ts';
import { formatAddress, isWildcard, parseAddress, parseListen, type HostPort, type ListenAddress } from '../address.ts';
import {
  anything,
  bool,
  child,
  described,
  integer,
  isMap,
  object,
  optional,
  ownValue,
  parsed,
  refuse,
  required,
  setting,
  text,
  unsupported,
  unused,
  wrong,
  type Field,
  type Place,
} from '../field.ts';
import { filePath } from '../names.ts';
import { roleKeys } from '../role-settings.ts';
import { tolerant } from '../tolerance.ts';
import { commandsSection } from './commands.ts';
import { credentials, roleInShort } from './credentials.ts';

/** The PostgreSQL server beside the agent; the section `postgresql`. */
export interface PostgresConfig {
  /** How the agent itself reaches the server. */
  readonly address: Address;
  /** The same for replication connections; absent = `address`. */
  readonly replicationAddress?: Address;
  /** Where the server listens. */
  readonly listen: ListenAddress;
  /** How the other members reach it. */
  readonly connectAddress: HostPort;
  /** Goes into the member key, as Patroni writes it. */
  readonly connUrl: string;
  /** `proxy_address` in the same form. */
  readonly proxyUrl?: string | undefined;
  readonly dataDir: string;
  readonly control: ControlSettings;
  /** Null = PostgreSQL's programs are on the PATH. */
  readonly binDir: string | null;
  /** How long the server may take to stop or to start. */
  readonly pgCtlTimeoutSeconds: number;
  /** Null = it is not set. */
  readonly connectionLimit: number | null;
  /** The agent's own role: `authentication.superuser`. */
  readonly credentials: Credentials;
  /** The role that standbys stream with: `authentication.replication`; null = the agent's own. */
  readonly replicationCredentials: Credentials | null;
}

const defaultPort = 5432;
const defaultSocketFolder = '/var/run/postgresql';
const address: Field<HostPort> = parsed('host:port', (raw) => parseAddress(raw, defaultPort));
const listen: Field<ListenAddress> = parsed('host[,host…]:port', (raw) => parseListen(raw, defaultPort));

/** The settings that take effect only if slotkeeper manages the server: `managed-postgresql.ts` reads them. */
const managedNames = [
  ...['pg_hba', 'pg_ident', 'use_slots', 'use_pg_rewind', 'remove_data_directory_on_rewind_failure'],
  ...['remove_data_directory_on_diverged_timelines', 'config_dir', 'bin_name', 'user', 'custom_conf', 'recovery_conf'],
  ...[
    'config_base_name',
    'create_replica_methods',
    'create_replica_method',
    'basebackup',
    'pre_promote',
    'before_stop',
    'callbacks',
  ],
  ...Object.keys(roleKeys),
];

const shape = {
  listen: setting("the server's listen address", optional(listen, { hosts: ['localhost'], port: defaultPort }), {
    fallback: `localhost:${defaultPort}`,
  }),
  connect_address: setting('its address for other hosts', optional(address, null), {
    fallback: 'as `postgresql.listen`',
  }),
  data_dir: setting("the server's data directory", filePath, { fallback: required }),
  bin_dir: setting("the directory of PostgreSQL's programs", optional(filePath, null), { fallback: 'on the `PATH`' }),
  database: setting('the database that the agent connects to', optional(text('the name of a database'), 'postgres')),
  authentication: optional(
    object(
      {
        superuser: optional(credentials, null),
        replication: setting(
          'the role that standbys use for streaming; takes the same settings',
          optional(credentials, null),
          {
            ...roleInShort,
            fallback: 'as `superuser`',
          },
        ),
        rewind: anything,
      },
      'tell',
    ),
    { superuser: null, replication: null },
  ),
  use_unix_socket: setting("the agent connects over the server's socket", optional(bool, false)),
  use_unix_socket_repl: setting('use the socket for replication connections', optional(bool, null), {
    fallback: 'as `postgresql.use_unix_socket`',
  }),
  proxy_address: setting(
    'where a connection pooler for this server listens; published as `proxy_url` in the member key',
    optional(address, null),
  ),
  pgpass: setting('a password file in the format of `.pgpass`', optional(text('a file name'), null)),
  passfile: optional(text('a file name'), null),
  pg_ctl_timeout: setting(
    'seconds to wait for the server to start or stop',
    tolerant(optional(integer(1, 86_400), 60), () => 60),
  ),
  connection_limit: setting(
    'the maximum number of connections that the agent opens to this server; unless it is set, a standby with room may keep more',
    optional(integer(leastConnectionLimit, 1_000), null),
    { fallback: defaultConnectionLimit },
  ),
  commands: commandsSection,
  // The program that promotes also sets these.
  parameters: anything,
};

const observed = object(
  { ...shape, krbsrvname: unused, ...Object.fromEntries(managedNames.map((name) => [name, unused])) },
  'tell',
);
const managed = object(
  {
    ...shape,
    krbsrvname: unsupported('slotkeeper does not support Kerberos'),
    pgpass: anything,
    commands: unsupported('with ha: manage slotkeeper starts and stops the server itself'),
    ...Object.fromEntries(managedNames.map((name) => [name, anything])),
  },
  'tell',
);

/** The section `postgresql` for an agent that only observes. Roles without a name are `postgres`. */
export const postgresSection: Field<PostgresConfig> = described((given, place) => {
  const value = given ?? {};
  const read = observed(value, place);
  return read === wrong ? wrong : postgresConfig(value, { ...read, passfile: read.passfile ?? read.pgpass }, place);
}, observed.about ?? {});

/** The same if slotkeeper manages the server. `methods`: the sections in it that belong to replica methods. */
export function managedPostgresSection(methods: readonly string[]): Field<PostgresConfig> {
  return (value, place) => {
    const own = isMap(value)
      ? Object.fromEntries(Object.entries(value).filter(([key]) => !methods.includes(key)))
      : value;
    const read = managed(own, place);
    return read === wrong ? wrong : postgresConfig(value, read, place);
  };
}

interface ReadSection {
  readonly listen: ListenAddress;
  readonly connect_address: HostPort | null;
  readonly data_dir: string;
  readonly bin_dir: string | null;
  readonly database: string;
  readonly authentication: Readonly<Record<'superuser' | 'replication', Omit<Credentials, 'passfile'> | null>>;
  readonly use_unix_socket: boolean;
  readonly use_unix_socket_repl: boolean | null;
  readonly proxy_address: HostPort | null;
  readonly passfile: string | null;
  readonly pg_ctl_timeout: number;
  readonly connection_limit: number | null;
  readonly commands: ControlSettings | null;
}

function postgresConfig(section: unknown, read: ReadSection, place: Place): PostgresConfig | typeof wrong {
  const connectHost = read.connect_address?.host ?? read.listen.hosts.find((host) => host !== '' && !isWildcard(host));
  if (connectHost === undefined) {
    const why = 'host:port at which other hosts reach this server, because postgresql.listen names no host';
    return refuse(child(place, 'connect_address'), 'missing', null, why);
  }
  const { superuser, replication } = read.authentication;
  const { passfile } = read;
  const connectAddress = read.connect_address ?? { host: connectHost, port: read.listen.port };
  const { database } = read;
  const local = (isSocket: boolean): Address => ({
    host: localHost(section, { listen: read.listen, use_unix_socket: isSocket }),
    port: read.listen.port,
    database,
  });
  const binDir = read.bin_dir;
  const urlOf = (at: HostPort): string => `postgres://${formatAddress(at)}/${encodeURIComponent(database)}`;
  return {
    address: local(read.use_unix_socket),
    ...(read.use_unix_socket_repl === null ? {} : { replicationAddress: local(read.use_unix_socket_repl) }),
    listen: read.listen,
    connectAddress,
    connUrl: urlOf(connectAddress),
    ...(read.proxy_address === null ? {} : { proxyUrl: urlOf(read.proxy_address) }),
    dataDir: read.data_dir,
    control: read.commands ?? { kind: 'pg_ctl', binDir, logFile: null },
    binDir,
    pgCtlTimeoutSeconds: read.pg_ctl_timeout,
    connectionLimit: read.connection_limit,
    credentials: { ...(superuser ?? nobody), passfile },
    replicationCredentials: replication === null ? null : { ...replication, passfile },
  };
}

const nobody: Omit<Credentials, 'passfile'> = {
  user: 'postgres',
  password: null,
  ssl: { mode: 'prefer', rootCert: null, cert: null, key: null },
};

/**
 * Where the agent connects: to the socket if that is wanted and its folder is known. Otherwise to a local address;
 * `localhost` if the server listens on all addresses.
 */
export function localHost(section: unknown, read: Pick<ReadSection, 'use_unix_socket' | 'listen'>): string {
  // With `listen: ":5432"` the server has only its socket.
  const socket = read.use_unix_socket || read.listen.hosts[0] === '' ? socketFolder(section) : null;
  if (socket !== null) return socket;
  const { hosts } = read.listen;
  if (hosts[0] === '' || hosts.some(isWildcard)) return 'localhost';
  return hosts.find((host) => ['localhost', '127.0.0.1', '::1'].includes(host)) ?? hosts[0] ?? 'localhost';
}

/** Null = no socket of the server is in a folder with an absolute path. */
function socketFolder(section: unknown): string | null {
  const parameters = isMap(section) ? ownValue(section, 'parameters') : null;
  const folders = isMap(parameters) ? ownValue(parameters, 'unix_socket_directories') : null;
  if (typeof folders !== 'string') return defaultSocketFolder;
  const all = folders.split(',').map((folder) => folder.trim());
  return all.find((folder) => folder.startsWith('/')) ?? null;
}
