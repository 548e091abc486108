// The lease: why two servers never accept writes, and a failover still need not take `ttl` (L1, L16). `docs/lease.md` has the
// timings.
//
// Holding the leader key is not enough, because a leader that is cut off does not learn that it has lost it. So its lease ends
// on its own clock, counted from before it sent its last renewal (`turn/tenure.ts`). It fences 1.5 s earlier, and the lifeline
// does that if the agent cannot. Only a pause and failsafe mode suspend this.
//
// The basic lease rests on the session, whose TTL and lock delay are each a third of `ttl`. Consul ends a session between one
// and two TTLs after its last renewal, or at once if it is destroyed, which the lock delay covers. So the lease always ends
// first, and 2 x TTL + delay is at most `ttl`. But one number then decides both how long a failover takes and how long the
// primary survives without Consul. The extended lease separates the two:
//
// 1. The leader publishes its terms in `slotkeeper/lease`: a short lease, a long lease, and its witnesses. A member becomes one
//    once it has logged in to the leader's server as a standby would. Without witnesses, only the long lease applies.
// 2. It writes a heartbeat to `slotkeeper/beat` eight times per short lease, also while idle. Each renews both leases.
// 3. A witness that misses two heartbeats logs in again. If that succeeds, it restarts its timer and sends one command, the
//    voucher. The leader sees it in `pg_stat_activity`, which renews the short lease. Acknowledged WAL could not serve for this:
//    after an interruption of 8 s, TCP's back-off can stall a stream for 13 s. And a witness knows what it has promised, so no
//    WAL receiver has to be stopped before an eviction.
// 4. A witness that has read no heartbeat and sent no voucher for a short lease publishes its consent, and stops vouching. After
//    more than a long lease without Consul it starts counting again, because a restored snapshot may hide heartbeats.
// 5. When all witnesses consent, one of them evicts the leader, except in a pause. The transaction checks the terms, the
//    heartbeat, the consents and the configuration, and deletes the leader key. No lock delay follows.
//
// If the key disappears without a release or an eviction, candidates wait for the leader's bid, for all consents, or for the end
// of the long lease. A lock delay of that length would instead make every such failover take 47 s at `ttl: 30`.
//
// The terms change when a witness joins, leaves or restarts, with `failover_timeout` or the watchdog, and for a pause. After
// other edits only `config_index` changes. Until the leader has read new terms back, it obeys the old and the new ones
// (`own-lease.ts`).
//
// `test/suites/model/lease.pml` is a model of this protocol, which is checked exhaustively.

