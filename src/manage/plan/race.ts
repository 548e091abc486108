import { redact } from '../../base/redact.ts';
import { reportOf } from '../../cluster/candidates.ts';
import { anySite, bidsMs, compareData, favouredSites, guardMs, isBefore } from '../../cluster/election.ts';
import { synchronyIn } from '../../cluster/sync.ts';
import type { Member } from '../../domain/cluster.ts';
import type { Bid, Candidacy } from '../../domain/lead.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { acquireLeader } from '../../slots/plan/leader-key.ts';
import { hold, type Intent } from '../../turn/intent.ts';
import { configOf, freshLook, holdsLeader, sessionId, timesOf } from '../../turn/select.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { ConsulView, LocalView, View } from '../../turn/view.ts';
import { failsafeReport } from '../view/failsafe-report.ts';
import { boundInRace } from '../view/failsafe.ts';
import { formerLeaderLives } from '../view/former-leader.ts';
import { replayReport } from '../view/replay.ts';
import { hasLeaseLeft, mayWrite } from '../view/write-guard.ts';
import { missedShutdown } from './failed-handover.ts';
import { furthest, requestedCandidate, requestedForMs, unfitBecause, unreadySlots } from './fitness.ts';
import { hasStreamed, mayHaveMoreData } from './more-data.ts';
import { lacksQuorumOfBids } from './quorum-votes.ts';
import { withholdsBid } from './withheld-bid.ts';

/** How long each candidate waits for a better one. */
const turnMs = 1_000;
/** How long an election takes if nothing is in its way. */
const electionMs = bidsMs + guardMs + turnMs;
/**
 * A Patroni makes no bids. It asks the other members, for up to two seconds each, and then takes the key or leaves it. By then
 * its member key also has its position.
 */
const patroniMs = 5_000;

/**
 * This member's bid; null = there is no race, its server may accept writes, or it is withheld. A member that can't lead makes a bid too, because
 * the bid says that its server accepts no writes from earlier terms.
 */
export function ownBid(view: View): Bid | null {
  const bid = dataBid(view);
  if (bid === null || withholdsBid(view) !== null) return null;
  return { ...bid, awaitsFormer: awaitsFormerLeader(view) !== null, ...failsafeReport(view), ...delayOf(view, bid) };
}

/** The keys have no clock, so only the candidate can tell that its takeover is overdue. */
function delayOf(view: View, own: Bid | null): Pick<Bid, 'waits'> {
  const vacantMs = view.nowMs - (view.memory.lead.vacant?.sinceMs ?? view.nowMs);
  if (own?.unfit !== null || vacantMs < electionMs) return {};
  const why = withholdsBid(view) ?? waitsBecause(view, own);
  const other = view.failures.get('acquire_leader')?.message ?? 'Consul has not granted the leader key yet';
  return { waits: redact(why === null ? other : sentenceOf(why)) };
}

/** The part of the bid that decides the order. */
function dataBid(view: View): Bid | null {
  const { vacant } = view.memory.lead;
  if (view.self.ha !== 'manage' || vacant === null || mayWrite(view)) return null;
  const look = freshLook(view.local);
  const unfit = unfitBecause(view);
  return {
    after: vacant.after,
    position: look === null ? 0n : furthest(look),
    isProvisional: look !== null && (!isFinalLook(view, vacant.sinceMs) || isCatchingUp(view, vacant.sinceMs)),
    timeline: look?.timeline ?? 1,
    unreadySlots: unreadySlots(view),
    priority: view.self.tags.failoverPriority,
    ...reportOf(unfit),
    ...replayReport(view),
  };
}

/** What this member publishes instead of a bid while somebody leads; null = it never takes part in elections, or has made a bid. */
export function ownCandidacy(view: View): Candidacy | null {
  if (view.self.ha !== 'manage' || ownBid(view) !== null) return null;
  const unfit = holdsLeader(view) ? null : unfitBecause(view);
  const look = freshLook(view.local);
  const isDelayed = look?.role === 'standby' && look.settings.delaysReplay === true;
  const replay = { ...replayReport(view), ...(isDelayed ? ({ delaysReplay: true } as const) : {}) };
  return { ...reportOf(unfit), ...replay, ...delayOf(view, dataBid(view)) };
}

/**
 * Whether the newest look began after all WAL of the former leader had arrived. That is after the stream was seen to end, or
 * after that leader's lease if the stream goes on. A single look may read the position before it sees the end of the stream.
 */
function isFinalLook({ local, memory: { lead } }: View, vacantSinceMs: number): boolean {
  const endedMs = lead.streamless?.sinceMs ?? lead.vacant?.openSinceMs ?? Infinity;
  return (local.lookedAtMs ?? -Infinity) >= Math.max(vacantSinceMs, endedMs);
}

