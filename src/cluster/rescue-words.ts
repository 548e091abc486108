import { inProse, shell, typed } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import { hint, joined, type Advice } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { unfencedIn } from './former-leader.ts';
import { rankingIn } from './known-servers.ts';
import { primariesIn } from './members.ts';
import { keepHint, runsText, unheardHints, withEnd } from './ranking-words.ts';
import { type KnownServer, runningPrimaryOf } from './ranking.ts';
import { type Rescue, rescueIn } from './rescue.ts';

/** Why the end of this pause may leave the cluster without a primary; null = nothing speaks for that. */
export function resumeWarning(keys: ClusterKeys): string | null {
  const reports = [...keys.members.values()].flatMap(({ session, value }) =>
    session === null ? [] : (value?.extras?.bid ?? value?.extras?.candidacy ?? []),
  );
  if (leaderName(keys) !== null || reports.length === 0) return null;
  const status = typed(shell`slotkeeper status`);
  const primaries = primariesIn(keys).map(inProse);
  if (primaries.length > 0)
    return `${listed(primaries)} runs as a primary without the leader key, and is stopped unless it can take the key; its commits are then lost if another member takes over, so check ${status} at once`;
  const running = runningPrimaryOf(rankingIn(keys).answer);
  if (running !== null) return `${runsText(running)}, so no member will take over; ${status} says what to do`;
  const rescue = rescueIn(keys);
  const isUnfenced = rankingIn(keys).unheard.some(({ name }) => name === unfencedIn(keys)?.leader);
  const mayLead = rescue?.step === 'resume' || reports.some(({ unfitCode }) => unfitCode === 'paused');
  if (mayLead && !isUnfenced) return null;
  return `no member will take over by itself, so the cluster stays without a primary; ${status} then prints the command that promotes one`;
}

/** `scope`: for a command that names it. */
export function rescueHint(rescue: Rescue, scope: string | null = null): Advice {
  const { step: needed, candidate, holders, unheard } = rescue;
  if (needed === 'resume')
    return rescue.isFormerAwaited === true
      ? hint`the last leader is absent, and only running servers can be compared, so this takes two steps: the second is the command that status prints after you ${step.resume(scope)}`
      : step.resume(scope);
  if (holders.length + unheard.length === 0) return 'no member has data; restore one from a backup';
  const names = listed(unheard.map(({ name }) => inProse(name)));
  const ahead = holders
    .slice(0, candidate === null ? undefined : holders.indexOf(candidate))
    .map((holder) => `${withEnd(holder)} cannot lead: ${inProse(holder.obstacle ?? '')}`);
  if (candidate === null) return [...(unheard.length === 0 ? [] : [`start ${names}`]), ...ahead].join('; ');
  const first = rescue.isUnrecorded
    ? ['if possible, first start any member that is absent, which may have more commits']
    : unheardHints(unheard);
  const others = holders.slice(holders.indexOf(candidate) + 1).map(withEnd);
  const among = ahead.length === 0 ? '' : ' of the others';
  const most = `${withEnd(candidate)} has the most data${among}${others.length === 0 ? '' : `, before ${listed(others)}`}`;
  const run = `make sure that no primary is running${unheard.length === 0 ? '' : `, also on ${names}`}, then`;
  const failover = step.failover(scope, candidate.name, needed === 'forced_failover');
  return joined([...first, ...ahead, most, ...lossOf(rescue, candidate), hint`${run} ${failover}`], '; ');
}

/** What ends a vacancy with `ha: manage`; null = the agents need no operator, or the keys show nothing to do. */
export function managedHint(keys: ClusterKeys, scope: string | null = null): Advice | null {
  const running = runningPrimaryOf(rankingIn(keys).answer);
  if (running !== null) return running.hasAgent ? null : keepHint(keys, running);
  const rescue = rescueIn(keys);
  return rescue === null ? null : rescueHint(rescue, scope);
}

function lossOf({ lacks }: Rescue, { slotRisk }: KnownServer): readonly string[] {
  const slots = slotRisk === 0 ? [] : [`${slotRisk} of its slots are not ready`];
  if (lacks === 'none') return ['it has every acknowledged commit', ...slots];
  if (lacks === null) return ['any commit that only an absent member has would be lost', ...slots];
  if (lacks === 0n) return ["commits after the last leader's last report may be lost", ...slots];
  return [`at least ${sizeText(lacks)} of the last leader's WAL would be lost`, ...slots];
}
