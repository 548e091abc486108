import { isStartingIn } from '../../cluster/former-leader.ts';
import { primariesIn } from '../../cluster/members.ts';
import { synchronyIn } from '../../cluster/sync.ts';
import type { Member } from '../../domain/cluster.ts';
import type { Reason } from '../../domain/reason.ts';
import { senderOf } from '../../domain/server.ts';
import { parseUrl, type UrlAddress } from '../../domain/url.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { configOf, dueRequest, freshLook, hasBidSinceVacant, isPaused, ownUpstream } from '../../turn/select.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { boundByEarlierRun } from './failsafe.ts';
import { hasLeaderRecord } from './no-record.ts';
import { holderOf, isEvicted, mayLeaseLast } from './seen-lease.ts';
import { unfencedLeader, wasPrimarySince } from './unfenced.ts';

/** How long the answer of a primary counts while further questions fail, for example under load. */
const answerCountsMs = 10_000;

/**
 * Why nobody may take the vacant leader key yet (L8); null = any member may. While the former leader's agent is alive, only its
 * bid proves that its server accepts no more writes. The key alone proves nothing, since somebody may have deleted it. Without
 * that agent, a stream from its server shows that the server is still running. Then the other members wait until its lease is
 * over, because the lifeline has stopped the server by then. No time is long enough for a leader that has stopped fencing.
 */
export function formerLeaderLives(view: View): Reason | null {
  return isStarting(view) ?? isNotFenced(view) ?? lastLeaderLives(view) ?? leaseLasts(view);
}

/** Names the reason for which a live former leader makes no bid, if that is a server that has yet to start (`withheld-bid.ts`). */
function isStarting(view: View): Reason | null {
  const leader = formerOf(view);
  if (leader === null || leader === view.self.name) return null;
  return isStartingIn(view.consul.keys, leader) ? { code: 'former_starts', leader } : null;
}

function isNotFenced(view: View): Reason | null {
  const leader = unfencedLeader(view)?.leader ?? view.self.name;
  if (leader === view.self.name || hasBidSinceVacant(view, leader) || isForced(view)) return null;
  return { code: 'former_unfenced', leader };
}

/**
 * Whether an operator overrules the wait for an unfenced leader. A plain request that a pause has held back does not become such
 * an order just because the pause ends.
 */
export function isForced(view: View): boolean {
  const { keys } = view.consul;
  const isAfterPause = !isPaused(view) && (keys?.failover?.modifyIndex ?? 0) > (keys?.config?.modifyIndex ?? 0);
  const request = dueRequest(view);
  return request?.leader === null && (request.force || isAfterPause);
}

/** The holder of the lease is not the last leader seen here if this member has missed a whole term (L16). */
function leaseLasts(view: View): Reason | null {
  const leader = holderOf(view.memory.lead.lease.seen) ?? formerOf(view);
  if (leader === null) return null;
  const isFenced = leader === view.self.name ? !isNamesakeOfHolder(view) : hasBidSinceVacant(view, leader);
  return !isFenced && mayLeaseLast(view) ? { code: 'former_lease_lasts', leader } : null;
}

/** Whether the lease was granted to this member's name, but neither to this agent nor for this data. */
export function isNamesakeOfHolder(view: View): boolean {
  const { lease, lastLeader, deposed } = view.memory.lead;
  if (holderOf(lease.seen) !== view.self.name) return false;
  const term = lease.seen.kind === 'extended' ? lease.seen.terms.term : (lastLeader?.term ?? 0);
  const hasLedInTerm = deposed !== null && deposed.term >= term;
  return !hasLedInTerm && !wasPrimarySince(view, term);
}

function formerOf({ memory, consul }: View): string | null {
  return memory.lead.lastLeader?.name ?? consul.keys?.terms?.value?.at(-1)?.leader ?? null;
}

/** In a Consul without a record of a leader, a primary of this cluster may still run under the lease of the lost one. */
function unrecordedPrimary(view: View): string | null {
  return otherPrimary(
    view,
    (extras) => extras !== null && extras.systemIdentifier === view.local.look?.systemIdentifier,
  );
}

function lastLeaderLives(view: View): Reason | null {
  const patroni = primaryOfPatroni(view);
  if (patroni !== null) return { code: 'patroni_is_primary', member: patroni };
  const former = formerOf(view) ?? unrecordedPrimary(view);
  if (former === null || former === view.self.name) return null;
  const key = view.consul.keys?.members.get(former);
  // An unreadable key whose session is alive may belong to a running agent.
  const mayHaveAgent = key?.session != null && key.value?.extras !== null;
  if (mayHaveAgent) return hasBidSinceVacant(view, former) ? null : { code: 'former_may_write', leader: former };
  return (
    leaseUnknownToConsul(view, former) ??
    boundByEarlierRun(view) ??
    heldByPause(view, former) ??
    formerServerMayWrite(view, former)
  );
}