/** Whether the stream has ended, so that one more look makes the bid final. */
export function needsFinalLook(view: View): boolean {
  const { vacant, streamless } = view.memory.lead;
  return vacant !== null && streamless !== null && !isFinalLook(view, vacant.sinceMs);
}

/** A restarted standby shows how much WAL it has only by replaying it. That may never end, so the wait is limited. */
function isCatchingUp(view: View, vacantSinceMs: number): boolean {
  const look = freshLook(view.local);
  const isReplaying = look?.replaysOwnWal === true && !look.replayPaused;
  const limitMs = 2 * timesOf(view).ttl * 1_000;
  return isReplaying && view.nowMs - vacantSinceMs < limitMs;
}

/** Takes the vacant leader key when it is this standby's turn (L3). */
export function planRace(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  const bid = ownBid(view);
  if (session === null || dataBid(view) === null) return [];
  const why = bid === null ? withholdsBid(view) : (unfitBecause(view) ?? waitsBecause(view, bid));
  return why === null ? [acquireLeader(view, session)] : [hold('leader key', why)];
}

function waitsBecause(view: View, own: Bid): Reason | null {
  if (view.consul.contact.kind !== 'good') return { code: 'consul_silent' };
  if (!hasLeaseLeft(view)) return { code: 'lease_short' };
  const former = boundInRace(view) ?? formerLeaderLives(view);
  if (former !== null) return former;
  if (own.isProvisional) return { code: 'position_provisional' };
  return lacksQuorumOfBids(view, own) ?? awaitsFormerLeader(view) ?? othersTurn(view, own);
}

/**
 * A standby that was down while the leader wrote may lack acknowledged commits, and nothing here says how many. When a whole
 * cluster starts, the former leader has them, so it gets `ttl` to come back. In synchronous mode the key `sync` decides instead.
 */
export function awaitsFormerLeader(view: View): Reason | null {
  const { lastLeader, vacant } = view.memory.lead;
  const { keys } = view.consul;
  const leader = lastLeader?.name ?? keys?.terms?.value?.at(-1)?.leader ?? null;
  if (leader === null || leader === view.self.name) return null;
  const bid = otherMembers(view, vacant?.after ?? 0).get(leader) ?? null;
  // The former leader's server may have to start first.
  if (isFinalAndEligible(bid)) return null;
  const own = dataBid(view);
  const hasMissed = own !== null && missedShutdown(view, own);
  if (!hasMissed && !shouldAwaitLastCommits(view, own)) return null;
  const isEarly = view.nowMs - (vacant?.openSinceMs ?? view.nowMs) < timesOf(view).ttl * 1_000;
  return isEarly ? { code: hasMissed ? 'shutdown_missed' : 'former_awaited', leader } : null;
}

function isFinalAndEligible(bid: Bid | null): bid is Bid {
  return bid?.unfit === null && !bid.isProvisional;
}

/** Whether this standby may have been down while the leader wrote, and waiting for that leader can prevent a loss. */
function shouldAwaitLastCommits(view: View, own: Bid | null): boolean {
  if (hasStreamed(view)) return false;
  if (synchronyIn(view.consul.keys, configOf(view)).kind !== 'off') return false;
  if (requestedCandidate(view) === view.self.name) return false;
  return own === null || !hasWorseStoppedWaiting(view, own);
}

/** Whether a worse candidate has stopped waiting for the former leader. Waiting any longer would only let it win. */
function hasWorseStoppedWaiting(view: View, own: Bid): boolean {
  return [...otherMembers(view, own.after)].some(
    ([member, bid]) => isFinalAndEligible(bid) && bid.awaitsFormer === false && !goesFirst(view, member, bid, own),
  );
}

function goesFirst({ consul, self }: View, member: string, bid: Bid, own: Bid): boolean {
  // A Patroni with the same data that has not taken the key yet will not take it.
  if (isPatroni(consul, member)) return compareData(bid, own) > 0;
  const sites = consul.keys === null ? anySite : favouredSites(consul.keys);
  return isBefore(
    { name: member, site: siteOf(consul, member), bid },
    { name: self.name, site: self.site, bid: own },
    sites,
  );
}

/** Why this member must wait for other candidates. Turns are counted from the moment when it could take the key itself. */
function othersTurn(view: View, own: Bid): Reason | null {
  if (requestedCandidate(view) === view.self.name && !missedShutdown(view, own)) return null;
  const { vacant } = view.memory.lead;
  const openMs = view.nowMs - (vacant?.openSinceMs ?? view.nowMs);
  const readyMs = Math.max(0, view.nowMs - (vacant?.readySinceMs ?? -Infinity));
  const waitedMs = Math.min(openMs, readyMs);
  return (
    awaitsRequestedCandidate(view, own, openMs) ??
    awaitsBids(view, own, waitedMs) ??
    awaitsMoreData(view, own, waitedMs) ??
    awaitsBetterCandidates(view, own, waitedMs)
  );
}

