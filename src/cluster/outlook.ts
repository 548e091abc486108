import { onceForEach } from '../base/once.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../domain/cluster.ts';
import type { Advice } from '../domain/hints/hint.ts';
import type { Bid, ReplayDelay } from '../domain/lead.ts';
import { type Lsn, maxLsn, minLsn } from '../domain/lsn.ts';
import { codeOf, type Reason } from '../domain/reason.ts';
import { isExcluded, type SlotVerdict } from '../domain/slot.ts';
import type { TableSync } from '../domain/table-sync.ts';
import { whyNot } from './candidates.ts';
import { configIn, isPausedIn } from './config.ts';
import { bidsMs, favouredSites, guardMs, isBefore, type Rival } from './election.ts';
import { failsafeLeaderIn } from './failsafe-leader.ts';
import { awaitedLeaderIn } from './former-leader.ts';
import { requestIn } from './handover.ts';
import { type ManualPromotion, manualPromotionIn } from './manual-promotion.ts';
import { furthestInKey } from './member-position.ts';
import { currentStatus, flushedThrough, primariesIn, seesNoKeys } from './members.ts';
import { memberSlotIn } from './names.ts';
import { slotFix } from './outlook-fixes.ts';
import { lagInElection, patroniRefuses } from './patroni-election.ts';
import { type Rescue, rescueIn } from './rescue.ts';
import { hidesStream, replicationStateIn, silentStandbysIn } from './silent-standbys.ts';
import { slotRiskOf } from './slot-risk.ts';
import { columnOf, lastSlotsOf } from './slot-table.ts';
import { promotedIn, type Split, splitIn } from './split.ts';
import { isSyncStandby, mayLackCommits } from './sync.ts';
import { hasTableSync, runningTableSyncs } from './table-syncs.ts';
import { afterHostLossMsIn } from './witnesses.ts';

/**
 * What a failover means for a slot's consumer. It goes on, with its last changes twice at most; it gets much of the past again;
 * it may miss changes; or its slot is gone.
 */
export type SlotOutcome = 'goes_on' | 'repeats' | 'gap' | 'lost';

export interface SlotOutlook {
  readonly slot: string;
  readonly outcome: SlotOutcome;
  /** The standby for which this holds. */
  readonly on: string;
  /** Null = it goes on. */
  readonly reason: Reason | null;
  /** What an operator can do about it; null = nothing known helps but time. */
  readonly fix: Advice | null;
  /** The slot usually ends within seconds, so its outcome does not affect the health yet. */
  readonly isBrief?: true;
}

/** Whether the consumer would only wait for a standby list. Its outcome is `gap`, the nearest of the published ones. */
export function onlyStalls({ reason }: Pick<SlotOutlook, 'reason'>): boolean {
  return reason !== null && codeOf(reason) === 'gate_blocks';
}

const fates = {
  goes_on: 'would survive',
  repeats: 'would resend many changes',
  gap: 'might miss changes',
  lost: 'would be lost',
} as const;

/** What would happen to the slot, as the predicate of a sentence. */
export function fateOf(found: SlotOutlook): string {
  return onlyStalls(found) ? 'would deliver nothing' : fates[found.outcome];
}

export interface StandbyOutlook {
  readonly member: string;
  /** Why it could not take over; null = it could. */
  readonly unfit: Reason | null;
  /** What would happen to each slot if this member were promoted; empty while its server is down, because nothing is known then. */
  readonly slots: readonly SlotOutlook[];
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
  /** Why nothing can be said of the slots; null = all are known. */
  readonly slotsUnknown: Reason | null;
  readonly standbys: readonly StandbyOutlook[];
}

/** If a copy is further behind than this, its consumer gets much more than its last changes again. */
const muchBytes = 16n * 1024n * 1024n;

const worstFirst: readonly SlotOutcome[] = ['lost', 'gap', 'repeats', 'goes_on'];

/** Without Consul nobody can take the leader key, and the keys read last may be outdated. */
export function withoutConsul(keys: ClusterKeys | null, writing: Writing | null): Outlook {
  const reason: Reason = { code: 'consul_silent' };
  return { ...nobody(keys, reason), writing, slotsUnknown: reason };
}

export const outlookOf = onceForEach((keys: ClusterKeys): Outlook => {
  const outlook = electionIn(keys);
  if (outlook.leader !== null || outlook.promotes === 'others' || outlook.failsafeLeader !== undefined) return outlook;
  const next = keys.members.get(outlook.successor ?? '')?.value?.extras;
  const isLate = next?.problems.includes('no_leader') === true;
  const waits = (next?.bid ?? next?.candidacy)?.waits ?? (isLate ? 'its log has the reason' : undefined);
  const rescue = next?.bid?.unfit === null && !isLate ? null : rescueIn(keys);
  const isImminent = outlook.takesOverMs !== null && waits === undefined;
  return {
    ...outlook,
    ...(waits === undefined ? {} : { waits, takesOverMs: null }),
    ...(rescue === null || isImminent ? {} : { rescue }),
  };
});

