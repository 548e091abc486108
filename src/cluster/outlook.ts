import { onceForEach } from '../base/once.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../domain/cluster.ts';
import type { Advice } from '../domain/hints/hint.ts';
import type { Bid, ReplayDelay } from '../domain/lead.ts';
import type { Reason } from '../domain/reason.ts';
import { isExcluded } from '../domain/slot.ts';
import { configIn, isPausedIn } from './config.ts';
import { bidsMs, favouredSites, guardMs, isBefore, type Rival } from './election.ts';
import { failsafeLeaderIn } from './failsafe-leader.ts';
import { awaitedLeaderIn } from './former-leader.ts';
import { requestIn } from './handover.ts';
import { rankingIn, serversIn } from './known-servers.ts';
import { currentStatus, lastLeaderIn, primariesIn, promotesItself, seesNoKeys } from './members.ts';
import { isBesidePatroni } from './patroni-election.ts';
import { lackedBy, vacancyHint } from './ranking-words.ts';
import { type Answer, bestStandby, type KnownServer, runningPrimaryOf } from './ranking.ts';
import { managedHint } from './rescue-words.ts';
import { type Rescue, rescueIn } from './rescue.ts';
import { silentStandbysIn } from './silent-standbys.ts';
import type { SlotOutcome, SlotOutlook } from './slot-outlook.ts';
import { slotRiskOf } from './slot-risk.ts';
import { promotedIn, type Split, splitIn } from './split.ts';
import { type StandbyOutlook, standbysIn } from './standby-outlook.ts';
import { everything, lackingOn, positionInFailover } from './standby-position.ts';
import { mayLackCommits } from './sync.ts';
import { afterHostLossMsIn } from './witnesses.ts';

/** There is no leader, and the agents do not end that by themselves. */
export interface Vacancy {
  readonly answer: Answer;
  readonly hint: Advice;
  /** The bytes of WAL that the chosen server lacks at least; null = unknown, or none is chosen. */
  readonly lacks: bigint | null;
  /** The members besides the last leader whose data is unknown; sorted. */
  readonly unheard: readonly string[];
}

/** There is no primary with an agent, and an operator or another tool would have to promote a standby. */
export interface ManualPromotion {
  /** `slotkeeper promote` is to be run on the host of that standby. */
  readonly command: 'slotkeeper promote' | 'patronictl failover';
  /** The standbys that still report a stream from outside the present members, as they do for a while from a dead host; sorted. */
  readonly stillStreaming: readonly string[];
}

/**
 * Whether clients can write while Consul does not answer here. `free`: nothing stops the primary. `patroni`: Patroni decides.
 * `lease`: this primary's lease is still valid. `agreement`: all members have agreed that the primary goes on. `over`: this
 * primary's lease has ended. `primary`: it depends on whether the primary, another member, reaches Consul.
 */
export type Writing = 'free' | 'patroni' | 'lease' | 'agreement' | 'over' | 'primary';