import { equal } from '../../base/equal.ts';
import { consentsIn, evictableIn, witnessIdOf } from '../../cluster/witnesses.ts';
import type { ClusterKeys, Key, Member } from '../../domain/cluster.ts';
import { type LeaseTerms, longLeaseMs, shortLeaseMs } from '../../domain/lease.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { configOf, isPaused } from '../../turn/select.ts';
import { fenceMarginMs, leasedTerm, ownLease, usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { isUnfencedCurrent, wantedUnfenced } from '../view/unfenced.ts';

/** An eviction checks the key of each witness, and a transaction has at most 64 operations. */
const mostWitnesses = 32;

/** Keeps the terms of the lease in Consul up to date (L16). */
export function planLease(view: View): readonly Intent[] {
  const { session } = view;
  const { keys } = view.consul;
  const term = leasedTerm(view);
  if (keys === null || term === null || session.kind !== 'held') return [];
  const own = ownLease(view);
  const terms = wantedTerms(view, keys, term);
  const over = keys.lease?.modifyIndex ?? 0;
  const areTermsCurrent = own.kind === 'extended' && own.index === over && equal(own.terms, terms);
  if (areTermsCurrent) return [];
  const unfenced = wantedUnfenced(view);
  const isBasic = own.kind === 'basic' && keys.lease?.value?.state !== 'extended';
  if (isBasic && terms === null && isUnfencedCurrent(view, unfenced)) return [];
  // A change to the basic lease would shorten a lease that is already in use. A failsafe agreement binds only the present witnesses.
  const isJustRenewed = view.nowMs - session.renewedAtMs < usualLeaseMs(view) / 2;
  const mayBeginChange = isJustRenewed && view.memory.lead.failsafe.agreement === null;
  if (own.kind !== 'changing' && !mayBeginChange) return [];
  const basic = { state: 'basic' as const, over, ...(unfenced === null ? {} : { unfenced }) };
  const record = terms === null ? basic : { state: 'extended' as const, over, terms };
  return [act({ kind: 'publish_lease', session: session.id, term, record })];
}

/** Frees the leader key once every witness has consented (L16). */
export function planEviction(view: View): readonly Intent[] {
  const { keys } = view.consul;
  const { seen } = view.memory.lead.lease;
  const hasConsented = seen.kind === 'extended' && seen.hasConsented;
  if (!hasConsented || isPaused(view)) return [];
  if (keys?.lease == null || keys.beat === null) return [];
  const terms = evictableIn(keys);
  if (terms === null) return [];
  const consents = consentsIn(keys, terms);
  if (consents === null) return [];
  const index = keys.lease.modifyIndex;
  const beat = keys.beat.modifyIndex;
  const config = keys.config?.modifyIndex ?? 0;
  return [act({ kind: 'evict_leader', terms, index, beat, config, consents })];
}

/** Null = the basic lease applies: nothing is fenced during a pause, and other programs would not honour longer terms. */
function wantedTerms(view: View, keys: ClusterKeys, term: number): LeaseTerms | null {
  const { self, session } = view;
  const config = configOf(view);
  if (config === null || isPaused(view) || !keys.members.has(self.name)) return null;
  const members = [...keys.members].filter(([, key]) => isManagingMember(key));
  const hasOlderMember = members.some(([, key]) => key.value?.extras?.leaseConsent === undefined);
  if (hasOlderMember) return null;
  const basicMs = usualLeaseMs(view);
  const { timeoutMs = 0, marginMs = 0 } = view.memory.lead.lease.watchdog ?? {};
  const wantedMs = Math.max(shortLeaseMs(basicMs, config.lead.failoverTimeout ?? null), timeoutMs + fenceMarginMs);
  const shortMs = Math.min(wantedMs, longLeaseMs(basicMs));
  const others = members.filter(([name]) => name !== self.name);
  const sessions = witnessesAmong(others, term);
  const maySessionEndEarly = session.kind === 'held' && session.mayEndEarly === true;
  return {
    leader: self.name,
    term,
    shortMs,
    longMs: maySessionEndEarly ? basicMs : longLeaseMs(basicMs),
    marginMs: marginMs === 'half' ? Math.round(shortMs / 2) : marginMs,
    witnesses: [...sessions.keys()],
    sessions,
    configIndex: keys.config?.modifyIndex ?? 0,
  };
}

/** Whether the member is alive and could promote its server. */
function isManagingMember({ session, value }: Key<Member>): boolean {
  return session !== null && value?.extras?.observes !== true;
}

/** The identity of each witness, in the order of their names. */
function witnessesAmong(members: readonly (readonly [string, Key<Member>])[], term: number): Map<string, string> {
  const witnesses = members.flatMap(([name, key]) => {
    const id = witnessIdOf(key);
    return id !== null && canVouch(key, term) ? [[name, id] as const] : [];
  });
  const byName = witnesses.toSorted(([a], [b]) => (a < b ? -1 : 1));
  return new Map(byName.slice(0, mostWitnesses));
}

/** The first witness limits the leader to the short lease, which only vouchers renew without Consul. An older agent does not say. */
export function canVouch({ value }: Key<Member>, term: number): boolean {
  return (value?.extras?.witness?.term ?? term) === term;
}
