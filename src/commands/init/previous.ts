import type { AgentConfig } from '../../config/agent.ts';
import { isMap } from '../../config/field.ts';
import type { ConsulConfig } from '../../config/sections/consul.ts';
import { readYaml } from '../../config/yaml-document.ts';
import { agentConfig } from '../agent.ts';
import { ConfigurationError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { InitOptions } from './answers.ts';
import type { FoundServer } from './found.ts';
import { findServer, knownPassword } from './server.ts';

// The file that `init` replaces supplies every answer that is not given again: an agent may be running with it.

/** Null = the file has errors. */
export function previousConfig(configFile: string, stop: AbortSignal): Promise<AgentConfig | null> {
  return agentConfig({ configFile, ha: null }, { env: {}, stop }).catch((error: unknown) => {
    if (error instanceof ConfigurationError) return null;
    throw error;
  });
}

/** `given`: from the options and the environment. The previous token is never sent to another Consul. */
export function consulAgain(given: ConsulConfig, options: InitOptions, previous: AgentConfig | null): ConsulConfig {
  if (previous === null) return given;
  const { consul } = previous;
  const isSame = consul.host === given.host && consul.port === given.port && consul.socketPath === given.socketPath;
  if (options.consul !== null && !isSame) return given;
  const isTokenKept = options.tokenFile === null && (consul.token ?? consul.tokenFile) !== null;
  const { token, tokenFile } = isTokenKept ? consul : given;
  const scheme = options.consul?.includes('://') === true ? given.scheme : consul.scheme;
  return { ...consul, scheme, token, tokenFile, httpAuth: consul.httpAuth ?? given.httpAuth };
}

/** The previous file's server, unless the options name another one or it no longer answers there. */
export async function findServerAgain(
  options: InitOptions,
  previous: AgentConfig | null,
  terminal: Terminal,
): Promise<FoundServer> {
  if (previous === null) return findServer(options, terminal);
  const { address, credentials } = previous.postgresql;
  const isElsewhere =
    (options.host ?? address.host) !== address.host || (options.port ?? address.port) !== address.port;
  if (isElsewhere) return findServer(options, terminal);
  const username = options.username ?? credentials.user;
  const password = knownPassword(terminal) ?? (username === credentials.user ? credentials.password : null);
  const env = password === null ? terminal.env : { ...terminal.env, PGPASSWORD: password };
  return findServer({ host: address.host, port: address.port, username }, { ...terminal, env }).catch(() =>
    findServer(options, terminal),
  );
}

/** The settings of the file `before` that `after` lacks, by their names with dots. */
export function droppedSettings(before: string, after: string): readonly string[] {
  const [old, fresh] = [before, after].map((text) => {
    const document = readYaml(text);
    return 'value' in document ? document.value : null;
  });
  return missingIn(fresh, old);
}

function missingIn(fresh: unknown, old: unknown): readonly string[] {
  if (!isMap(old) || !isMap(fresh)) return [];
  return Object.entries(old).flatMap(([key, value]) =>
    Object.hasOwn(fresh, key) ? missingIn(fresh[key], value).map((name) => `${key}.${name}`) : [key],
  );
}
