import type { HostPort } from '../../config/address.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Account } from '../../postgres/files/server-user.ts';
import type { Introduction } from './postgres/introduction.ts';

/** The server on this host, as it was found. */
export interface FoundServer {
  readonly says: Introduction;
  /** The folder of its socket; null = the server was reached over TCP. */
  readonly socketFolder: string | null;
  /** The role that could log in. */
  readonly username: string;
  /** Null = none was asked for. */
  readonly password: string | null;
  /** Null = the role may not know. */
  readonly binDir: string | null;
  /** As whom the server runs, and its agent; null = not known. */
  readonly account: Account | null;
}

/** The clusters that have keys in Consul, by scope. */
export type KnownClusters = ReadonlyMap<string, ClusterKeys>;

/** Everything that can be found on a host without asking a person. */
export interface Found {
  readonly server: FoundServer;
  readonly hostName: string;
  /** This host's own addresses, beginning with the one that Consul's agent announces to other hosts. */
  readonly addresses: readonly string[];
  readonly clusters: KnownClusters;
}

/** The name under which Consul knows the cluster of this server; null = it knows none. */
export function knownScope({ server, clusters }: Pick<Found, 'server' | 'clusters'>): string | null {
  const { systemIdentifier } = server.says;
  return [...clusters].find(([, { initialize }]) => initialize?.value === systemIdentifier)?.[0] ?? null;
}

/** Whether another cluster in Consul has this name. */
export function isTaken(scope: string, { server, clusters }: Pick<Found, 'server' | 'clusters'>): boolean {
  const identifier = clusters.get(scope)?.initialize?.value ?? null;
  return identifier !== null && identifier !== '' && identifier !== server.says.systemIdentifier;
}

/** Whether an address from a member key is that of this server. */
export function isAt(found: Pick<Found, 'addresses' | 'hostName' | 'server'>, { host, port }: HostPort): boolean {
  return port === found.server.says.port && [...found.addresses, found.hostName].includes(host);
}
