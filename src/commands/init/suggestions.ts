import { isWildcard } from '../../config/address.ts';
import type { Ha } from '../../domain/config.ts';
import { parseUrl } from '../../domain/url.ts';
import { type Found, isAt, isTaken, knownScope } from './found.ts';
import type { Manager } from './postgres/introduction.ts';

/** The value for `ha`: what was asked for (null = nothing), or `beside` if a Patroni leads and is not replaced. */
export function haBeside(manager: Manager | null, ha: Ha | null): Ha {
  return ha === 'manage' ? ha : manager === 'patroni' ? 'beside' : (ha ?? 'observe');
}

/** The name of the cluster in Consul, or in the server's `cluster_name`; null = neither is known. */
export function suggestedScope(found: Found): string | null {
  const { clusterName } = found.server.says;
  // Debian's packages call every cluster something like 15/main.
  const isName = clusterName !== '' && !clusterName.includes('/') && !isTaken(clusterName, found);
  return knownScope(found) ?? (isName ? clusterName : null);
}

/**
 * The member's name where Consul has it, else `previous`, which may have been guessed without a token, else the host's; with the
 * port where another member of the cluster has that.
 */
export function suggestedName(found: Found, scope: string, previous: string | null = null): string {
  const members = found.clusters.get(scope)?.members ?? new Map<string, never>();
  const addressOf = (name: string) => parseUrl(members.get(name)?.value?.connUrl ?? '');
  const names = previous !== null && members.has(previous) ? [] : [...members.keys()];
  const own = names.find((name) => {
    const address = addressOf(name);
    return address !== undefined && isAt(found, address);
  });
  const known = own ?? previous;
  if (known !== null) return known;
  const { port } = found.server.says;
  const host = found.hostName.split('.')[0] ?? found.hostName;
  const candidates = [host, found.hostName, `${host}-${port}`];
  for (let number = 2; ; number += 1) {
    const free = candidates.find((name) => !members.has(name));
    if (free !== undefined) return free;
    candidates.push(`${host}-${port}-${number}`);
  }
}

/** The address by which other hosts reach the server: one on which it listens. */
export function suggestedHost({ server, addresses }: Found): string {
  const listened = server.says.listenAddresses.split(',').map((host) => host.trim());
  const isOpen = listened.some(isWildcard);
  const reachable = addresses.filter((address) => isOpen || listened.includes(address));
  const named = listened.filter((host) => host !== '' && !isWildcard(host));
  return [...reachable, ...named].find((host) => !isLocal(host)) ?? named[0] ?? 'localhost';
}

/** Only this host itself can reach such an address. */
export function isLocal(host: string): boolean {
  return host === 'localhost' || host === '::1' || host.startsWith('127.');
}