/** The member that an operator has named goes first, unless it is gone or its bid shows that it will not take over. */
function awaitsRequestedCandidate(view: View, own: Bid, openMs: number): Reason | null {
  const candidate = requestedCandidate(view);
  if (candidate === null || openMs >= requestedForMs) return null;
  const bid = otherMembers(view, own.after).get(candidate);
  if (bid === undefined) return null;
  const hasDeclined = bid !== null && (bid.unfit !== null || missedShutdown(view, bid));
  return hasDeclined ? null : { code: 'candidate_asked', member: candidate };
}

/** A provisional bid counts as missing (L3.9). */
function awaitsBids(view: View, own: Bid, waitedMs: number): Reason | null {
  const awaited = [...otherMembers(view, own.after)]
    .filter(([, bid]) => bid?.isProvisional !== false)
    .map(([member]) => member)
    .filter((member) => waitedMs < (isPatroni(view.consul, member) ? patroniMs : bidsMs));
  return awaited.length === 0 ? null : { code: 'bids_awaited', members: awaited.sort() };
}

function awaitsMoreData(view: View, own: Bid, waitedMs: number): Reason | null {
  if (waitedMs >= keyDelayMs(view) + timesOf(view).ttl * 1_000) return null;
  const ahead = mayHaveMoreData(view, own);
  return ahead.length === 0 ? null : { code: 'others_first', members: ahead };
}

/** Each candidate that ranks higher gets a turn. A standby with slots that are not ready may wait longer (L4). */
function awaitsBetterCandidates(view: View, own: Bid, waitedMs: number): Reason | null {
  const before = [...otherMembers(view, own.after)]
    .filter(([member, bid]) => bid?.unfit === null && goesFirst(view, member, bid, own))
    .map(([member]) => member);
  const turnsMs = before.length === 0 ? 0 : keyDelayMs(view) + bidsMs + before.length * turnMs;
  // If Consul refused the key to a Patroni, for example during a lock delay, it tries again after `loop_wait`.
  const patroniTurnMs = before.some((member) => isPatroni(view.consul, member))
    ? keyDelayMs(view) + timesOf(view).loopWait * 1_000 + patroniMs
    : 0;
  const waitMs = Math.max(turnsMs, patroniTurnMs) + (isWorseThanWanted(view, own) ? guardMs : 0);
  if (waitedMs >= waitMs) return null;
  return before.length === 0
    ? { code: 'better_awaited', unready: own.unreadySlots }
    : { code: 'others_first', members: before.sort() };
}

function siteOf({ keys }: ConsulView, name: string): string | null {
  return keys?.members.get(name)?.value?.site ?? null;
}

function isPatroni({ keys }: ConsulView, name: string): boolean {
  return keys?.members.get(name)?.value?.extras === null;
}

/** During Consul's lock delay no candidate loses its head start. */
function keyDelayMs(view: View): number {
  return view.memory.lead.vacant?.isKeyDelayed === true ? usualLeaseMs(view) : 0;
}

function isWorseThanWanted(view: View, own: Bid): boolean {
  return own.unreadySlots > 0 && configOf(view)?.lead.promotionGuard === 'prefer';
}

/** The bids of all other live members for the race after that term; null = no bid yet. */
function otherMembers(view: View, after: number): ReadonlyMap<string, Bid | null> {
  const others = new Map<string, Bid | null>();
  for (const [name, key] of view.consul.keys?.members ?? []) {
    if (name === view.self.name || key.session === null) continue;
    const bid =
      key.value?.extras === null ? bidOfPatroni(view.local, key.value, after) : (key.value?.extras.bid ?? null);
    others.set(name, bid !== null && bid.after >= after ? bid : null);
  }
  return others;
}

/**
 * A Patroni makes no bid, so its member key counts as one, with the position of its last loop. Without a stream it may not know
 * its timeline; then the position decides.
 */
function bidOfPatroni(local: LocalView, { state, role, tags, xlogLocation, timeline }: Member, after: number): Bid {
  const isEligible = state === 'running' && role === 'replica' && !tags.nofailover;
  return {
    after,
    position: xlogLocation ?? 0n,
    isProvisional: isEligible,
    timeline: timeline ?? freshLook(local)?.timeline ?? 1,
    unreadySlots: 0,
    priority: tags.failoverPriority,
    unfit: isEligible ? null : 'it is not eligible',
  };
}