/** What happens if the primary dies now. */
export interface Outlook {
  /** Null = nobody leads. */
  readonly leader: string | null;
  readonly isStandbyCluster: boolean;
  /** Null = there is one primary at most. */
  readonly split: Split | null;
  /** Whether a server accepts writes, as far as the keys tell. */
  readonly isWritable: boolean;
  /** Whether clients can write without Consul; null = Consul answers, or it is not known. */
  readonly writing: Writing | null;
  /** `others`: slotkeeper only observes, and `successor` is the standby that is best to promote. */
  readonly promotes: 'slotkeeper' | 'others';
  readonly successor: string | null;
  /** Who takes over instead if it has received more WAL by then: newer data counts more than a slot. */
  readonly orElse: readonly string[];
  /** Why nobody takes over; null = somebody does. */
  readonly reason: Reason | null;
  /** How long until another member has the leader key; null = nobody takes over, something else decides, or it is unknown. */
  readonly takesOverMs: number | null;
  /** `successor` must first replay its WAL, which takes an unknown time. The two times are null then. */
  readonly replay?: ReplayDelay;
  /** The primary that continues in failsafe mode without the leader key. */
  readonly failsafeLeader?: string;
  readonly vacancy?: Vacancy;
  /** Present while there is no leader, if Consul has a record of one. */
  readonly lastLeader?: Pick<KnownServer, 'name' | 'state'>;
  /** Present while there is no primary and slotkeeper only observes. `slots` then has the standbys' last verdicts. */
  readonly promotion?: ManualPromotion;
  /** While nobody leads: why `successor` has not taken over in the usual time. `takesOverMs` is null then. */
  readonly waits?: string;
  /** Present while there is no primary, and no member may take over by itself (`ha: manage`). */
  readonly rescue?: Rescue;
  /** `takesOverMs` if the whole host fails: Consul must notice that first. */
  readonly afterHostLossMs: number | null;
  /** How many bytes of the newest WAL `successor` lacks; null = none, or too few to report. */
  readonly lacks: bigint | null;
  /** The standbys that have stopped confirming WAL; sorted. */
  readonly silent: readonly string[];
  /** While nobody leads: how many slots `successor` could not take over; null = not known, or `slots` has them. */
  readonly unreadySlots: number | null;
  /** The worst outcome of each slot among `successor` and `orElse`. */
  readonly slots: readonly SlotOutlook[];
  /** The primary's slots that the configuration leaves unprotected on purpose; sorted. They are not in `slots`. */
  readonly excluded: readonly string[];
  /** Whether the primary has lost a slot. That is not in `slots`. */
  readonly hasLostSlots: boolean;
  /** Why nothing can be said of the slots; null = all are known. */
  readonly slotsUnknown: Reason | null;
  readonly standbys: readonly StandbyOutlook[];
}

const worstFirst: readonly SlotOutcome[] = ['lost', 'gap', 'repeats', 'goes_on'];

/** Without Consul nobody can take the leader key, and the keys read last may be outdated. */
export function withoutConsul(keys: ClusterKeys | null, writing: Writing | null): Outlook {
  const reason: Reason = { code: 'consul_silent' };
  return { ...nobody(keys, reason), writing, slotsUnknown: reason };
}

export const outlookOf = onceForEach((keys: ClusterKeys): Outlook => {
  const outlook = nextFailoverIn(keys);
  if (outlook.leader !== null || isBlind(outlook) || outlook.failsafeLeader !== undefined) return outlook;
  const lastLeader = serversIn(keys).find(({ name }) => name === lastLeaderIn(keys));
  const leaderless = lastLeader === undefined ? outlook : { ...outlook, lastLeader };
  if (outlook.promotes === 'slotkeeper') return withManagedVacancy(keys, leaderless);
  return { ...leaderless, vacancy: vacancyWith(keys, vacancyHint(keys, rankingIn(keys))) };
});

function vacancyWith(keys: ClusterKeys, hint: Advice): Vacancy {
  const ranking = rankingIn(keys);
  const { answer } = ranking;
  const lacks = answer.kind === 'promote' ? lackedBy(keys, ranking, answer.server) : null;
  const unheard = ranking.unheard.map(({ name }) => name).filter((name) => name !== lastLeaderIn(keys));
  return { answer, hint, lacks, unheard };
}

/** An operator gets no advice while a member is about to take over. */
function withManagedVacancy(keys: ClusterKeys, election: Outlook): Outlook {
  const next = keys.members.get(election.successor ?? '')?.value?.extras;
  const isLate = next?.problems.includes('no_leader') === true;
  const waits = (next?.bid ?? next?.candidacy)?.waits ?? (isLate ? 'its log has the reason' : undefined);
  if (waits === undefined && election.takesOverMs !== null) return election;
  const outlook = waits === undefined ? election : { ...election, waits, takesOverMs: null };
  const { answer } = rankingIn(keys);
  const isRunning = runningPrimaryOf(answer) !== null;
  const isPatient = next?.bid?.unfit === null && !isLate && !isRunning;
  const hint = isPatient ? null : managedHint(keys);
  if (hint === null) return outlook;
  const rescue = rescueIn(keys);
  return {
    ...outlook,
    isWritable: isRunning,
    vacancy: vacancyWith(keys, hint),
    ...(rescue === null ? {} : { rescue }),
  };
}

