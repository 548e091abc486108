import { sslVariables } from '../postgres/connection/ssl-options.ts';
import { isAbsent, isMap, valueAt } from './field.ts';
import { readYaml } from './yaml-document.ts';

/** Patroni writes libpq's defaults for these into `primary_conninfo`, so their variables do not affect replication. */
const fixedForReplication: ReadonlySet<string> = new Set([
  'sslmode',
  'channel_binding',
  'gssencmode',
  'sslnegotiation',
]);

export type Environment = Readonly<Record<string, string | undefined>>;

/** The configuration file's values, overridden by those of the environment. */
export interface Overlaid {
  readonly value: Readonly<Record<string, unknown>>;
  /** Path joined by dots → the variable that it came from. */
  readonly sources: ReadonlyMap<string, string>;
}

/** Where a setting comes from, its path, its value. */
export type GivenSetting = readonly [source: string, path: readonly string[], value: unknown];

interface Variable {
  readonly name: string;
  readonly path: readonly string[];
  /** `list`, `map`: the value is written as a YAML list or object, with or without brackets. */
  readonly form: 'text' | 'list' | 'map';
  /** Used only if none of these paths is set. */
  readonly unless: readonly (readonly string[])[];
}

/** The connection settings that an account can have besides its name and password. */
const connectionWords = [
  ...['sslmode', 'sslcert', 'sslkey', 'sslrootcert', 'sslpassword', 'sslcrl', 'sslcrldir', 'sslnegotiation'],
  ...['gssencmode', 'channel_binding'],
];

/** Patroni's variables: they win over the file. */
const patroniVariables: readonly Variable[] = [
  ...section([], ['scope', 'namespace', 'name', 'site']),
  ...section(['consul'], ['host', 'port', 'url', 'scheme', 'token', 'token_file', 'dc', 'consistency', 'verify']),
  ...section(['consul'], ['cacert', 'cert', 'key', 'register_service', 'service_check_interval']),
  ...section(['consul'], ['service_check_tls_server_name', 'fast_failover']),
  ...section(['consul'], ['checks', 'service_tags'], 'list'),
  ...section(
    ['restapi'],
    ['listen', 'connect_address', 'certfile', 'keyfile', 'keyfile_password', 'cafile', 'ciphers'],
  ),
  ...section(['restapi'], ['verify_client', 'allowlist_include_members', 'request_queue_size', 'server_tokens']),
  ...section(['restapi'], ['allowlist'], 'list'),
  ...section(['restapi'], ['http_extra_headers', 'https_extra_headers'], 'map'),
  ...section(['ctl'], ['insecure', 'cacert', 'certfile', 'keyfile', 'keyfile_password']),
  ...section(['postgresql'], ['listen', 'connect_address', 'proxy_address', 'config_dir', 'data_dir', 'pgpass']),
  ...section(['postgresql'], ['bin_dir']),
  ...['pg_ctl', 'initdb', 'pg_controldata', 'pg_basebackup', 'postgres', 'pg_isready', 'pg_rewind'].map(program),
  // The names that the settings of the log had once: the newer ones win.
  named('PATRONI_LOGLEVEL', ['log', 'level']),
  named('PATRONI_LOGFORMAT', ['log', 'format']),
  named('PATRONI_LOG_DATEFMT', ['log', 'dateformat']),
  ...section(['log'], ['level', 'type', 'format', 'traceback_level', 'dateformat', 'max_queue_size', 'dir', 'mode']),
  ...section(['log'], ['file_size', 'file_num', 'deduplicate_heartbeat_logs']),
  ...section(['log'], ['static_fields', 'loggers'], 'map'),
  ...account('RESTAPI', ['restapi', 'authentication'], []),
  ...account('CTL', ['ctl', 'authentication'], []),
  ...['superuser', 'replication', 'rewind'].flatMap((role) =>
    account(role.toUpperCase(), ['postgresql', 'authentication', role], connectionWords),
  ),
];

/** slotkeeper's own: they win over the file, too. */
const ownVariables: readonly Variable[] = [named('SLOTKEEPER_HA', ['ha'])];

