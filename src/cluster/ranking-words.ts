// The ranking as advice. `rescue-words.ts` has the commands of `ha: manage`.

import { inProse } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { type Advice, hint, type Hint, joined } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { formatLsn, maxLsn } from '../domain/lsn.ts';
import { type Reason, sentenceOf } from '../domain/reason.ts';
import { isPausedIn } from './config.ts';
import { lastLeaderIn } from './members.ts';
import { isBesidePatroni, lagInElection, patroniNameOf, patroniRefuses } from './patroni-election.ts';
import { type KnownServer, losesLess, type Ranking } from './ranking.ts';

const earlier = 'To keep an earlier timeline, run `slotkeeper explain older_timeline`';

/** What shows that this server runs, as a clause. */
export function runsText({ name, role, shownBy, hasAgent }: KnownServer): string {
  const without = hasAgent ? '' : ' without an agent';
  if (role === null) return `${name} is running${without}, and may be the primary`;
  const evidence = shownBy === 'stream' ? ', and a standby streams from it' : '';
  return `${name} is running as the primary${without}${evidence}`;
}

/** For a server that is kept although it does not hold the leader key. */
export function keepHint(keys: ClusterKeys, { name, hasAgent, isMember, role }: KnownServer): Advice {
  const server = inProse(name);
  if (hasAgent) {
    const state = keys.members.get(name)?.value?.state;
    if (state === 'stopping') return `wait until ${server} has finished its shutdown`;
    return `if this lasts, see the logs of the server and the agent on ${server}`;
  }
  if (!isMember) return `start an agent beside ${server}, with the same scope, namespace and datacenter`;
  const start = hint`${step.startAgent(name)}, or start its agent as that host usually does`;
  if (role !== null) return start;
  return hint`${start}. If the server at that address is no longer this member, ${step.forgetMember(name)}`;
}

/** The members whose data is unknown. One that is shown to run only needs its agent. */
export function unheardHints(unheard: readonly KnownServer[]): readonly Advice[] {
  const running = unheard.filter(({ state, hasAgent }) => state === 'running' && !hasAgent);
  const absent = unheard.filter((server) => !running.includes(server)).map(({ name }) => inProse(name));
  return [
    ...running.map(({ name }) => hint`first ${step.startAgent(name)}, because that standby may have more commits`),
    ...(absent.length === 0 ? [] : [`if possible, first start ${listed(absent)}, which may have more commits`]),
  ];
}

export function withEnd({ name, end }: KnownServer): string {
  return `${inProse(name)} (${end === null ? 'stopped' : `timeline ${end.timeline}, ${formatLsn(end.position)}`})`;
}

/** What an operator does while there is no leader, and slotkeeper promotes nothing. */
export function vacancyHint(keys: ClusterKeys, ranking: Ranking): Advice {
  const { answer, unheard } = ranking;
  switch (answer.kind) {
    case 'keep':
      return keepHint(keys, answer.server);
    case 'start':
    case 'promote':
      return useHint(keys, ranking, answer.server);
    case 'decide':
      return decideHint(keys, ranking, answer.server, answer.rivals);
    case 'none':
      return unheard.length === 0
        ? "see the logs of the primary's server and agent"
        : joined(unheardHints(unheard), '; ');
  }
}

/** Makes this data the primary's. */
function useHint(keys: ClusterKeys, ranking: Ranking, server: KnownServer): Hint {
  // The risk of the promotion covers the primary that is gone.
  const unheard = ranking.unheard.filter(({ name, state }) => name !== lastLeaderIn(keys) || state === 'running');
  if (server.state !== 'stopped') {
    const starting = unheard.find(
      ({ name, hasAgent }) => hasAgent && keys.members.get(name)?.value?.state === 'starting',
    );
    if (starting !== undefined) return startingHint(starting);
    const further = furtherLeader(keys, ranking, server);
    const first = further === null ? [] : [furtherLeaderHint(further)];
    return joined([...first, ...unheardHints(unheard), promotionHint(keys, ranking, server)], '; ');
  }
  const silent = unheard.filter(({ role }) => role === null);
  const absent = listed(silent.map(({ name }) => inProse(name)));
  const mayBePromoted = server.role === 'primary' && silent.length > 0;
  const caution = mayBePromoted ? `make sure that no standby has been promoted, also not ${absent}, then ` : '';
  const start = hint`${caution}${startHint(keys, server)}`;
  const others = ranking.order.slice(ranking.order.indexOf(server) + 1);
  const next = others.find(({ obstacle, role }) => obstacle === null && role === 'standby');
  if (next === undefined) return start;
  const better = others.filter((other) => other.role === 'primary' && losesLess(other, next));
  const otherwise = better.length === 0 ? useHint(keys, ranking, next) : whichToKeep([...better, next]);
  return hint`${start}. Only if it cannot start: ${otherwise}`;
}

