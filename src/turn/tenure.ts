// In which term this member leads, and until when. Whatever only a leader may do asks here.

import { deadlineAfterJump, leaseSeconds, managedTtlSeconds } from '../domain/lead.ts';
import { evictionLimit, type Grant, longGrant, noLease, type OwnLease } from '../domain/lease.ts';
import { sessionId, timesOf } from './select.ts';
import type { View } from './view.ts';

/** A leader gives up this long before its lease ends. This covers the time for fencing, and the drift between two clocks. */
export const fenceMarginMs = 1_500;

/** For how long at least a renewed session keeps the leader key from other members. */
export function leaseMs(ttlSeconds: number): number {
  return leaseSeconds(ttlSeconds) * 1_000;
}

/** The lease of the term that this member holds. */
export function ownLease(view: View): OwnLease {
  const { own } = view.memory.lead.lease;
  return own.kind === 'basic' || own.term === heldTerm(view) ? own : noLease.own;
}

/**
 * When this member stops leading unless it renews its lease, in monotonic milliseconds; null = it has no session. The key can be
 * lost with the session or by an eviction, and the earlier of the two decides.
 */
export function leaseDeadlineMs(view: View): number | null {
  const { session } = view;
  if (session.kind !== 'held') return null;
  const own = ownLease(view);
  const [long, short] = [longGrant(own, session.renewedAtMs), evictionLimit(own)];
  const basicMs = promisedUntilMs(view, session.renewedAtMs, session.ttlSeconds);
  const sessionMs = long === null ? basicMs : Math.max(basicMs, deadlineOf(view, long));
  return short === null ? sessionMs : Math.min(sessionMs, deadlineOf(view, short));
}

/** The longest time for which this member may lead without Consul, apart from failsafe mode. */
export function longestLeaseMs(view: View): number {
  return longGrant(ownLease(view), view.nowMs)?.forMs ?? usualLeaseMs(view);
}

/** Until when a leader may rely on an answer to a question sent at `askedAtMs`, from Consul or from all other members. */
export function promisedUntilMs(view: View, askedAtMs: number, ttlSeconds: number): number {
  return deadlineOf(view, { fromMs: askedAtMs, forMs: leaseMs(ttlSeconds) });
}

/** A jump of the wall clock shortens a grant, because the machine may have been suspended. */
function deadlineOf({ memory }: View, { fromMs: askedAtMs, forMs }: Grant): number {
  const deadlineMs = askedAtMs + forMs - fenceMarginMs;
  const { clockJump } = memory.lead;
  return clockJump === null || askedAtMs >= clockJump.atMs ? deadlineMs : deadlineAfterJump(deadlineMs, clockJump);
}

/**
 * The basic lease of any member, since all share one configuration. A silent leader may go on for this long, and Consul's lock delay
 * lasts this long. Consul may have made the session longer than configured.
 */
export function usualLeaseMs(view: View): number {
  const { session } = view;
  return leaseMs(session.kind === 'held' ? session.ttlSeconds : managedTtlSeconds(timesOf(view).ttl));
}

/** The term of the leader key while our present session holds it, as last read; null = it does not. */
export function heldTerm(view: View): number | null {
  const leader = view.consul.keys?.leader ?? null;
  return leader !== null && leader.session !== null && leader.session === sessionId(view.session)
    ? leader.modifyIndex
    : null;
}

/**
 * The term in which this member leads by its lease (L1); null = it does not. Its present session must hold the key, the lease
 * must be valid, and the term must not have ended before.
 */
export function leasedTerm(view: View): number | null {
  const term = heldTerm(view);
  const deadlineMs = leaseDeadlineMs(view);
  if (term === null || deadlineMs === null || view.nowMs >= deadlineMs) return null;
  return term === view.memory.lead.deposed?.term ? null : term;
}

/** The term in which this member leads without Consul because all others have agreed (L11); null = it does not. */
export function agreedTerm({ nowMs, memory: { lead } }: View): number | null {
  const { agreement } = lead.failsafe;
  if (agreement === null || nowMs >= agreement.deadlineMs) return null;
  return agreement.term === lead.deposed?.term ? null : agreement.term;
}

/** The term in which this member leads now, by its lease or by the agreement of all others; null = it does not lead. */
export function leadingTerm(view: View): number | null {
  return leasedTerm(view) ?? agreedTerm(view);
}
