// The followers' side of the extended lease (L16).

import { consentsIn, witnessIdOf } from '../../cluster/witnesses.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { endOf, type LeaseTerms, longLeaseMs, type SeenLease } from '../../domain/lease.ts';
import { acceptanceOf } from '../../turn/failsafe-acceptance.ts';
import { hasWrittenBack, isWrittenBack } from '../../turn/snapshot-restore.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { boundByEarlierRun } from './failsafe.ts';

type Extended = Extract<SeenLease, { kind: 'extended' }>;

/** While the heartbeat is late, the keys are read about once a second. */
const leastContactAgeMs = 2_500;

/** What a read of the keys changes. `before` is the previous read. */
export function seenAfterKeys(view: View, before: ClusterKeys | null, keys: ClusterKeys): SeenLease {
  const { nowMs } = view;
  const { seen } = view.memory.lead.lease;
  const changed = (['lease', 'beat'] as const).filter(
    (name) => before?.[name]?.modifyIndex !== keys[name]?.modifyIndex,
  );
  const startsAfterRestore = before === null && hasWrittenBack(keys);
  if (changed.length === 0 && !startsAfterRestore) return seen;
  const isRestored = startsAfterRestore || isWrittenBack(keys.lease);
  // A write has a higher index than every earlier read. Anything else is a deletion or a restore, which can hide heartbeats.
  const isWritten = changed.every((name) => (keys[name]?.modifyIndex ?? 0) > (before?.index ?? 0));
  const record = keys.lease?.value ?? null;
  if (isRestored || !isWritten || record === null) {
    const staysBasic = !isRestored && seen.kind === 'basic' && keys.lease === null;
    if (staysBasic) return seen;
    const longest = { fromMs: nowMs, forMs: longestMs(view, seen) };
    return { kind: 'uncertain', leader: holderOf(seen), longest };
  }
  if (record.state !== 'extended') return { kind: 'basic' };
  const { terms } = record;
  return { kind: 'extended', terms, beatAtMs: nowMs, silentSinceMs: nowMs, contactAtMs: nowMs, hasConsented: false };
}

/**
 * Times the leader's silence, and consents to its eviction after a whole short lease. An outage of Consul counts as silence, since
 * the eviction checks that no heartbeat was written.
 */
export function seenAfterTime(view: View): SeenLease {
  const { nowMs } = view;
  const { contact } = view.consul;
  const before = unconsented(view);
  if (before === null || contact.kind !== 'good') return view.memory.lead.lease.seen;
  const seen = { ...before, contactAtMs: contact.atMs };
  if (wasAbsent(view, contact.atMs - before.contactAtMs)) return { ...seen, silentSinceMs: nowMs };
  // A consent ends this member's vouchers and its agreement in failsafe mode, and is of no use while Consul is down.
  const isInContact = nowMs - contact.atMs <= Math.max(leastContactAgeMs, seen.terms.shortMs / 2);
  const isDue = isInContact && nowMs >= consentDueMs(seen) && isWitness(view, seen.terms);
  return { ...seen, hasConsented: isDue && !isBoundByFailsafe(view) };
}

/**
 * In failsafe mode, members agree that the leader continues without Consul. This member is bound while its agreement lasts, and
 * also just after a restart, because the agent does not know what its earlier run has agreed to.
 */
function isBoundByFailsafe(view: View): boolean {
  return acceptanceOf(view) !== null || boundByEarlierRun(view) !== null;
}

/** Whether the gap is too long for an election. A snapshot may have been restored in it, which would hide heartbeats (N10). */
export function wasAbsent(view: View, gapMs: number): boolean {
  return gapMs > longLeaseMs(usualLeaseMs(view));
}

export function consentDueMs({ silentSinceMs, terms }: Extended): number {
  return silentSinceMs + terms.shortMs + terms.marginMs;
}

/** Whether the terms list this very agent, and not only its name. */
export function isWitness({ self, memory }: View, { witnesses, sessions }: LeaseTerms): boolean {
  if (!witnesses.includes(self.name)) return false;
  return sessions === null || sessions.get(self.name) === memory.lead.lease.witness?.session;
}

/**
 * The lease for which this member is a witness that has not consented yet; null = none. It acts as one as soon as it has offered
 * itself, because terms that list it bind the leader before this member can read them.
 */
export function witnessed(view: View): Extended | null {
  const seen = unconsented(view);
  if (seen === null) return null;
  const hasOfferedItself = view.memory.lead.lease.witness?.term === seen.terms.term;
  return isWitness(view, seen.terms) || hasOfferedItself ? seen : null;
}

/** The terms under which this member has yet to show that it can log in to the leader's server; null = none. */
export function awaitsLogin(view: View): LeaseTerms | null {
  const terms = unconsented(view)?.terms;
  const { keys } = view.consul;
  if (terms?.sessions == null || terms.leader === view.self.name || keys?.leader?.session == null) return null;
  const { witness } = view.memory.lead.lease;
  const ownsMemberKey = witness?.session === witnessIdOf(keys.members.get(view.self.name));
  return ownsMemberKey && witness.term !== terms.term ? terms : null;
}

/** The extended lease of the present or the last term, unless this member has consented to its end. */
function unconsented({ memory, consul }: View): Extended | null {
  const { seen } = memory.lead.lease;
  if (seen.kind !== 'extended' || seen.hasConsented) return null;
  const leader = consul.keys?.leader;
  return leader?.session == null || leader.modifyIndex === seen.terms.term ? seen : null;
}

/** Whether this member may promise the leader another short lease. Without the key, the leader's term is over anyway. */
export function mayVouch(view: View): boolean {
  return witnessed(view) !== null && view.memory.lead.lease.isAnnounced && view.consul.keys?.leader?.session != null;
}

/** The value of `MemberExtras.leaseConsent`. */
export function ownConsent({ memory, consul }: View): number {
  const { seen } = memory.lead.lease;
  return seen.kind === 'extended' && seen.hasConsented ? (consul.keys?.beat?.modifyIndex ?? 0) : 0;
}

/** Whether an extended lease may still be valid. It outlasts the lock delay of a destroyed session. */
export function mayLeaseLast(view: View): boolean {
  const { nowMs, consul } = view;
  const { seen } = view.memory.lead.lease;
  if (seen.kind === 'basic') return false;
  if (seen.kind === 'uncertain') return nowMs < endOf(seen.longest);
  if (consul.keys !== null && consentsIn(consul.keys, seen.terms) !== null) return false;
  return nowMs < seen.beatAtMs + longestMs(view, seen);
}

/** Whether the newest term ended with an eviction, which proves that its server is fenced. */
export function isEvicted({ consul, memory: { lead } }: View): boolean {
  const record = consul.keys?.lease?.value;
  return lead.lease.seen.kind === 'basic' && record?.state === 'evicted' && record.term === lead.vacant?.after;
}

export function holderOf(seen: SeenLease): string | null {
  if (seen.kind === 'basic') return null;
  return seen.kind === 'extended' ? seen.terms.leader : seen.leader;
}

function longestMs(view: View, seen: SeenLease): number {
  if (seen.kind === 'basic') return longLeaseMs(usualLeaseMs(view));
  return seen.kind === 'extended' ? seen.terms.longMs + seen.terms.marginMs : seen.longest.forMs;
}