function whichToKeep(rivals: readonly KnownServer[]): string {
  return `decide which data to keep: ${listed(rivals.map(withEnd), 'or')}. ${earlier}`;
}

function startingHint({ name }: KnownServer): Hint {
  return hint`wait until PostgreSQL on ${inProse(name)} has started, because it may have more commits. If it does not, stop it, so that its agent can read its WAL`;
}

/** The last leader, if its agent is gone, and it has published more WAL than this standby has; otherwise null. */
export function furtherLeader(keys: ClusterKeys, ranking: Ranking, standby: KnownServer): KnownServer | null {
  const last = ranking.unheard.find(({ name }) => name === lastLeaderIn(keys));
  if (last?.state !== 'unknown' || last.hasAgent) return null;
  const lacks = lackedBy(keys, ranking, standby);
  return lacks !== null && lacks > 0n ? last : null;
}

/** Its agent then shows whether that data can be started. */
function furtherLeaderHint({ name }: KnownServer): Hint {
  return hint`if the host of ${inProse(name)} is up, promote nothing yet, but ${step.startAgent(name)}`;
}

/** Patroni may promote at any moment unless it is paused, so only Patroni may start a server then. */
export function startHint(keys: ClusterKeys, { name, role }: Pick<KnownServer, 'name' | 'role'>): Hint {
  if (isBesidePatroni(keys) && !isPausedIn(keys)) return step.startPatroni(name);
  return role === 'standby' ? step.startStandby(name) : step.startPrimary(name);
}

function promotionHint(keys: ClusterKeys, ranking: Ranking, standby: KnownServer): Hint {
  const name = inProse(standby.name);
  const lacks = lackedBy(keys, ranking, standby);
  const run = howToPromote(keys, standby.name, lacks);
  if (lacks === null) return hint`it is not known how much of the primary's WAL ${name} has; ${run}`;
  return lacks === 0n ? run : hint`${name} lacks at least ${sizeText(lacks)} of the primary's WAL; ${run}`;
}

/** The bytes that this standby lacks of what the last leader has published, or another server has; null = unknown. */
export function lackedBy(keys: ClusterKeys, { order }: Ranking, { end }: KnownServer): bigint | null {
  const status = keys.status?.value;
  if (end === null || end.position === 0n || status == null) return null;
  const isComparable = (other: KnownServer): boolean => !other.isSuperseded && (other.timeline ?? 0) >= end.timeline;
  const others = order.filter(isComparable).flatMap((other) => other.end?.position ?? []);
  return lagInElection(keys, { ...status, optime: others.reduce(maxLsn, status.optime) }, end.position);
}

function howToPromote(keys: ClusterKeys, standby: string, lacks: bigint | null): Hint {
  if (!isBesidePatroni(keys))
    return hint`unless another tool manages failover, make sure that the primary is stopped, then ${step.promote(standby)}`;
  const run = step.patroniFailover(null, patroniNameOf(keys, standby));
  // Patroni judges the lag by its own, older position of the primary.
  const refusal: Reason | null = isPausedIn(keys) ? { code: 'paused' } : patroniRefuses(keys, standby, lacks);
  return refusal === null
    ? hint`Patroni promotes once the primary has stopped; if it does not, ${run}`
    : hint`Patroni may refuse ${inProse(standby)} (${sentenceOf(refusal)}); if it does, start the primary again, or to accept any loss, ${run}`;
}

function decideHint(
  keys: ClusterKeys,
  ranking: Ranking,
  server: KnownServer | null,
  rivals: readonly KnownServer[],
): Hint {
  const running = rivals.filter(({ state, role }) => state === 'running' && role === 'primary');
  const stops = running.map(({ name }) => step.stopPrimary(name, null));
  if (server === null && running.length > 1)
    return hint`keep only the one that clients write to: ${joined(stops, ', or ')}`;
  if (running.length > 0)
    return hint`${joined(stops, ' and ')}, because the cluster has had a later timeline. If that is lost for good, run \`slotkeeper explain older_timeline\` instead`;
  if (server === null) {
    const last = inProse(lastLeaderIn(keys) ?? 'the last leader');
    return hint`bring back ${last}, which alone has the latest timeline. If it is lost, ${whichToKeep(rivals)}`;
  }
  const all = listed([server, ...rivals].map(withEnd));
  const keep = hint`To keep ${inProse(server.name)}: ${useHint(keys, ranking, server)}`;
  return hint`decide first which data to keep: ${all} may each have commits that the others lack. ${keep}. Copy the data directory of any other before it rejoins. ${earlier}`;
}
