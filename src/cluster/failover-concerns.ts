import { inProse } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import { leaderName, type ClusterKeys, type Key, type Member } from '../domain/cluster.ts';
import { textOf, type Advice } from '../domain/hints/hint.ts';
import { step } from '../domain/hints/steps.ts';
import { codeOf, sentenceOf, type Reason } from '../domain/reason.ts';
import { type Concern, mostNames, ofCluster } from './concern.ts';
import { currentStatus, promotesItself } from './members.ts';
import { fixInRunbook } from './outlook-fixes.ts';
import type { Outlook } from './outlook.ts';
import { fateOf, isHarmless, type SlotOutlook } from './slot-outlook.ts';
import { isBesidePatroni } from './patroni-election.ts';
import { runsText } from './ranking-words.ts';
import type { KnownServer } from './ranking.ts';
import { missingMembersIn } from './roster.ts';
import { hidesStream } from './silent-standbys.ts';

/** What is wrong with the leader, and what the next failover would cost. */
export function failoverConcerns(keys: ClusterKeys, outlook: Outlook): readonly Concern[] {
  const ofNextFailover = [...successorConcerns(keys, outlook), ...slotsAtRisk(outlook)];
  return [
    ...splitConcerns(outlook),
    ...leaderConcerns(keys, outlook),
    ...abandonedLeader(keys),
    ...ofNextFailover.map((concern): Concern => ({ ...concern, isInOutlook: true })),
  ];
}

function splitConcerns({ split }: Outlook): readonly Concern[] {
  if (split === null) return [];
  const found = `more than one member reports a running primary: ${split.primaries.join(', ')}`;
  const concern = ofCluster('primaries', 'error', found, split.fix);
  return [{ ...concern, code: 'two_primaries', names: split.primaries, isCritical: true }];
}

function leaderConcerns(keys: ClusterKeys, outlook: Outlook): readonly Concern[] {
  const { leader, failsafeLeader, reason } = outlook;
  if (failsafeLeader !== undefined) {
    const found = `${failsafeLeader} runs in failsafe mode, without the leader key`;
    const concern = ofCluster('leader', 'error', found, 'restore its connection to Consul');
    return [{ ...concern, code: 'failsafe_agreed', isCritical: true }];
  }
  if (leader === null) return [vacancyConcern(keys, outlook)];
  if (reason?.code === 'already_promoted') {
    const fix = `make sure that the server of ${inProse(leader)} is stopped`;
    return [{ ...ofCluster('leader', 'error', sentenceOf(reason), fix), code: reason.code, isCritical: true }];
  }
  if (currentStatus(keys) !== null) return [];
  return [{ ...ofCluster('status', 'error', `${leader} has not published its slots`), code: 'primary_status_unknown' }];
}

function vacancyConcern(keys: ClusterKeys, outlook: Outlook): Concern {
  const { vacancy } = outlook;
  const fix = vacancy?.hint ?? electionFix(outlook);
  const kept = vacancy?.answer.kind === 'keep' ? vacancy.answer.server : null;
  // Clients can still write, and a failover would be as good as before.
  if (kept !== null && awaitsOnlyAgent(keys, kept))
    return { ...ofCluster('leader', 'warning', runsText(kept), fix), code: 'no_leader' };
  // Patroni has a lock of its own, which it keeps while it stops its primary.
  const found = isBesidePatroni(keys)
    ? 'no agent publishes the slots of a running primary'
    : 'no member holds the leader lock';
  return { ...ofCluster('leader', 'error', found, fix), code: 'no_leader', isCritical: true };
}

/** Whether the primary runs, and its agent is missing or has not taken the leader key yet. */
function awaitsOnlyAgent(keys: ClusterKeys, { name, role, hasAgent }: KnownServer): boolean {
  if (!isStreamedFrom(keys)) return false;
  if (!hasAgent) return role === 'primary';
  // With a lease, an agent that lacks the key stops its primary.
  if (promotesItself(keys)) return false;
  return keys.members.get(name)?.value?.state === 'running' || isUnpolledPrimary(keys, name);
}

/** A new agent reports its server as starting until its first poll. The standbys' streams show that it runs. */
export function isUnpolledPrimary(keys: ClusterKeys, name: string | null): boolean {
  const member = keys.members.get(name ?? '')?.value;
  return member?.role === 'uninitialized' && member.state === 'starting' && isStreamedFrom(keys);
}

function isStreamedFrom({ members }: ClusterKeys): boolean {
  return [...members.values()].some(
    ({ session, value }) => session !== null && value?.replicationState === 'streaming',
  );
}