/** After Consul was restored or replaced, a missing member key does not show that the former leader's lease has ended. */
function leaseUnknownToConsul(view: View, former: string): Reason | null {
  const { restored } = view.memory;
  // The former leader's member key and session may be missing because the snapshot is older than they are.
  if (restored !== null && view.nowMs - restored.atMs < usualLeaseMs(view))
    return { code: 'former_may_write_restored', leader: former };
  // A new Consul has no lock delay for the lease that the lost one granted.
  const { lastRecord } = view.memory.lead;
  if (lastRecord === null || hasLeaderRecord(view)) return null;
  return view.nowMs - lastRecord.untilMs < usualLeaseMs(view) ? { code: 'former_lease_lasts', leader: former } : null;
}

function heldByPause(view: View, former: string): Reason | null {
  const isHeld = isPaused(view) && dueRequest(view)?.force !== true;
  return isHeld ? { code: 'former_may_write_paused', leader: former } : null;
}

/** What shows that the server of a former leader without an agent may still accept writes: its stream, a pause, or its answer. */
function formerServerMayWrite(view: View, former: string): Reason | null {
  const isPatroni = wasPatroni(view);
  // A receiver keeps reporting a stream from a dead host.
  if (isEvicted(view) && !isPatroni) return answersAsPrimary(view, former);
  const { vacant } = view.memory.lead;
  // Only a forced failover gets here in a pause, and there is no resume to wait for then.
  const resumedAtMs = isPaused(view) ? null : (vacant?.pausedUntilMs ?? null);
  const leaseFromMs = Math.max(vacant?.sinceMs ?? view.nowMs, resumedAtMs ?? -Infinity);
  const isWithinLease = view.nowMs - leaseFromMs < usualLeaseMs(view);
  if (streamsFrom(view, former)) {
    const isUnlimited = mayCommitAfterLease(view);
    if (isUnlimited && isPatroni) return { code: 'former_streams_without_patroni', leader: former };
    if (isUnlimited || isWithinLease) return { code: 'former_streams', leader: former };
  }
  if (isWithinLease && resumedAtMs !== null) return { code: 'former_may_miss_resume', leader: former };
  return answersAsPrimary(view, former);
}

/** The former leader's member key is gone with its session. So this standby's upstream may be unknown, and then counts as that leader. */
function streamsFrom(view: View, former: string): boolean {
  return freshLook(view.local)?.receiver?.status === 'streaming' && (ownUpstream(view) ?? former) === former;
}

/** During a pause, or if its Patroni is dead, nothing stops the former leader's server when its lease ends. */
function mayOutliveLease(view: View): boolean {
  const wasPaused = view.memory.lead.vacant?.pausedUntilMs != null;
  return wasPaused || unfencedLeader(view) !== null || wasPatroni(view);
}

/**
 * Whether such a server may acknowledge commits for any time. In synchronous mode it acknowledges none once its standbys have left
 * it. With quorum commit, a standby that has voted could still acknowledge them.
 */
function mayCommitAfterLease(view: View): boolean {
  if (!mayOutliveLease(view)) return false;
  return configOf(view)?.lead.synchronousMode !== true || synchronyIn(view.consul.keys).kind === 'quorum';
}

/** L8.12. Not even a forced failover overrules the answer, because its request may be older. */
function answersAsPrimary(view: View, former: string): Reason | null {
  const answeredAtMs = view.memory.lead.vacant?.formerPrimaryAtMs ?? -Infinity;
  if (view.nowMs - answeredAtMs >= answerCountsMs) return null;
  const isHarmless = mayOutliveLease(view) && !mayCommitAfterLease(view);
  return isHarmless ? null : { code: 'former_is_primary', leader: former };
}

export interface FormerServer {
  readonly address: UrlAddress;
  /** Of this cluster. The address may have passed to a server of another one. */
  readonly systemIdentifier: string;
}

/** The server to ask under L8.12; null = none. While the former leader's agent is in this Consul, its bid is awaited instead. */
export function formerServerToAsk(view: View): FormerServer | null {
  const { keys } = view.consul;
  const { look } = view.local;
  if (view.memory.lead.vacant === null || keys === null || look?.role !== 'standby') return null;
  const former = formerOf(view);
  if (former === null || former === view.self.name || keys.members.get(former)?.session != null) return null;
  if (standbyClusterOf(view) !== null) return null;
  const listed = parseUrl(keys.roster?.value?.get(former)?.connUrl ?? '');
  const address = listed ?? ((ownUpstream(view) ?? former) === former ? senderOf(look) : null);
  return address === null ? null : { address, systemIdentifier: look.systemIdentifier };
}

/** An agent that started during the vacancy has seen no leader. The key `status` shows which program wrote it last. */
function wasPatroni(view: View): boolean {
  const isStatusOfPatroni = view.consul.keys?.status?.value?.extras === null && standbyClusterOf(view) === null;
  return view.memory.lead.lastLeader?.isPatroni ?? isStatusOfPatroni;
}

/** A Patroni that is alive and has lost the key takes it again in its next loop. Otherwise it stops its server and reports that. */
function primaryOfPatroni(view: View): string | null {
  return otherPrimary(view, (extras) => extras === null);
}

function otherPrimary({ consul: { keys }, self }: View, matches: (extras: Member['extras']) => boolean): string | null {
  if (keys === null) return null;
  const extrasOf = (name: string): Member['extras'] => keys.members.get(name)?.value?.extras ?? null;
  return primariesIn(keys).find((name) => name !== self.name && matches(extrasOf(name))) ?? null;
}