/** The result of the next election, computed from the member keys in the order of the race for the leader key. */
function electionIn(keys: ClusterKeys): Outlook {
  if (seesNoKeys(keys)) return { ...nobody(null, noKeys), slotsUnknown: noKeys };
  const leader = leaderName(keys);
  const promoted = promotedIn(keys);
  if (leader !== null && promoted !== null) {
    const reason: Reason = { code: 'already_promoted', member: promoted, leader };
    return { ...nobody(keys, reason), slotsUnknown: reason };
  }
  const status = currentStatus(keys);
  const standbys = [...keys.members]
    .filter(([name]) => name !== leader)
    .map(([name, key]) => ({ name, key, unfit: unfitIn(keys, name), slots: slotsOn(keys, name) }));
  const said = standbys
    .map(({ name, unfit, slots }): StandbyOutlook => ({ member: name, unfit, slots }))
    .sort((a, b) => (a.member < b.member ? -1 : 1));
  const known = {
    standbys: said,
    slotsUnknown:
      status?.extras != null ? null : leader === null ? noLeader : ({ code: 'primary_status_unknown' } as const),
  };
  const failsafeLeader = failsafeLeaderIn(keys)?.name;
  if (failsafeLeader !== undefined) {
    const agreed = nobody(keys, { code: 'failsafe_agreed', leader: failsafeLeader });
    return { ...agreed, ...known, failsafeLeader, isWritable: true, writing: 'agreement' };
  }
  const isManaged = promotesItself(keys);
  if (isManaged && isPausedIn(keys)) return { ...nobody(keys, { code: 'paused' }), ...known };
  const awaited = isManaged && leader === null ? awaitedLeaderIn(keys) : null;
  if (awaited !== null) return { ...nobody(keys, awaited), ...known };
  const sites = favouredSites(keys);
  const rivals = standbys
    .flatMap(({ name, key, unfit }) => (unfit === null && key.value !== null ? [rivalOf(keys, name, key.value)] : []))
    .sort((a, b) => (isBefore(a, b, sites) ? -1 : 1));
  const request = requestIn(keys);
  const asked = rivals.find(({ name }) => request?.scheduledAt === null && name === request.candidate);
  const first = asked ?? rivals[0];
  const returning = standbys
    .filter(({ name, key }) => isManaged && isRestarting(key) && mayLackCommits(keys, configIn(keys), name) === null)
    .map(({ name }) => name);
  // If nobody leads, the time has already begun.
  const afterHostLossMs = leader === null ? null : afterHostLossMsIn(keys);
  const times = isManaged ? { takesOverMs: bidsMs, afterHostLossMs } : {};
  if (first === undefined) {
    const [successor = null, ...orElse] = returning;
    if (successor === null) return { ...nobody(keys, noneBecause(said)), ...known };
    // No time is predicted, because a start can take any time, or never end.
    return { ...nobody(keys, null), ...known, slotsUnknown: { code: 'server_down' }, successor, orElse };
  }
  const isOpen = isManaged && asked === undefined;
  const equals = rivals.slice(1).filter(({ bid }) => bid.position === everything);
  const orElse = isOpen ? equals.map(({ name }) => name) : [];
  const isAwaited = first.bid.unreadySlots > 0 && configIn(keys)?.lead.promotionGuard === 'prefer';
  const promotion = isManaged ? null : manualPromotionIn(keys, first.name);
  const former = keys.status?.value?.extras;
  const hadNoSlots = promotion !== null && former?.logical.size === 0 && former.unprotected.size === 0;
  const hasVerdicts = former != null && keys.members.get(first.name)?.value?.lastSlots !== undefined;
  const isRemembered = hadNoSlots || (leader === null && hasVerdicts);
  return {
    ...nobody(keys, null),
    ...known,
    ...times,
    ...(promotion === null ? {} : { promotion }),
    ...(isRemembered ? { slotsUnknown: null } : {}),
    ...(isManaged && isAwaited ? { takesOverMs: bidsMs + guardMs } : {}),
    ...(first.bid.replay === undefined ? {} : { replay: first.bid.replay, takesOverMs: null, afterHostLossMs: null }),
    successor: first.name,
    lacks: lackingOn(keys, first.name),
    unreadySlots: leader === null ? (keys.members.get(first.name)?.value?.extras?.bid?.unreadySlots ?? null) : null,
    orElse: isOpen ? [...orElse, ...returning] : [],
    slots: worstOf(said.filter(({ member }) => member === first.name || orElse.includes(member))),
  };
}

