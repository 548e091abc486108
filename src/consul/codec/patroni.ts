// What is read from the keys of a Patroni beside the agents. It rewrites them all the time, so only a change of these results is news.

import type { ClusterKeys, PatroniCandidate } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { ScopeKeys } from '../keys.ts';
import type { KvEntry, PrefixRead } from '../port.ts';
import { decodeMember } from './member.ts';
import { decodeStatus } from './status.ts';

export function patronisIn(
  prefix: string,
  { entries }: PrefixRead,
): Pick<ClusterKeys, 'patroniCandidates' | 'newestPatroni'> {
  const patroniCandidates = new Map<string, PatroniCandidate>();
  const majors: number[] = [];
  for (const { key, value, session } of entries) {
    if (!key.startsWith(prefix) || session === null) continue;
    const member = decodeMember(value ?? '', () => undefined);
    if (member?.extras !== null) continue;
    const { version, connUrl, site, tags } = member;
    majors.push(Number.parseInt(version ?? '', 10));
    if (!tags.nofailover && tags.failoverPriority > 0)
      patroniCandidates.set(key.slice(prefix.length), { connUrl, site, tags });
  }
  const isKnown = majors.length > 0 && majors.every(Number.isInteger);
  return isKnown ? { patroniCandidates, newestPatroni: Math.max(...majors) } : { patroniCandidates };
}

/**
 * The slots' positions in Patroni's `status` that are past those in the agent's. They count only if both describe the same primary:
 * Patroni wrote them during the agent's term, and before any later election. The winner of that publishes the positions of its own
 * copies.
 */
export function positionsInPatroni(
  names: ScopeKeys,
  { entries }: PrefixRead,
  own: ClusterKeys['status'],
): ReadonlyMap<string, Lsn> {
  if (names.patroniMembersPrefix === undefined || own?.value?.extras == null) return new Map();
  const find = (name: string): KvEntry | undefined => entries.find(({ key }) => key === names.prefix + name);
  const status = find('status');
  const { term } = own.value.extras;
  if (status === undefined || status.modifyIndex < term) return new Map();
  const electedAt = find('leader')?.modifyIndex ?? 0;
  if (electedAt > term && status.modifyIndex > electedAt) return new Map();
  const published = own.value.slots;
  const positions = decodeStatus(status.value ?? '', () => undefined)?.slots ?? [];
  return new Map([...positions].filter(([slot, position]) => position > (published.get(slot) ?? position)));
}
