import type { ClusterKeys } from '../domain/cluster.ts';
import { type LeaseTerms, takeoverMs } from '../domain/lease.ts';
import { timesIn } from './config.ts';

/** The terms under which the present leader can be evicted; null = only the end of its session frees the key. */
export function evictableIn({ lease, leader, config }: ClusterKeys): LeaseTerms | null {
  if (lease?.value?.state !== 'extended' || leader?.session == null) return null;
  const { terms } = lease.value;
  const isCurrent = terms.term === leader.modifyIndex && terms.configIndex === (config?.modifyIndex ?? 0);
  return isCurrent && terms.witnesses.length > 0 ? terms : null;
}

/** The versions of all witnesses' member keys, if each consents at the present heartbeat; otherwise null. */
export function consentsIn(
  { members, beat }: ClusterKeys,
  { witnesses }: LeaseTerms,
): ReadonlyMap<string, number> | null {
  if (beat === null || witnesses.length === 0) return null;
  const versions = new Map<string, number>();
  for (const name of witnesses) {
    const key = members.get(name);
    if (key?.value?.extras?.leaseConsent !== beat.modifyIndex) return null;
    versions.set(name, key.modifyIndex);
  }
  return versions;
}

/** How long a failover takes if only the leader's host fails, and Consul keeps its own leader. */
export function afterHostLossMsIn(keys: ClusterKeys): number {
  const expiryMs = timesIn(keys).ttl * 1_000;
  const terms = evictableIn(keys);
  if (terms === null) return expiryMs;
  const evictionMs = terms.shortMs + terms.marginMs;
  // Once the session has expired, its lock delay applies.
  if (evictionMs < (expiryMs * 2) / 3) return evictionMs + takeoverMs;
  return Math.max(expiryMs, evictionMs + takeoverMs);
}