/**
 * Why this member would not be elected. A frozen agent cannot withdraw its candidacy, so the key `sync` overrules that. An
 * operator's request overrules the key.
 */
function unfitIn(keys: ClusterKeys, name: string): Reason | null {
  const known = whyNot(keys, name, { kind: 'election' });
  if (known !== null) return known;
  if (!promotesItself(keys)) return unfitForOthers(keys, name);
  if (requestIn(keys)?.candidate === name) return null;
  const lacks = mayLackCommits(keys, configIn(keys), name);
  return lacks?.code === 'not_synchronous' ? lacks : null;
}

/** Where others promote, members publish no candidacy. Once the primary is gone, the promotion hint has Patroni's objections. */
function unfitForOthers(keys: ClusterKeys, name: string): Reason | null {
  const member = keys.members.get(name)?.value ?? null;
  if (member?.extras?.problems.includes('diverged') === true) return { code: 'stray_wal_of_last' };
  if (member?.extras?.problems.includes('system_identifier') === true)
    return { code: 'problem', problem: 'system_identifier', what: 'it belongs to another cluster' };
  if (member?.extras?.problems.includes('not_promotable') === true)
    return { code: 'problem', problem: 'not_promotable', what: 'its promotion would fail or discard commits' };
  const status = currentStatus(keys);
  if (member === null || status === null) return null;
  const received = receivedBy(keys, name, member);
  // A little of what a streaming standby lacks is in transit.
  const isCutOff = received > 0n && replicationStateIn(keys, name) !== 'streaming' && !hidesStream(member);
  const lasting = keys.members.get(leaderName(keys) ?? '')?.value?.extras?.laggingStandbys?.get(name) ?? null;
  return patroniRefuses(keys, name, lackingOn(keys, name) ?? (isCutOff ? status.optime - received : lasting));
}

/** Whether the consumer of the slot misses nothing. */
export function isHarmless({ outcome }: SlotOutlook): boolean {
  return outcome === 'goes_on' || outcome === 'repeats';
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
    split: keys === null ? null : splitIn(keys),
    isWritable: keys === null || !promotesItself(keys) || leaderName(keys) !== null || primariesIn(keys).length > 0,
    promotes: keys !== null && promotesItself(keys) ? 'slotkeeper' : 'others',
    ...{ writing: null, successor: null, orElse: [], reason, takesOverMs: null, afterHostLossMs: null, lacks: null },
    ...{ unreadySlots: null, slots: [], slotsUnknown: null, standbys: [] },
  };
}

function excludedSlotsIn(keys: ClusterKeys): readonly string[] {
  const verdicts = keys.members.get(leaderName(keys) ?? '')?.value?.slots.values() ?? [];
  return [...verdicts]
    .filter(isExcluded)
    .map(({ slot }) => slot)
    .sort();
}

