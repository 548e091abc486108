export const members = ['n1', 'n2', 'n3'] as const;
export type Member = (typeof members)[number];

/** Present only where the Consul servers are apart from the databases. */
export const consulHosts = ['c1', 'c2', 'c3'] as const;

/** The writer and most consumers are on `client`, the subscriber is on `far`. */
const hosts = [...members, ...consulHosts, 'client', 'far'] as const;
export type Host = (typeof hosts)[number];

export const consulPorts = '8300-8302';
export const postgresPort = '5432';

/** The scope for which consul/policy.hcl is written. */
export const scope = 'demo';

/** In a range that is reserved for documentation. */
export function addressOf(host: Host): string {
  return `192.0.2.${hosts.indexOf(host) + 1}`;
}

export function macOf(host: Host): string {
  return `02:00:00:00:00:0${hosts.indexOf(host) + 1}`;
}

export function isMember(name: string): name is Member {
  return members.some((member) => member === name);
}

export function without<T extends Host>(all: readonly T[], ...excluded: readonly Host[]): T[] {
  return all.filter((host) => !excluded.includes(host));
}