function nextFailoverIn(keys: ClusterKeys): Outlook {
  if (seesNoKeys(keys)) return { ...nobody(null, noKeys), slotsUnknown: noKeys };
  const leader = leaderName(keys);
  const promoted = promotedIn(keys);
  if (leader !== null && promoted !== null) {
    const reason: Reason = { code: 'already_promoted', member: promoted, leader };
    return { ...nobody(keys, reason), slotsUnknown: reason };
  }
  const unpublished: Reason = leader === null ? noLeader : { code: 'primary_status_unknown' };
  const slotsUnknown = currentStatus(keys)?.extras == null ? unpublished : null;
  const known = { ...nobody(keys, null), standbys: standbysIn(keys), slotsUnknown };
  const failsafeLeader = failsafeLeaderIn(keys)?.name;
  if (failsafeLeader !== undefined) {
    const reason: Reason = { code: 'failsafe_agreed', leader: failsafeLeader };
    return { ...known, reason, failsafeLeader, isWritable: true, writing: 'agreement' };
  }
  return promotesItself(keys) ? electionIn(keys, known) : promotionIn(keys, known);
}

/** Where others promote, the successor is the best standby of the ranking. */
function promotionIn(keys: ClusterKeys, known: Outlook): Outlook {
  const best = bestStandby(rankingIn(keys));
  if (best === null) return { ...known, reason: noneBecause(known.standbys) };
  const outlook = withSuccessor(keys, known, best.name, []);
  if (known.leader !== null) return outlook;
  const former = keys.status?.value?.extras;
  const hasPrimary = primariesIn(keys).length > 0;
  const hadNoSlots = !hasPrimary && former?.logical.size === 0 && former.unprotected.size === 0;
  const hasVerdicts = former != null && keys.members.get(best.name)?.value?.lastSlots !== undefined;
  return {
    ...outlook,
    ...(hasPrimary ? {} : { promotion: manualPromotionIn(keys) }),
    ...(hadNoSlots || hasVerdicts ? { slotsUnknown: null } : {}),
  };
}

function manualPromotionIn(keys: ClusterKeys): ManualPromotion {
  const streaming = [...keys.members].filter(([, { session, value }]) => {
    const upstream = keys.members.get(value?.extras?.upstream ?? '')?.value;
    const mayBePrimary = upstream?.role !== 'replica' && upstream?.state !== 'stopped';
    return session !== null && value?.replicationState === 'streaming' && mayBePrimary;
  });
  const command = isBesidePatroni(keys) ? 'patronictl failover' : 'slotkeeper promote';
  return { command, stillStreaming: streaming.map(([name]) => name).sort() };
}

/** The result of the next election, computed from the member keys in the order of the race for the leader key. */
function electionIn(keys: ClusterKeys, known: Outlook): Outlook {
  const { leader, standbys } = known;
  if (isPausedIn(keys)) return { ...known, reason: { code: 'paused' } };
  const awaited = leader === null ? awaitedLeaderIn(keys) : null;
  if (awaited !== null) return { ...known, reason: awaited };
  const sites = favouredSites(keys);
  const rivals = standbys
    .flatMap(({ member, unfit }) => (unfit === null ? rivalOf(keys, member) : []))
    .sort((a, b) => (isBefore(a, b, sites) ? -1 : 1));
  const request = requestIn(keys);
  const asked = rivals.find(({ name }) => request?.scheduledAt === null && name === request.candidate);
  const first = asked ?? rivals[0];
  const returning = [...keys.members]
    .filter(([name, key]) => name !== leader && isRestarting(key))
    .filter(([name]) => mayLackCommits(keys, configIn(keys), name) === null)
    .map(([name]) => name);
  if (first === undefined) {
    const [successor = null, ...orElse] = returning;
    if (successor === null) return { ...known, reason: noneBecause(standbys) };
    // No time is predicted, because a start can take any time, or never end.
    return { ...known, slotsUnknown: { code: 'server_down' }, successor, orElse };
  }
  const equals = rivals.slice(1).filter(({ bid }) => bid.position === everything);
  const others = asked === undefined ? equals.map(({ name }) => name) : [];
  const outlook = {
    ...withSuccessor(keys, known, first.name, others),
    orElse: asked === undefined ? [...others, ...returning] : [],
    unreadySlots: leader === null ? (keys.members.get(first.name)?.value?.extras?.bid?.unreadySlots ?? null) : null,
  };
  if (first.bid.replay !== undefined) return { ...outlook, replay: first.bid.replay };
  const isAwaited = first.bid.unreadySlots > 0 && configIn(keys)?.lead.promotionGuard === 'prefer';
  return {
    ...outlook,
    takesOverMs: isAwaited ? bidsMs + guardMs : bidsMs,
    // If nobody leads, the time has already begun.
    afterHostLossMs: leader === null ? null : afterHostLossMsIn(keys),
  };
}

