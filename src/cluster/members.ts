import { type ClusterKeys, type Key, leaderName, type Member, type Status } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { Lsn } from '../domain/lsn.ts';
import { listedRole } from './quorum.ts';
import { isSyncStandby } from './sync.ts';
import { parseUrl, type UrlAddress } from '../domain/url.ts';

/**
 * Whether a read returned none of the cluster's keys. That proves nothing, because Consul gives the same answer to a token that may
 * not read them. A slot key with the index 0 is only remembered by this agent.
 */
export function seesNoKeys(keys: ClusterKeys): boolean {
  const isRead = (key: unknown): boolean =>
    typeof key === 'object' && key !== null && 'modifyIndex' in key && key.modifyIndex !== 0;
  return keys.members.size === 0 && ![...Object.values<unknown>({ ...keys }), ...keys.slotKeys.values()].some(isRead);
}

/** The members that report a running primary and whose sessions are alive; sorted. */
export function primariesIn({ members }: ClusterKeys): readonly string[] {
  const names = [...members].filter(([, { session, value }]) => session !== null && isRunningPrimary(value));
  return names.map(([name]) => name).sort();
}

export function isRunningPrimary(member: Member | null): boolean {
  return member !== null && member.role === 'primary' && member.state === 'running';
}

/** The status, only if the present leader wrote it in its present term: then the primary's slots are known. */
export function currentStatus(keys: ClusterKeys | null): Status | null {
  if (keys === null || leaderName(keys) === null) return null;
  const status = keys.status?.value ?? null;
  return status?.extras != null && status.extras.term === keys.leader?.modifyIndex ? status : null;
}

/** The members that stream through `name`, directly or not. */
export function downstreamOf(keys: ClusterKeys, name: string): readonly string[] {
  const found = new Set<string>();
  for (let grew = true; grew;) {
    grew = false;
    for (const [member, key] of keys.members) {
      const upstream = key.value?.extras?.upstream ?? null;
      if (upstream === null || found.has(member) || member === name) continue;
      if (upstream === name || found.has(upstream)) {
        found.add(member);
        grew = true;
      }
    }
  }
  return [...found].sort();
}

/** A cache: a member key stays the same object until it is written again, and parsing URLs takes time. */
const addresses = new WeakMap<Key<Member>, UrlAddress | null>();

/** The address of a member's server, from its connection URL; null = the key has none. */
export function addressOf(key: Key<Member>): UrlAddress | null {
  const known = addresses.get(key);
  if (known !== undefined) return known;
  const parsed = parseUrl(key.value?.connUrl ?? '');
  const address = parsed === undefined ? null : { host: parsed.host, port: parsed.port };
  addresses.set(key, address);
  return address;
}

/** A member's role in the cluster, which may say more than the role in its key. */
export function roleIn(
  keys: ClusterKeys,
  config: DynamicConfig | null,
  name: string,
  key: Key<Member> | undefined,
): 'leader' | 'standby_leader' | 'sync_standby' | 'quorum_standby' | 'replica' {
  if (name === leaderName(keys))
    return config?.lead.standbyCluster != null || key?.value?.role === 'standby_leader' ? 'standby_leader' : 'leader';
  return config?.lead.synchronousMode !== false && isSyncStandby(keys, name) ? listedRole(keys, config) : 'replica';
}

export type ShownRole = ReturnType<typeof roleIn> | 'primary' | 'former_primary' | 'unknown';

/** The role for people. Patroni's format, which `roleIn` follows, calls every member but the leader a replica. */
export function shownRoleIn(
  keys: ClusterKeys,
  config: DynamicConfig | null,
  name: string,
  key: Key<Member> | undefined,
): ShownRole {
  const member = key?.value ?? null;
  if (member === null || name === leaderName(keys)) return roleIn(keys, config, name, key);
  if (isRunningPrimary(member)) return 'primary';
  if (member.role === 'primary' || member.role === 'demoted') return 'former_primary';
  // An agent that only observes learns the role from a running server.
  if (member.role === 'uninitialized' && member.extras?.observes === true) return 'unknown';
  return roleIn(keys, config, name, key);
}

/** How far the standby that streams from the leader through this slot had flushed when `status` was made; 0 = it does not say. */
export function flushedThrough(keys: ClusterKeys | null, slot: string): Lsn {
  const report = currentStatus(keys)?.extras?.physical.get(slot);
  return report?.active === true ? (report.restartLsn ?? 0n) : 0n;
}

/** Whether agents elect the leader (`ha: manage`): then member keys say who could lead. */
export function promotesItself({ members }: ClusterKeys): boolean {
  return [...members.values()].some(({ value }) => (value?.extras?.candidacy ?? value?.extras?.bid ?? null) !== null);
}

/** The member that leads or led last; null = Consul has no record of one. */
export function lastLeaderIn(keys: ClusterKeys): string | null {
  const recorded = promotesItself(keys) ? keys.terms?.value : keys.leaderHistory?.value;
  return leaderName(keys) ?? recorded?.at(-1)?.leader ?? null;
}
