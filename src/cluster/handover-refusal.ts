import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { FailoverRequest } from '../domain/lead.ts';
import { sentenceOf } from '../domain/reason.ts';
import { needsSyncStandby, whyNot } from './candidates.ts';
import { addresseesOf, occasionOf } from './handover.ts';
import { rankingIn } from './known-servers.ts';
import { runsText } from './ranking-words.ts';
import { runningPrimaryOf } from './ranking.ts';
import { isSyncStandby } from './sync.ts';

export type HandoverKind = 'switchover' | 'failover';

/**
 * Why a request is refused before it is written, in the words that Patroni's clients expect; null = it is accepted. Of a
 * scheduled one only the names are checked, because it is not known who can lead at that time.
 */
export function impossibleBecause(
  request: FailoverRequest,
  keys: ClusterKeys,
  config: DynamicConfig | null,
): string | null {
  const { leader, candidate, site, scheduledAt } = request;
  const occasion = occasionOf(request, config);
  const onlySync = occasion.kind === 'switchover' && needsSyncStandby(keys, config);
  const others = addresseesOf(keys, request).filter((name) => !onlySync || isSyncStandby(keys, name));
  if (leader !== null && leader !== leaderName(keys)) return 'leader name does not match';
  if (candidate !== null && others.length === 0) return 'candidate name does not match with sync_standby';
  if (candidate !== null && !keys.members.has(candidate)) return 'candidate does not exists';
  if (scheduledAt !== null) return null;
  const impossible = `${occasion.kind} is not possible`;
  if (candidate !== null && candidate === leaderName(keys)) return `${impossible}: ${candidate} is already the leader`;
  const running = leaderName(keys) === null ? runningPrimaryOf(rankingIn(keys).answer) : null;
  if (running !== null && !running.hasAgent) return `${impossible}: ${runsText(running)}; start its agent, or stop it`;
  if (others.length === 0) {
    if (site !== undefined) return `${impossible}: no member at the site ${site} can take over`;
    return `${impossible}: ${onlySync ? 'can not find sync_standby' : 'cluster does not have members except leader'}`;
  }
  // The leader waits for slots, which usually become ready by themselves.
  const causes = others
    .flatMap((name) => whyNot(keys, name, occasion) ?? [])
    .filter(({ code }) => code !== 'candidate_slots_unready');
  if (causes.length < others.length) return null;
  // For the causes that Patroni knows, its text stays unchanged.
  const own = causes.filter(({ code }) => code === 'candidate_unfit' || code === 'candidate_observes');
  return withReason(
    `${impossible}: no good candidates have been found`,
    own.length === 0 ? null : own.map(sentenceOf).join('; '),
  );
}

/** Whether only observing agents could act on the request. They never promote or demote, so it would wait forever. */
export function isOnlyObserved(keys: ClusterKeys): boolean {
  const observes = (name: string): boolean => keys.members.get(name)?.value?.extras?.observes === true;
  const leader = leaderName(keys);
  return leader === null ? keys.members.size > 0 && [...keys.members.keys()].every(observes) : observes(leader);
}

/** Which members delay a switchover or failover, and why, by their keys in Consul; null = none gives a reason. */
export function heldBackBecause(keys: ClusterKeys | null): string | null {
  if (keys === null) return null;
  const leader = leaderName(keys);
  const extrasOf = (name: string) => keys.members.get(name)?.value?.extras ?? null;
  if (leader !== null) {
    const why = extrasOf(leader)?.handoverWaits ?? null;
    return why === null ? null : `${leader} cannot hand over yet: ${why}`;
  }
  const unfit = [...keys.members.keys()].flatMap((name) => {
    const why = extrasOf(name)?.bid?.unfit ?? null;
    return why === null ? [] : [`${name} cannot become the leader: ${why}`];
  });
  return candidateWaits(keys) ?? (unfit.length === 0 ? null : unfit.join('; '));
}

/** Why the candidate of a request, which can lead, has not taken the vacant key; null = it gives no reason. */
export function candidateWaits(keys: ClusterKeys): string | null {
  const candidate = leaderName(keys) === null ? keys.failover?.value?.candidate : null;
  const waits = keys.members.get(candidate ?? '')?.value?.extras?.bid?.waits;
  return waits === undefined ? null : `${candidate} cannot take over yet: ${waits}`;
}

/** Patroni's text for a result, and the reason, which Patroni leaves out. */
export function withReason(result: string, heldBack: string | null): string {
  return heldBack === null ? result : `${result}: ${heldBack}`;
}

/** Whether the winner of an election among agents has yet to promote its server, which can still fail. */
export function isPromotionOpen(keys: ClusterKeys): boolean {
  const member = keys.members.get(leaderName(keys) ?? '')?.value;
  return (
    keys.failover !== null && member?.role === 'replica' && (member.extras?.bid ?? member.extras?.candidacy) != null
  );
}