/** Consul's own variables: used if neither the file nor Patroni's variables set a value. */
const consulVariables: readonly Variable[] = [
  fallback('CONSUL_HTTP_ADDR', 'url', ['host', 'url', 'port']),
  fallback('CONSUL_HTTP_TOKEN', 'token', ['token', 'token_file']),
  fallback('CONSUL_HTTP_TOKEN_FILE', 'token_file', ['token', 'token_file']),
  fallback('CONSUL_HTTP_SSL', 'ssl', ['ssl']),
  fallback('CONSUL_HTTP_AUTH', 'http_auth', ['http_auth']),
  fallback('CONSUL_NAMESPACE', 'enterprise_namespace', ['enterprise_namespace']),
  fallback('CONSUL_PARTITION', 'partition', ['partition']),
  fallback('CONSUL_TLS_SERVER_NAME', 'tls_server_name', ['tls_server_name']),
  fallback('CONSUL_CAPATH', 'capath', ['cacert', 'capath']),
  fallback('CONSUL_CACERT', 'cacert', ['cacert', 'capath']),
  fallback('CONSUL_CLIENT_CERT', 'cert', ['cert']),
  fallback('CONSUL_CLIENT_KEY', 'key', ['key']),
  fallback('CONSUL_HTTP_SSL_VERIFY', 'verify', ['verify']),
];

/** Makes a role at the bootstrap; `PATRONI_<role>_OPTIONS` goes with it. */
const roleVariable = /^PATRONI_(.+)_PASSWORD$/;

const otherStores: readonly string[] = ['etcd', 'etcd3', 'zookeeper', 'exhibitor', 'raft', 'kubernetes'];
export const foreignVariable = new RegExp(`^PATRONI_(${[...otherStores, 'citus'].join('|').toUpperCase()})_.`);

/** The variable for a setting of the file; null = there is none. */
export function variableOf(path: readonly string[]): string | null {
  const names = [...ownVariables, ...patroniVariables].filter((it) => it.path.join('.') === path.join('.'));
  return names.at(-1)?.name ?? null;
}

/** The PATRONI_* variables that are set, but that `overlayEnvironment` does not read. */
export function unusedVariables(env: Environment): readonly string[] {
  const used = new Set([...patroniVariables.map(({ name }) => name), ...rolesFrom(env).map(([name]) => name)]);
  return Object.keys(env).filter((name) => name.startsWith('PATRONI_') && (env[name] ?? '') !== '' && !used.has(name));
}

/** Overrides the file's values with those of the environment. Empty variables are ignored, as in Patroni. */
export function overlayEnvironment(
  file: Readonly<Record<string, unknown>>,
  env: Environment,
): Overlaid & { readonly unusedStores: readonly string[] } {
  const named = [...settingsFrom([...patroniVariables, ...ownVariables], env), ...rolesFrom(env)];
  const patroni = overlay({ value: file, sources: new Map() }, named);
  const unsaid = consulVariables.filter(({ unless }) => unless.every((path) => isAbsent(valueAt(patroni.value, path))));
  // Patroni prefers Consul to every other store. Consul's own variables do not make it choose Consul.
  const shadowed = isMap(patroni.value['consul']) ? otherStores : [];
  const stores = Object.keys(env).flatMap((name): readonly GivenSetting[] => {
    const store = env[name] === '' ? undefined : foreignVariable.exec(name)?.[1]?.toLowerCase();
    return store === undefined || shadowed.includes(store) ? [] : [[name, [store], {}]];
  });
  const value = Object.fromEntries(Object.entries(patroni.value).filter(([key]) => !shadowed.includes(key)));
  const settings = [...settingsFrom(unsaid, withConsulPrecedence(env)), ...libpqSettings(value, env), ...stores];
  return {
    ...overlay({ ...patroni, value }, settings),
    unusedStores: shadowed.filter((store) => !isAbsent(file[store])),
  };
}

/**
 * As in Consul's own client, a token file overrides a token, `http://` does not override CONSUL_HTTP_SSL, `https://` implies
 * port 443, and `t` and `f` are truth values.
 */
function withConsulPrecedence(env: Environment): Environment {
  const isSet = (name: string): boolean => (env[name] ?? '') !== '';
  const truth = (name: string): string | undefined => env[name]?.replace(/^t$/i, 'true').replace(/^f$/i, 'false');
  const address = env['CONSUL_HTTP_ADDR']?.replace(/^(https:\/\/(?:[^:/]+|\[[^\]]+\]))\/?$/, '$1:443');
  return {
    ...env,
    CONSUL_HTTP_SSL: truth('CONSUL_HTTP_SSL'),
    CONSUL_HTTP_SSL_VERIFY: truth('CONSUL_HTTP_SSL_VERIFY'),
    ...(isSet('CONSUL_HTTP_TOKEN_FILE') ? { CONSUL_HTTP_TOKEN: '' } : {}),
    CONSUL_HTTP_ADDR: isSet('CONSUL_HTTP_SSL') ? address?.replace(/^http:\/\//, '') : address,
  };
}

