import { createServer } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { decodeAgentConfig } from '../../config/agent.ts';
import type { HostPort } from '../../config/address.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import type { Environment } from '../../config/environment.ts';
import type { ConsulConfig } from '../../config/sections/consul.ts';
import { createConsulClient, type ConsulClient } from '../../consul/client.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { ConsulError, PartialReadError, type PrefixRead } from '../../consul/port.ts';
import { passwordFromFile } from '../../postgres/connection/passfile.ts';
import { ConfigurationError } from '../failure.ts';
import type { FoundServer, KnownClusters } from './found.ts';
import { isLocal } from './suggestions.ts';

/** Short, because a person is waiting. */
const requestTimeoutMs = 10_000;

/** The Consul settings for the agent's file: the given options, and for the rest the environment. Throws ConfigurationError. */
export function consulOf(
  { consul, tokenFile }: { readonly consul: string | null; readonly tokenFile: string | null },
  env: Environment,
): ConsulConfig {
  const given = [
    ...(consul === null ? [] : ([['--consul', ['consul', 'url'], consul]] as const)),
    ...(tokenFile === null ? [] : ([['--token-file', ['consul', 'token_file'], tokenFile]] as const)),
  ];
  const rest = 'scope: any\nname: any\nconsul: {}\npostgresql: {data_dir: /}';
  const ofConsul = Object.entries(env).filter(([name]) => /^(PATRONI_)?CONSUL_/.test(name));
  const read = decodeAgentConfig(rest, Object.fromEntries(ofConsul), given);
  if ('problems' in read) throw new ConfigurationError('could not determine the address of Consul', read.problems);
  return read.config.consul;
}

export function consulClient(consul: ConsulConfig): ConsulClient {
  return createConsulClient({ ...consul, requestTimeoutMs });
}

/** Every cluster below the namespace that the token may see. Throws ConsulError when Consul does not answer. */
export async function clustersIn(consul: ConsulClient, namespace: string, signal: AbortSignal): Promise<KnownClusters> {
  const read = await consul.visibleKeys(`${namespace}/`, signal).catch(noKeysIfDenied);
  const scopes = new Set(read.entries.map(({ key }) => key.slice(namespace.length + 1).split('/')[0] ?? ''));
  return new Map(
    [...scopes].map((scope) => {
      const names = scopeKeys(namespace, scope);
      const entries = read.entries.filter(({ key }) => key.startsWith(names.prefix));
      return [scope, decodeKeys(names, { ...read, entries }, decodeDynamicConfig).keys];
    }),
  );
}

/**
 * `clusters` with all keys of the cluster that the file is for. A listing may omit some, and the member would then get a second
 * name, under which its server looks like a second primary. Throws ConsulError, also if ACLs hide some of these keys.
 */
export async function withOwnCluster(
  clusters: KnownClusters,
  consul: ConsulClient,
  { namespace, scope }: { readonly namespace: string; readonly scope: string },
  signal: AbortSignal,
): Promise<KnownClusters> {
  const names = scopeKeys(namespace, scope);
  const read = await consul.readPrefix(names.prefix, { index: 0, waitMs: 0, signal }).catch(noKeysIfDenied);
  if (read.entries.length === 0) return clusters;
  return new Map([...clusters, [scope, decodeKeys(names, read, decodeDynamicConfig).keys]]);
}

/** A token for one cluster may not list the others, and the checks at the end of `init` report a token that is refused. */
function noKeysIfDenied(error: unknown): PrefixRead {
  const isDenied = error instanceof ConsulError && error.statusCode === 403;
  if (!isDenied || error instanceof PartialReadError) throw error;
  return { index: 0, entries: [] };
}

/** This host's addresses; first the one under which the Consul agent on it is known to all others. */
export async function ownAddresses(
  consul: ConsulClient,
  { host }: Pick<ConsulConfig, 'host'>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const ofInterfaces = Object.values(networkInterfaces())
    .flatMap((all) => all ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .sort((a, b) => (a.family < b.family ? -1 : 1))
    .map(({ address }) => address);
  const isHere = isLocal(host) || ofInterfaces.includes(host);
  // The token may lack the right to ask: then the interfaces have to do.
  const advertised = isHere ? (await consul.agentSetup(signal).catch(() => null))?.address : null;
  return advertised == null ? ofInterfaces : [advertised, ...ofInterfaces.filter((it) => it !== advertised)];
}

export function hostName(): string {
  return hostname();
}

/** The first port from this one on at which nobody on this host listens. */
export async function freePort(from: number): Promise<number> {
  for (let port = from; port < from + 100; port += 1) if (await isFree(port)) return port;
  return from;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ port, host: '0.0.0.0' }, () => server.close(() => resolve(true)));
  });
}

/** The password file of the server's user, if it has a line for the other members; null = it has none. */
export async function passfileOf({ account, username }: FoundServer, address: HostPort): Promise<string | null> {
  if (account?.home == null) return null;
  const file = join(account.home, '.pgpass');
  const password = await passwordFromFile(file, { ...address, database: 'postgres' }, username).catch(() => null);
  return password === null ? null : file;
}