/** `others`: the members that may take over instead. */
function withSuccessor(keys: ClusterKeys, known: Outlook, successor: string, others: readonly string[]): Outlook {
  const slots = worstOf(known.standbys.filter(({ member }) => member === successor || others.includes(member)));
  return { ...known, successor, lacks: lackingOn(keys, successor), slots };
}

/** Whether nothing is known of the cluster: Consul does not answer, or returns none of its keys. */
export function isBlind({ reason }: Pick<Outlook, 'reason'>): boolean {
  return reason?.code === 'consul_silent' || reason?.code === 'no_keys';
}

const noLeader: Reason = { code: 'no_leader' };
const noKeys: Reason = { code: 'no_keys' };

function nobody(keys: ClusterKeys | null, reason: Reason | null): Outlook {
  return {
    leader: keys === null ? null : leaderName(keys),
    isStandbyCluster: (configIn(keys)?.lead.standbyCluster ?? null) !== null,
    silent: keys === null ? [] : [...silentStandbysIn(keys).keys()].sort(),
    excluded: keys === null ? [] : excludedSlotsIn(keys),
    hasLostSlots: (keys?.status?.value?.extras?.lost.size ?? 0) > 0,
    split: keys === null ? null : splitIn(keys),
    isWritable: keys === null || !promotesItself(keys) || leaderName(keys) !== null || primariesIn(keys).length > 0,
    promotes: keys !== null && promotesItself(keys) ? 'slotkeeper' : 'others',
    writing: null,
    successor: null,
    orElse: [],
    reason,
    takesOverMs: null,
    afterHostLossMs: null,
    lacks: null,
    unreadySlots: null,
    slots: [],
    slotsUnknown: null,
    standbys: [],
  };
}

function excludedSlotsIn(keys: ClusterKeys): readonly string[] {
  const verdicts = keys.members.get(leaderName(keys) ?? '')?.value?.slots.values() ?? [];
  return [...verdicts]
    .filter(isExcluded)
    .map(({ slot }) => slot)
    .sort();
}

/**
 * A restarting member may be back before the election is over, unless its starts keep failing. Its key does not list its slots
 * while its server is down.
 */
function isRestarting({ session, value }: Key<Member>): boolean {
  const isAway = value?.state === 'restarting' || value?.state === 'starting';
  if (session === null || !isAway || value.tags.nofailover) return false;
  return value.extras?.problems.includes('server_start_failed') !== true;
}

function noneBecause(standbys: readonly StandbyOutlook[]): Reason {
  const causes = standbys.flatMap(({ member, unfit }): readonly Reason[] => {
    if (unfit === null) return [];
    return ['member' in unfit && unfit.member === member ? unfit : { code: 'candidate_unfit', member, cause: unfit }];
  });
  return causes.length === 0 ? { code: 'no_other_member' } : { code: 'none_ready', causes };
}

function rivalOf(keys: ClusterKeys, name: string): readonly Rival[] {
  const member = keys.members.get(name)?.value;
  if (member == null) return [];
  const replay = (member.extras?.bid ?? member.extras?.candidacy)?.replay;
  const bid: Bid = {
    ...(replay === undefined ? {} : { replay }),
    after: 0,
    position: positionInFailover(keys, name, member),
    isProvisional: false,
    timeline: member.timeline ?? 1,
    unreadySlots: member.extras?.bid?.unreadySlots ?? slotRiskOf(keys, member),
    priority: member.tags.failoverPriority,
    unfit: null,
  };
  return [{ name, site: member.site, bid }];
}

/** The worst outcome of each slot, since any of these members may take over. */
function worstOf(standbys: readonly StandbyOutlook[]): readonly SlotOutlook[] {
  const worst = new Map<string, SlotOutlook>();
  for (const found of standbys.flatMap(({ slots }) => slots)) {
    const known = worst.get(found.slot);
    const isWorse = known === undefined || worstFirst.indexOf(found.outcome) < worstFirst.indexOf(known.outcome);
    if (isWorse) worst.set(found.slot, found);
  }
  return [...worst.values()];
}
