// What the keys say about a former leader for which an election waits (L8, L10).

import type { ClusterKeys } from '../domain/cluster.ts';
import type { Unfenced } from '../domain/lease.ts';
import type { Reason } from '../domain/reason.ts';
import { requestIn } from './handover.ts';

export function unfencedIn(keys: ClusterKeys | null): Unfenced | null {
  const record = keys?.lease?.value;
  return record?.state === 'basic' ? (record.unfenced ?? null) : null;
}

/** Whether that member's agent is alive, and makes no bid while its server is down. */
export function isStartingIn(keys: ClusterKeys | null, member: string): boolean {
  const key = keys?.members.get(member);
  const extras = key?.session == null ? null : (key.value?.extras ?? null);
  return extras?.bid === null && extras.candidacy?.unfitCode === 'server_down';
}

/** For reports: why no member takes the vacant key for an unknown time; null = the former leader is no such obstacle. */
export function awaitedLeaderIn(keys: ClusterKeys): Reason | null {
  const leader = keys.terms?.value?.at(-1)?.leader;
  if (leader === undefined || requestIn(keys)?.leader === null) return null;
  if (isStartingIn(keys, leader)) return { code: 'former_starts', leader };
  const isSilent = unfencedIn(keys)?.leader === leader && keys.members.get(leader)?.value?.extras?.bid == null;
  return isSilent ? { code: 'former_unfenced', leader } : null;
}
