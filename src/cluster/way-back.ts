// How a member gets back to the primary, where no agent does that itself.

import { inProse } from '../base/command.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { type Advice, hint } from '../domain/hints/hint.ts';
import { anySite } from '../domain/hints/site.ts';
import { step } from '../domain/hints/steps.ts';
import { hints } from '../domain/runbook/problems.ts';
import { rankingIn } from './known-servers.ts';
import { lastLeaderIn } from './members.ts';
import { isBesidePatroni } from './patroni-election.ts';
import { keepHint, runsText, startHint, vacancyHint } from './ranking-words.ts';
import { compareEnds, type KnownServer } from './ranking.ts';

/** What to do with this member's stopped server; null = nothing is known of its data. */
export function stoppedServerHint(keys: ClusterKeys, name: string): Advice | null {
  const ranking = rankingIn(keys);
  const { answer } = ranking;
  const server = ranking.order.find((each) => each.name === name && each.state === 'stopped');
  if (server === undefined) return null;
  if (answer.kind === 'keep' && isDemoted(keys, server, answer.server)) return step.rejoin(name);
  if (server.role === 'standby') return startHint(keys, server);
  if (answer.kind === 'keep') return besidePrimary(keys, server, answer.server);
  if (server.isSuperseded)
    return `do not start it as it is, because ${inProse(lastLeaderIn(keys) ?? 'another server')} has been the primary since; \`slotkeeper status\` says how to get a primary`;
  const isEqual = answer.kind === 'promote' && compareEnds(server, answer.server) === 0;
  if (isEqual || (answer.kind === 'none' && name === (lastLeaderIn(keys) ?? name)))
    return hint`make sure that no standby has been promoted, also none without a running agent; then ${startHint(keys, server)}`;
  return vacancyHint(keys, ranking);
}

/** `slotkeeper demote` leaves a standby that has no upstream, so a start alone does not bring it back. */
function isDemoted(keys: ClusterKeys, { name, role, timeline }: KnownServer, primary: KnownServer): boolean {
  if (role !== 'standby' || primary.name !== leaderName(keys) || isBesidePatroni(keys)) return false;
  return hasLed(keys, name) && (timeline ?? Infinity) < (primary.timeline ?? 0);
}

function hasLed(keys: ClusterKeys, name: string): boolean {
  return keys.leaderHistory?.value?.some((tenure) => tenure.leader === name) === true;
}

function besidePrimary(keys: ClusterKeys, { name, timeline }: KnownServer, primary: KnownServer): Advice {
  const warning = `do not start it as it is, because ${inProse(runsText(primary))}`;
  if (primary.name !== leaderName(keys)) return hint`${warning}; ${keepHint(keys, primary)}`;
  const other = inProse(primary.name);
  const rejoin = isBesidePatroni(keys) ? step.startPatroni(name) : step.rejoin(name);
  // It was promoted after the leader, so a rejoin discards all that it has written.
  if (timeline !== null && primary.timeline !== null && timeline > primary.timeline)
    return hint`decide first which data to keep (timeline ${String(timeline)} here, ${String(primary.timeline)} on ${other}), and do not start this server while ${other} runs. To keep ${other}, copy this data directory, and ${rejoin}. To keep this server, first stop PostgreSQL on ${other}`;
  if (isBesidePatroni(keys)) return rejoin;
  return hint`${warning}; copy its data directory if ${other} may lack some of its writes, and ${rejoin}`;
}

/** Null = nothing shows that this standby still follows a former primary. */
export function repointHint(keys: ClusterKeys, name: string, upstream: string | null): Advice | null {
  const leader = keys.members.get(leaderName(keys) ?? '');
  const standby = keys.members.get(name)?.value;
  if (leader === undefined || standby?.extras?.observes !== true || isBesidePatroni(keys)) return null;
  // A member key ends with its host. Then only the timeline shows that the standby has not followed the promotion.
  const isLeftBehind = (standby.timeline ?? Infinity) < (leader.value?.timeline ?? 0);
  const followsFormer = upstream === null ? isLeftBehind : isStoppedFormerPrimary(keys, upstream);
  return followsFormer ? hints.no_stream.formerPrimary({ ...anySite, member: name }) : null;
}

/** Whether this member led before the present leader, and its server is down. It may still have a primary's data. */
export function isStoppedFormerPrimary(keys: ClusterKeys, name: string): boolean {
  const leader = leaderName(keys);
  const member = keys.members.get(name)?.value;
  if (leader === null || leader === name || member?.extras?.observes !== true || isBesidePatroni(keys)) return false;
  const isDown = member.state !== 'running' && member.role !== 'replica';
  return isDown && hasLed(keys, name);
}
