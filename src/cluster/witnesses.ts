import type { ClusterKeys, Key, Member } from '../domain/cluster.ts';
import { type LeaseTerms, takeoverMs } from '../domain/lease.ts';
import { isPausedIn, timesIn } from './config.ts';

/** Which agent a member key belongs to. A name does not say that: a replaced host may come back. Null = none. */
export function witnessIdOf(key: Key<Member> | undefined): string | null {
  return key?.value?.extras?.witness?.session ?? key?.session ?? null;
}

/** The identities of the witnesses that are older agents, whose vouchers do not say who sent them. */
export function olderWitnessesIn({ members }: ClusterKeys, { sessions }: LeaseTerms): readonly string[] {
  return [...(sessions ?? [])].flatMap(([name, id]) => {
    const key = members.get(name);
    return key?.session === id && key.value?.extras?.witness === undefined ? [id] : [];
  });
}

/** The terms under which the present leader can be evicted; null = only the end of its session frees the key. */
export function evictableIn({ lease, leader, config }: ClusterKeys): LeaseTerms | null {
  if (lease?.value?.state !== 'extended' || leader?.session == null) return null;
  const { terms } = lease.value;
  // An older leader may have stopped fencing under a later version. Others replace their terms first.
  const isFencing = terms.sessions !== null || terms.configIndex === (config?.modifyIndex ?? 0);
  return terms.term === leader.modifyIndex && isFencing && terms.witnesses.length > 0 ? terms : null;
}

/** The versions of all witnesses' member keys, if each consents at the present heartbeat; otherwise null. */
export function consentsIn(
  { members, beat }: ClusterKeys,
  { witnesses, sessions }: LeaseTerms,
): ReadonlyMap<string, number> | null {
  if (beat === null || witnesses.length === 0) return null;
  const versions = new Map<string, number>();
  for (const name of witnesses) {
    const key = members.get(name);
    if (key?.value?.extras?.leaseConsent !== beat.modifyIndex) return null;
    if (sessions !== null && sessions.get(name) !== witnessIdOf(key)) return null;
    versions.set(name, key.modifyIndex);
  }
  return versions;
}

/** How long a failover takes if only the leader's host fails, and Consul keeps its own leader. */
export function afterHostLossMsIn(keys: ClusterKeys): number {
  const expiryMs = timesIn(keys).ttl * 1_000;
  const terms = evictableIn(keys);
  if (terms === null || isPausedIn(keys)) return expiryMs;
  const evictionMs = terms.shortMs + terms.marginMs;
  // Once the session has expired, its lock delay applies.
  if (evictionMs < (expiryMs * 2) / 3) return evictionMs + takeoverMs;
  return Math.max(expiryMs, evictionMs + takeoverMs);
}