/** Lays single settings over a document. One that has no place (a section is not an object) is left out. */
export function overlay(below: Overlaid, settings: readonly GivenSetting[]): Overlaid {
  const value = structuredClone(below.value) as Record<string, unknown>;
  const sources = new Map(below.sources);
  for (const [source, path, found] of settings) {
    if (setAt(value, path, found)) sources.set(path.join('.'), source);
  }
  return { value, sources };
}

function settingsFrom(variables: readonly Variable[], env: Environment): readonly GivenSetting[] {
  return variables.flatMap(({ name, path, form }): readonly GivenSetting[] => {
    const raw = env[name] ?? '';
    return raw === '' ? [] : [[name, path, valueFrom(raw, form)]];
  });
}

/** Roles of `bootstrap.users`: a password creates a role, and options without a password are ignored. */
function rolesFrom(env: Environment): readonly GivenSetting[] {
  const known = new Set(patroniVariables.map(({ name }) => name));
  return Object.keys(env).flatMap((name): readonly GivenSetting[] => {
    const role = known.has(name) || foreignVariable.test(name) ? undefined : roleVariable.exec(name)?.[1];
    const password = env[name] ?? '';
    if (role === undefined || password === '') return [];
    const path = ['bootstrap', 'users', role];
    const source = `PATRONI_${role}_OPTIONS`;
    const options = env[source] ?? '';
    return [
      [name, [...path, 'password'], password],
      ...(options === '' ? [] : [[source, [...path, 'options'], valueFrom(options, 'list')] as const]),
    ];
  });
}

function section(
  path: readonly string[],
  names: readonly string[],
  form: Variable['form'] = 'text',
): readonly Variable[] {
  return names.map((name) => named(['PATRONI', ...path, name].join('_').toUpperCase(), [...path, name], form));
}

function named(name: string, path: readonly string[], form: Variable['form'] = 'text'): Variable {
  return { name, path, form, unless: [] };
}

function program(name: string): Variable {
  return named(`PATRONI_POSTGRESQL_BIN_${name.toUpperCase()}`, ['postgresql', 'bin_name', name]);
}

function account(prefix: string, path: readonly string[], more: readonly string[]): readonly Variable[] {
  return ['username', 'password', ...more].map((name) =>
    named(`PATRONI_${prefix}_${name.toUpperCase()}`, [...path, name]),
  );
}

function fallback(name: string, key: string, unless: readonly string[]): Variable {
  return { name, path: ['consul', key], form: 'text', unless: unless.map((it) => ['consul', it]) };
}

/** Sets a value, and creates the sections on the way; false if the file has something other than a section there. */
function setAt(root: Record<string, unknown>, path: readonly string[], value: unknown): boolean {
  let at = root;
  for (const key of path.slice(0, -1)) {
    if (at[key] === '') at[key] = null;
    const next = (at[key] ??= {});
    if (!isMap(next)) return false;
    at = next;
  }
  at[path.at(-1) ?? ''] = value;
  return true;
}

/** A list or object as Patroni reads it from a variable. Anything else stays a text, which the field then refuses. */
function valueFrom(raw: string, form: Variable['form']): unknown {
  if (form === 'text') return raw;
  const isWritten = form === 'list' ? raw.trim().startsWith('-') || raw.includes('[') : raw.trim().startsWith('{');
  const source = isWritten ? raw : form === 'list' ? `[${raw}]` : `{${raw}}`;
  const document = readYaml(source, () => false);
  return 'problems' in document ? raw : document.value;
}

/** The settings that libpq's variables give to the roles of `file` that do not have them: variable, path and value. */
function libpqSettings(
  file: unknown,
  env: Readonly<Record<string, string | undefined>>,
): readonly (readonly [string, readonly string[], string])[] {
  return ['superuser', 'replication', 'rewind'].flatMap((role) => {
    const section = ['postgresql', 'authentication', role];
    if (!isMap(valueAt(file, role === 'superuser' ? ['postgresql'] : section))) return [];
    return Object.entries(sslVariables).flatMap(([option, variable]) => {
      const [path, value] = [[...section, option], env[variable] ?? ''];
      const isFixed = role === 'replication' && fixedForReplication.has(option);
      return value === '' || isFixed || !isAbsent(valueAt(file, path)) ? [] : [[variable, path, value] as const];
    });
  });
}
