import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { WalEnd } from '../domain/lead.ts';
import type { Reason } from '../domain/reason.ts';
import { furthestInKey } from './member-position.ts';
import { configIn } from './config.ts';
import { silentStandbysIn } from './silent-standbys.ts';
import { dataIdIn, knownReplaced, replacedBecause, synchronyIn } from './sync.ts';

/**
 * Why a member of the key `sync` has too few votes to lead; null = it has enough, or needs none. At most `quorum` standbys lack
 * any one commit, so a candidate that is not behind `quorum` others has all commits. So has one that is not behind the last leader.
 */
export function lacksVotes(
  keys: ClusterKeys | null,
  config: DynamicConfig | null,
  candidate: string,
  supports: (voter: Member, name: string) => boolean,
): Reason | null {
  const synchrony = synchronyIn(keys, config);
  if (synchrony.kind !== 'quorum' || synchrony.leader === candidate) return null;
  const { leader, standbys, quorum } = synchrony;
  const hasVoted = (name: string): boolean => {
    const key = keys?.members.get(name);
    return key?.session != null && key.value !== null && supports(key.value, name);
  };
  const others = [...new Set(standbys)].filter((name) => name !== candidate);
  const missing = others.filter((name) => !hasVoted(name));
  const votes = others.length - missing.length;
  const isElected = votes >= quorum || hasVoted(leader);
  return isElected ? null : { code: 'quorum_commit', leader, missing };
}

/** Whether `own` includes all WAL up to `other`; false if that is unknown. */
function covers(own: WalEnd, other: WalEnd | null | undefined): boolean {
  const isKnown = other != null && other.position > 0n;
  return isKnown && own.position >= other.position && own.timeline >= other.timeline;
}

/** Whether a voter's position supports a candidate. Replaced data says nothing about the commits that the voter acknowledged. */
export function supportsCandidate(
  keys: ClusterKeys | null,
  voter: string,
  end: WalEnd | null | undefined,
  candidate: WalEnd,
): boolean {
  const found = { id: dataIdIn(keys, voter), position: end?.position ?? null };
  return covers(candidate, end) && replacedBecause(keys, voter, found) === null;
}

/** The end of a Patroni standby's WAL at its last loop. Without a stream it may not know its timeline. */
export function walEndOfPatroni(member: Member): WalEnd | null {
  const { state, role, timeline } = member;
  if (state !== 'running' || role !== 'replica') return null;
  return { timeline: timeline ?? 1, position: furthestInKey(member) };
}

/** The end of a member's WAL by its final bid; null = it has made none, or its agent cannot vote. */
export function walEndInRace(member: Member): WalEnd | null {
  if (member.extras === null) return walEndOfPatroni(member);
  const { bid, knowsQuorum } = member.extras;
  return knowsQuorum === true && bid?.isProvisional === false ? bid : null;
}

/** The votes that a candidate lacks in the present election, or would lack if the leader died now. */
export function lacksExpectedVotes(keys: ClusterKeys, candidate: string): Reason | null {
  const leader = leaderName(keys);
  const own = keys.members.get(candidate)?.value?.extras?.bid;
  const silent = silentStandbysIn(keys);
  return lacksVotes(keys, configIn(keys), candidate, (voter, name) => {
    const end = walEndInRace(voter);
    const areBidsFinal = leader === null && own?.isProvisional === false && end !== null;
    if (areBidsFinal) return supportsCandidate(keys, name, end, own);
    const knowsQuorum = voter.extras === null || voter.extras.knowsQuorum === true;
    const hasListedData = knownReplaced(keys, name) === null;
    const isLiveStandby = name !== leader && voter.state === 'running' && !silent.has(name);
    return knowsQuorum && hasListedData && isLiveStandby;
  });
}

/** The live members whose agent is from a release without quorum commit; sorted. */
export function membersWithoutQuorum(keys: ClusterKeys | null): readonly string[] {
  const isOld = ({ extras }: Member): boolean =>
    extras !== null && extras.knowsQuorum !== true && extras.observes !== true;
  return [...(keys?.members ?? [])]
    .flatMap(([name, { session, value }]) => (session !== null && value !== null && isOld(value) ? [name] : []))
    .sort();
}

/** Whether quorum commit is configured, and every member supports it. */
export function usesQuorum(keys: ClusterKeys | null, config: DynamicConfig | null): boolean {
  if (config === null) return synchronyIn(keys).kind === 'quorum';
  return config.lead.quorumCommit === true && membersWithoutQuorum(keys).length === 0;
}

/** The role of the standbys in the key `sync`. During a change of mode none is `sync_standby` while it may lack a commit. */
export function listedRole(keys: ClusterKeys | null, config: DynamicConfig | null): 'quorum_standby' | 'sync_standby' {
  return usesQuorum(keys, config) || synchronyIn(keys).kind === 'quorum' ? 'quorum_standby' : 'sync_standby';
}