function electionFix({ successor, takesOverMs }: Outlook): Advice | null {
  if (successor === null) return fixInRunbook('no_leader', 'manage');
  return `wait: ${inProse(successor)} ${takesOverMs === null ? 'is next' : 'is about to take over'}`;
}

/** A dead leader's key still says `running` until its lease is over. Its standbys notice it sooner. */
export function abandonedLeader(keys: ClusterKeys): readonly Concern[] {
  const leader = leaderName(keys);
  if (leader === null || keys.members.get(leader)?.value?.state !== 'running') return [];
  const standbys = [...keys.members.values()].filter(
    ({ value }) => value?.state === 'running' && !value.tags.nostream && value.extras?.upstream === leader,
  );
  if (standbys.some(({ value }) => value !== null && mayStream(value))) return [];
  if (standbys.every((standby) => hasOutlivedStream(keys, leader, standby))) return [];
  const found = `no standby streams from the leader, ${leader}; it may be down or unreachable`;
  return [ofCluster('streams', 'warning', found, "check its host, and the standbys' logs")];
}

function mayStream(standby: Member): boolean {
  return standby.replicationState === 'streaming' || hidesStream(standby) || standby.extras?.isUnpolled === true;
}

/** Whether the leader was alive after this standby's stream had ended: it has published since, or one of the two has seen that. */
function hasOutlivedStream(keys: ClusterKeys, leader: string, { modifyIndex, value }: Key<Member>): boolean {
  const own = keys.members.get(leader);
  const hasPublishedSince = Math.max(own?.modifyIndex ?? 0, keys.status?.modifyIndex ?? 0) > modifyIndex;
  const slotOnLeader = own?.value?.extras?.physical.get(value?.extras?.primarySlotName ?? '');
  const hasSeenStreamEnd = slotOnLeader?.active === false;
  const wasSeenAlive = value?.extras?.problems.includes('no_stream') === true;
  return hasPublishedSince || hasSeenStreamEnd || wasSeenAlive;
}

function successorConcerns(keys: ClusterKeys, outlook: Outlook): readonly Concern[] {
  const { leader, successor, reason, lacks, failsafeLeader } = outlook;
  if (reason?.code === 'paused') {
    const found = 'the cluster is paused: automatic failover is off';
    return [{ ...ofCluster('pause', 'warning', found, step.resume(null)), code: 'paused' }];
  }
  if (successor !== null) {
    if (lacks === null) return [];
    const found = `it would lose the last ${sizeText(lacks)} of WAL if it took over`;
    const fix = `check the PostgreSQL log on ${inProse(successor)} for the cause of the lag`;
    return [{ member: successor, subject: 'lag', state: 'warning', found, fix }];
  }
  const isLeaderConcern = reason?.code === 'already_promoted' || failsafeLeader !== undefined;
  if (reason === null || isLeaderConcern) return [];
  // Every installation begins with one member. `doctor` must not fail there.
  const isOnlyMember = reason.code === 'no_other_member' && missingMembersIn(keys).length === 0;
  const found = `no standby can take over${leader === null ? '' : ` from ${leader}`}: ${sentenceOf(reason)}`;
  const concern = isOnlyMember
    ? ofCluster('failover', 'warning', found, 'add a standby, and start an agent there')
    : ofCluster('failover', 'error', found);
  return [{ ...concern, ...coded(reason), isCritical: true }];
}

/** Slots with the same outcome for the same reason are one concern. */
function slotsAtRisk({ slots }: Outlook): readonly Concern[] {
  const causeOf = ({ outcome, on, reason, fix }: SlotOutlook): string =>
    [outcome, on, reason === null ? '' : codeOf(reason), textOf(fix)].join('\n');
  const atRisk = slots.filter((slot) => !isHarmless(slot) && slot.isBrief !== true);
  return [...Map.groupBy(atRisk, causeOf).values()].flatMap((group): readonly Concern[] => {
    const [first] = group;
    if (first === undefined) return [];
    const { on, reason, fix } = first;
    const names = group.map(({ slot }) => slot);
    const why = reason === null ? '' : `: ${sentenceOf(reason)}`;
    const found = `${listed(names, 'and', mostNames)} ${fateOf(first)} in a failover to ${on}${why}`;
    return [{ ...ofCluster('slots at risk', 'warning', found, fix), ...coded(reason), names }];
  });
}

function coded(reason: Reason | null): Pick<Concern, 'code'> {
  const code = reason === null ? null : codeOf(reason);
  return code === null ? {} : { code };
}
