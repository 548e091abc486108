import { existsSync } from 'node:fs';
import { parseAddress } from './address.ts';
import type { Problem } from '../domain/problem.ts';
import { configurationVariable, namesCluster, readDocument } from './document.ts';
import type { Environment, GivenSetting } from './environment.ts';
import { child, isAbsent, isMap, optional, ownValue, valueAt, wrong, type Field } from './field.ts';
import { namespace, scopeName } from './names.ts';
import { consulSection, type ConsulConfig } from './sections/consul.ts';
import { restAccess, type RestAccess } from './sections/ctl.ts';
import { apiUrlOf, defaultPort } from './sections/restapi.ts';
import { readSources } from './source.ts';

/** What a command needs to look at a cluster: where Consul is, and which keys. */
export interface ClusterAccess {
  readonly scope: string;
  readonly namespace: string;
  readonly consul: ConsulConfig;
  readonly rest: RestAccess;
  /** Where the agent answers whose file was read; null = it is not an agent's file. */
  readonly agentUrl: string | null;
}

/** The values from the command line; null = not given. */
export interface AccessOptions {
  /** An agent's configuration, a patroni.yml or a patronictl.yaml. */
  readonly configFile: string | null;
  /** host:port or URL. */
  readonly consul: string | null;
  readonly scope: string | null;
  readonly namespace: string | null;
  readonly tokenFile: string | null;
  /** Certificates of members are not verified, whatever the configuration says. */
  readonly insecure?: boolean;
}

/**
 * Finds a cluster: the command line wins over the environment, which wins over the configuration file. If no file is
 * named, `defaultFile` is read if it exists. `file`: which one was read; null = none.
 */
export async function loadClusterAccess(
  options: AccessOptions,
  env: Environment,
  defaultFile: string,
): Promise<
  { readonly access: ClusterAccess } | { readonly problems: readonly Problem[]; readonly file: string | null }
> {
  const file = accessFile(options, env, defaultFile);
  const isReplaced = file === defaultFile && !existsSync(file) && namesCluster(env);
  const sources = file === null || isReplaced ? [] : await readSources(file);
  if ('problems' in sources) return { problems: sources.problems, file };
  // Like this host's file, its configuration in the environment is not for another Consul.
  const variables = options.consul === null ? env : { ...env, [configurationVariable]: '' };
  const document = readDocument(sources, variables, settingsOf(options));
  if ('problems' in document) return { ...document, file };
  const { read, problems } = document.decode(declaration);
  return read === wrong ? { problems, file } : { access: read };
}

/** The configuration file that counts for these options; null = none. */
export function accessFile(options: AccessOptions, env: Environment, defaultFile: string): string | null {
  const path = options.configFile ?? env['PATRONICTL_CONFIG_FILE'] ?? fileOfThisHost(options, defaultFile);
  return path === '' ? null : path;
}

/** `for_clients`: it has settings, but none that describe a member, like a patronictl.yaml. An unreadable file may be a member's. */
export async function contentsOf(path: string): Promise<'nothing' | 'for_clients' | 'for_member'> {
  const sources = await readSources(path);
  const document = 'problems' in sources ? sources : readDocument(sources, {}, []);
  if ('problems' in document) return 'for_member';
  if (document.isEmpty) return 'nothing';
  const describesMember: Field<boolean> = (value) =>
    ['name', 'postgresql'].some((key) => !isAbsent(valueAt(value, [key])));
  return document.decode(describesMember).read === false ? 'for_clients' : 'for_member';
}

/** With `--consul` this host's file is not read: a Consul of another cluster must not get this one's token. */
function fileOfThisHost({ consul }: AccessOptions, defaultFile: string): string {
  return consul === null && existsSync(defaultFile) ? defaultFile : '';
}

function settingsOf(options: AccessOptions): readonly GivenSetting[] {
  const given: GivenSetting[] = [
    ['--scope', ['scope'], options.scope],
    ['--namespace', ['namespace'], options.namespace],
  ];
  if (options.consul !== null) {
    // The whole address of Consul must come from one source.
    for (const key of ['host', 'port', 'scheme']) given.push(['--consul', ['consul', key], null]);
    given.push(['--consul', ['consul', 'url'], options.consul]);
  }
  if (options.tokenFile !== null) {
    given.push(
      ['--token-file', ['consul', 'token'], null],
      ['--token-file', ['consul', 'token_file'], options.tokenFile],
    );
  }
  if (options.insecure === true) given.push(['--insecure', ['ctl', 'insecure'], true]);
  // A null deletes the setting below; an option that was not given does not change it.
  return given.filter(([name, , value]) => value !== null || name === '--consul' || name === '--token-file');
}

/** Commands do not need the rest of the file, so it is not checked. */
const declaration: Field<ClusterAccess> = (value, place) => {
  const at = <T>(key: string, field: Field<T>): T | typeof wrong =>
    field(isMap(value) ? ownValue(value, key) : undefined, child(place, key));
  const scope = at('scope', scopeName('the name of the cluster (--scope)'));
  const space = at('namespace', optional(namespace, 'service'));
  const consul = at('consul', (section, there) => consulSection(isAbsent(section) ? {} : section, there));
  const rest = restAccess(value, place);
  if (scope === wrong || space === wrong || consul === wrong || rest === wrong) return wrong;
  return { scope, namespace: space, consul, rest, agentUrl: agentUrlIn(value) };
};

/** Null if the address is not a simple one: nothing depends on it. */
function agentUrlIn(value: unknown): string | null {
  const part = (map: unknown, key: string): unknown => (isMap(map) ? ownValue(map, key) : undefined);
  if (isAbsent(part(value, 'postgresql'))) return null;
  const restapi = part(value, 'restapi');
  const given = part(restapi, 'connect_address') ?? part(restapi, 'listen') ?? '127.0.0.1';
  const address = typeof given === 'string' ? parseAddress(given, defaultPort) : undefined;
  return address === undefined ? null : apiUrlOf(address, !isAbsent(part(restapi, 'certfile')));
}
