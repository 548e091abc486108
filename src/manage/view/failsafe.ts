import { equal } from '../../base/equal.ts';
import { failsafeLeaderIn } from '../../cluster/failsafe-leader.ts';
import type { Action, Outcome } from '../../domain/action.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { FailsafeCall, FailsafeMemory } from '../../domain/failsafe.ts';
import type { Reason, ReasonOf } from '../../domain/reason.ts';
import type { AgentRequest } from '../../domain/request.ts';
import { restAddressOf } from '../../domain/url.ts';
import { acceptanceOf } from '../../turn/failsafe-acceptance.ts';
import {
  dueRequest,
  freshLook,
  hasBidSinceVacant,
  isManualFailover,
  isUnconfirmed,
  timesOf,
} from '../../turn/select.ts';
import { heldTerm, leadingTerm, leaseDeadlineMs, leasedTerm, promisedUntilMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { believedCeiling, believedPositions } from './told-positions.ts';
import { wasPrimarySince } from './unfenced.ts';
import { mayWrite } from './write-guard.ts';

export function noFailsafe(nowMs: number): FailsafeMemory {
  return {
    agreement: null,
    askedAtMs: null,
    objections: new Map(),
    attempted: new Map(),
    acceptance: null,
    ceiling: null,
    ceilingOf: null,
    startedAtMs: nowMs,
  };
}

/**
 * The members that must all agree before this leader goes on without Consul, by name, with their REST URLs. These are all members
 * that could win a race for the leader key. Null = the key `failsafe` is missing, or does not list this member.
 */
export function failsafeOthers(view: View): ReadonlyMap<string, string> | null {
  const listed = view.consul.keys?.failsafe?.value ?? null;
  if (listed?.has(view.self.name) !== true) return null;
  const { name } = view.self;
  const isOther = ([member]: readonly [string, string]): boolean => member !== name && !member.startsWith(`${name}/`);
  return new Map([...joined(listed, view.memory.lead.failsafe.attempted)].filter(isOther));
}

/** A write of an earlier term cannot succeed once another member leads, who then decides whom the key lists. */
export function failsafeAfterKeys(view: View): FailsafeMemory {
  const { failsafe } = view.memory.lead;
  const leader = view.consul.keys === null ? null : leaderName(view.consul.keys);
  const isObsolete = leader !== null && leader !== view.self.name && failsafe.attempted.size > 0;
  return isObsolete ? { ...failsafe, attempted: new Map() } : failsafe;
}

/** Both lists. One name at two addresses may be two hosts, so the second is kept as `name/url`; no name has a slash. */
function joined(first: ReadonlyMap<string, string>, second: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const all = new Map(first);
  for (const [name, url] of second) all.set(isSameAgent(all.get(name), url) ? name : `${name}/${url}`, url);
  return all;
}

/** Without Consul there are no sessions, so an agent is known by its REST address. A missing address contradicts nothing. */
export function isSameAgent(a: string | null | undefined, b: string | null | undefined): boolean {
  return a == null || b == null || equal(restAddressOf(a), restAddressOf(b));
}

/**
 * Why this member must not lead although nobody does: the key `failsafe` does not list it, or only a host that it has replaced. So a
 * leader that goes on without Consul has not asked it. As in Patroni, an empty or unreadable key excludes nobody.
 */
export function unlistedBecause(view: View): ReasonOf<'failsafe_unlisted'> | null {
  const listed = view.consul.keys?.failsafe?.value ?? null;
  if (listed === null || listed.size === 0) return null;
  const url = listed.get(view.self.name);
  const isListed = url !== undefined && (isSameAgent(url, view.self.apiUrl) || hasLastLeadersData(view));
  const isForced = isManualFailover(view) && dueRequest(view)?.isPrimaryStopped === true && !isFailsafeLeaderSeen(view);
  return isListed || isForced ? null : { code: 'failsafe_unlisted' };
}

function isFailsafeLeaderSeen({ consul: { keys } }: View): boolean {
  return keys !== null && failsafeLeaderIn(keys) !== null;
}

/** Then no other server can be the one that continues, so a cluster also starts after all its addresses have changed. */
function hasLastLeadersData(view: View): boolean {
  return wasPrimarySince(view, view.consul.keys?.terms?.value?.at(-1)?.term ?? 0);
}

/** Why this member's server must not accept writes, even if the member holds the leader key; null = no agreement binds it. */
export function boundBecause(view: View): Reason | null {
  const acceptance = acceptanceOf(view);
  return acceptance === null ? null : { code: 'failsafe_agreed', leader: acceptance.call.leader };
}

/**
 * The same, for the race. A former leader that has made a bid says that its server accepts no more writes. That ends the earlier
 * agreement.
 */
export function boundInRace(view: View): Reason | null {
  const call = acceptanceOf(view)?.call;
  if (call === undefined) return null;
  const key = view.consul.keys?.members.get(call.leader);
  const isAlive = key?.session != null && isSameAgent(key.value?.apiUrl, call.apiUrl);
  return isAlive && hasBidSinceVacant(view, call.leader) ? null : boundBecause(view);
}

/** A restarted agent does not know what its earlier run has agreed to, so it waits as long as such an agreement could last. */
export function boundByEarlierRun(view: View): Reason | null {
  const listed = view.consul.keys?.failsafe?.value ?? null;
  const isAsked = listed !== null && [...listed.keys()].some((name) => name !== view.self.name);
  const isLate = view.nowMs - view.memory.lead.failsafe.startedAtMs >= acceptanceMs(view, null);
  return isAsked && !isLate ? { code: 'failsafe_may_have_agreed' } : null;
}

/**
 * How long an agreement binds this member: as long as the asking leader says, which is its lease. Where it does not say, `ttl`,
 * as in Patroni.
 */
function acceptanceMs(view: View, bindsMs: number | null): number {
  const ownTtlMs = view.session.kind === 'held' ? view.session.ttlSeconds * 1_000 : 0;
  return bindsMs ?? Math.max(timesOf(view).ttl * 1_000, ownTtlMs);
}

/** Why this member does not agree that the asking leader goes on; null = it agrees. */
export function objectionTo(view: View, { leader: asker, apiUrl }: FailsafeCall): string | null {
  if (asker === view.self.name) return 'the caller has the same name as this member';
  if (freshLook(view.local)?.role === 'primary') return 'Running as a leader';
  if (mayWrite(view)) return 'the server here is not known to be a standby';
  const { keys } = view.consul;
  const leader = keys === null ? null : leaderName(keys);
  // Without a session, this member has not heard from Consul for at least a lease, so its keys are too old to object.
  if (leader !== null && view.session.kind === 'held') {
    if (leader !== asker) return `${leader} is the leader`;
    if (!isSameAgent(keys?.members.get(leader)?.value?.apiUrl, apiUrl))
      return `another agent named ${leader} is the leader`;
  }
  const { seen } = view.memory.lead.lease;
  if (seen.kind === 'extended' && seen.hasConsented && seen.terms.term === view.memory.lead.lastLeader?.term)
    return 'this member has consented to an eviction';
  const isTaking = view.running.has('consul:leader') || isUnconfirmed(view, 'consul:leader');
  return isTaking ? 'this member may be taking the leader key' : null;
}

/** What this member remembers of a leader's request. */
export function failsafeAfterRequest(view: View, request: AgentRequest): FailsafeMemory {
  const { failsafe } = view.memory.lead;
  if (request.kind !== 'failsafe' || view.self.ha !== 'manage' || objectionTo(view, request.call) !== null)
    return failsafe;
  // A later request never shortens an earlier agreement.
  const untilMs = Math.max(
    failsafe.acceptance?.untilMs ?? -Infinity,
    view.nowMs + acceptanceMs(view, request.call.bindsMs),
  );
  const { call } = request;
  const believed = believedPositions(view, call, failsafe.acceptance);
  const ceiling = believedCeiling(view, call.ceiling);
  return {
    ...failsafe,
    ceiling,
    ceilingOf: ceiling === failsafe.ceiling ? failsafe.ceilingOf : call.leader,
    acceptance: { call, believed, untilMs },
  };
}

export function failsafeAfterStart({ memory, nowMs }: View, action: Action): FailsafeMemory {
  const { failsafe } = memory.lead;
  switch (action.kind) {
    case 'ask_failsafe':
      return { ...failsafe, askedAtMs: nowMs };
    case 'publish_failsafe':
      // From now on Consul may contain these members, even if the answer is lost.
      return { ...failsafe, attempted: joined(failsafe.attempted, action.members ?? new Map()) };
    case 'acquire_leader':
    case 'take_over_leader':
      // This action is planned only when no agreement binds this member any more.
      return { ...failsafe, acceptance: null };
    default:
      return failsafe;
  }
}

export function failsafeAfterOutcome(view: View, outcome: Outcome): FailsafeMemory {
  const { failsafe } = view.memory.lead;
  if (outcome.kind === 'failed') return failsafe;
  const { done } = outcome;
  if (done.action.kind === 'publish_failsafe') return { ...failsafe, attempted: done.action.members ?? new Map() };
  if (done.action.kind !== 'ask_failsafe') return failsafe;
  const { action, result } = done as Extract<typeof done, { readonly action: { readonly kind: 'ask_failsafe' } }>;
  const objections = new Map(
    [...result].flatMap(([name, answer]) => (answer.kind === 'accepted' ? [] : [[name, answer.why] as const])),
  );
  const asked = { ...failsafe, objections };
  const { term, ttlSeconds } = action;
  // Members that were added to the key since then have not been asked.
  const others = failsafeOthers(view);
  const isWhole =
    others !== null &&
    [...others].every(([name, url]) => result.has(name) && isSameAgent(action.members.get(name), url));
  if (objections.size > 0 || !isWhole || leadingTerm(view) !== term) return asked;
  // Counted from before the request was sent, so the others are bound for longer than this leader counts on. Never longer than a
  // lease: a member that is added later can't get the lock before that.
  const deadlineMs = promisedUntilMs(view, outcome.startedAtMs, ttlSeconds);
  const isLater = deadlineMs > (failsafe.agreement?.deadlineMs ?? -Infinity);
  const positions = new Map(
    [...result].flatMap(([name, answer]) =>
      answer.kind === 'refused' || answer.position === null ? [] : [[name, answer.position] as const],
    ),
  );
  return isLater ? { ...asked, agreement: { term, deadlineMs, ttlSeconds, positions } } : asked;
}

/**
 * An agreement ends with its term, or when the lease lasts at least as long. Its term also ends when this member acquires the key
 * again.
 */
export function withoutIdleAgreement(view: View): FailsafeMemory {
  const { failsafe, deposed } = view.memory.lead;
  const { agreement } = failsafe;
  if (agreement === null) return failsafe;
  const held = heldTerm(view);
  const isOfPast = held !== null && held !== agreement.term;
  // An extended lease does not survive the end of the session, as an agreement does.
  const { session } = view;
  const basicMs = session.kind === 'held' ? promisedUntilMs(view, session.renewedAtMs, session.ttlSeconds) : 0;
  const isIdle = leasedTerm(view) !== null && Math.min(basicMs, leaseDeadlineMs(view) ?? 0) >= agreement.deadlineMs;
  return isOfPast || isIdle || agreement.term === deposed?.term
    ? { ...failsafe, agreement: null, objections: new Map() }
    : failsafe;
}

/** Whether this member leads by the others' agreement, or has agreed to another leader. */
export function isFailsafeActive(view: View): boolean {
  return view.memory.lead.failsafe.agreement !== null || acceptanceOf(view) !== null;
}
