export const members = ['n1', 'n2', 'n3'] as const;
export type Member = (typeof members)[number];

/** Present only where the Consul servers are apart from the databases. */
export const consulHosts = ['c1', 'c2', 'c3'] as const;

/** The writer and most consumers are on `client`, the subscriber is on `far`. `old` is the host that was replaced last. */
const hosts = [...members, ...consulHosts, 'client', 'far', 'old'] as const;
export type Host = (typeof hosts)[number];

export const consulPorts = '8300-8302';
export const postgresPort = '5432';

/** The scope for which consul/policy.hcl is written. */
export const scope = 'demo';

/** The last part of the host's addresses, until it is replaced. */
export function firstNumberOf(host: Host): number {
  return hosts.indexOf(host) + 1;
}

export function isMember(name: string): name is Member {
  return members.some((member) => member === name);
}

export function without<T extends Host>(all: readonly T[], ...excluded: readonly Host[]): T[] {
  return all.filter((host) => !excluded.includes(host));
}