/** Whether agents elect the leader (`ha: manage`): then member keys say who could lead. */
export function promotesItself({ members }: ClusterKeys): boolean {
  return [...members.values()].some(({ value }) => (value?.extras?.candidacy ?? value?.extras?.bid ?? null) !== null);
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

/** The position assumed for a standby that streams: when the leader dies, it has all WAL up to the last moment. */
const everything = (1n << 64n) - 1n;

/**
 * How much WAL this standby lacks; null = not known, or only what is in transit. The primary's `status` decides, because it has
 * both positions from the same moment.
 */
function lackingOn(keys: ClusterKeys, name: string): bigint | null {
  const status = currentStatus(keys);
  const member = keys.members.get(name)?.value ?? null;
  if (status === null || member === null) return null;
  const lead = configIn(keys)?.lead;
  const received = receivedBy(keys, name, member);
  const lacks = lagInElection(keys, status, received);
  const unconfirmed = silentStandbysIn(keys).get(name);
  if (unconfirmed !== undefined && !isSyncStandby(keys, name)) return lacks > unconfirmed ? lacks : unconfirmed;
  // Commits that a synchronous standby lacks were never acknowledged. A standby that lacks more than is allowed does not take
  // over.
  const most =
    promotesItself(keys) && lead !== undefined
      ? BigInt(lead.synchronousMode ? 0 : lead.maximumLagOnFailoverBytes)
      : lacks;
  const lost = lacks < most ? lacks : most;
  return lost > muchBytes ? lost : null;
}

/** How far this standby has received, by its own key or by its slot on the primary. */
function receivedBy(keys: ClusterKeys, name: string, member: Member): Lsn {
  const slot = member.extras?.primarySlotName ?? memberSlotIn(keys, name);
  const flushed = member.extras?.upstream === leaderName(keys) ? flushedThrough(keys, slot) : 0n;
  return maxLsn(maxLsn(currentStatus(keys)?.slots.get(slot) ?? 0n, flushed), furthestInKey(member));
}

function rivalOf(keys: ClusterKeys, name: string, member: Member): Rival {
  const known = furthestInKey(member);
  const replay = (member.extras?.bid ?? member.extras?.candidacy)?.replay;
  const last = lastSlotsOf(keys, member);
  // A receiver keeps reporting a stream from a dead host, so an operator must choose by the positions.
  const isLost = leaderName(keys) === null && !promotesItself(keys);
  const hasAll = !isLost && replicationStateIn(keys, name) === 'streaming' && lackingOn(keys, name) === null;
  const bid: Bid = {
    ...(replay === undefined ? {} : { replay }),
    after: 0,
    position: hasAll ? everything : known,
    isProvisional: false,
    timeline: member.timeline ?? 1,
    unreadySlots: member.extras?.bid?.unreadySlots ?? slotRiskOf(keys, { ...member, slots: last ?? member.slots }),
    priority: member.tags.failoverPriority,
    unfit: null,
  };
  return { name, site: member.site, bid };
}

/** What would happen to each consumer's slot if this member were promoted. */
function slotsOn(keys: ClusterKeys, name: string): readonly SlotOutlook[] {
  const member = keys.members.get(name)?.value ?? null;
  if (member?.state !== 'running') return [];
  const last = lastSlotsOf(keys, member);
  const status = last === null ? currentStatus(keys) : (keys.status?.value ?? null);
  const { verdictOn } = columnOf(keys, name);
  const primary = keys.members.get(leaderName(keys) ?? '')?.value ?? null;
  const unprotected = [...(status?.extras?.unprotected.keys() ?? [])].map((slot) =>
    outlookFor(slot, name, primary?.slots.get(slot) ?? null, null),
  );
  // A standby cannot resend WAL that it lacks.
  const received = receivedBy(keys, name, member);
  // A slot that PostgreSQL has invalidated is already lost.
  const followed = [...(status?.extras?.logical ?? [])]
    .filter(([, { invalidation }]) => invalidation === null)
    .map(([slot]) =>
      outlookFor(slot, name, verdictOn(slot, 'logical'), minLsn(status?.slots.get(slot) ?? 0n, received)),
    );
  const tableSyncs = runningTableSyncs(status).map(([slot, sync]) => tableSyncOutlook(slot, name, sync, member));
  const problems = member.extras?.problems ?? [];
  return [...unprotected, ...followed, ...tableSyncs]
    .map((found) => (isHarmless(found) ? found : { ...found, fix: slotFix(found, problems) }))
    .sort((a, b) => (a.slot < b.slot ? -1 : 1));
}

function tableSyncOutlook(slot: string, on: string, { stage }: TableSync, member: Member): SlotOutlook {
  const known = { slot, on, fix: null };
  if (stage === 'copying') return { ...known, outcome: 'repeats', reason: { code: 'table_sync', isCopying: true } };
  if (hasTableSync(member, slot)) return { ...known, outcome: 'goes_on', reason: null };
  const reason: Reason = { code: 'table_sync', isCopying: false };
  return { ...known, outcome: 'lost', reason, ...(stage === 'overdue' ? {} : { isBrief: true }) };
}

/** `confirmed`: the consumer's position on the primary, as far as the standby has that WAL. */
function outlookFor(slot: string, on: string, found: SlotVerdict | null, confirmed: Lsn | null): SlotOutlook {
  const as = (outcome: SlotOutcome, reason: Reason | null): SlotOutlook => ({ slot, outcome, on, reason, fix: null });
  if (found === null) return as('lost', { code: 'not_here', cause: null });
  const { verdict, position } = found;
  switch (verdict.kind) {
    case 'ready': {
      const behind = (confirmed ?? 0n) - (position ?? 0n);
      return behind > muchBytes ? as('repeats', { code: 'far_behind', bytes: behind }) : as('goes_on', null);
    }
    case 'ahead':
      return as('gap', verdict.reason);
    case 'not_ready':
      return as(position === null || codeOf(verdict.reason) === 'past_wal_limit' ? 'lost' : 'gap', verdict.reason);
    case 'lost':
    case 'orphan':
    case 'unprotected':
      return as('lost', verdict.reason);
  }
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
