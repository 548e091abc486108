import { equal } from '../base/equal.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { parseUrl, restAddressOf } from '../domain/url.ts';
import { forgetAddress, prepareAddress } from './lookup.ts';

/**
 * Returns a function that keeps the addresses of the members in the newest keys. Vouchers and failsafe calls begin only when
 * Consul fails, which may be the name server, too. So a member's names are resolved beforehand, once for each of its sessions.
 */
export function memberAddresses(): (keys: ClusterKeys | null) => void {
  let seen: ClusterKeys['members'] | null = null;
  let kept: ReadonlyMap<string, string> = new Map();
  return (keys) => {
    if (keys === null || equal(keys.members, seen)) return;
    seen = keys.members;
    const wanted = new Map(
      [...keys.members.values()].flatMap(({ session, value }) =>
        [parseUrl(value?.connUrl ?? '')?.host, restAddressOf(value?.apiUrl ?? '')?.host].flatMap((host) =>
          host === undefined ? [] : [[`${session ?? ''} ${host}`, host] as const],
        ),
      ),
    );
    const hosts = new Set(wanted.values());
    for (const host of kept.values()) if (!hosts.has(host)) forgetAddress(host);
    for (const [id, host] of wanted) if (!kept.has(id)) prepareAddress(host, 'outage');
    kept = wanted;
  };
}
