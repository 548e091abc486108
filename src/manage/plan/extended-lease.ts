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
  if (own.kind === 'extended' && own.index === over && equal(own.terms, terms)) return [];
  const unfenced = wantedUnfenced(view);
  const isBasic = own.kind === 'basic' && keys.lease?.value?.state !== 'extended';
  if (isBasic && terms === null && isUnfencedCurrent(view, unfenced)) return [];
  // A change to the basic lease would shorten a lease that is already in use. A failsafe agreement binds only the present witnesses.
  const isCalm =
    view.nowMs - session.renewedAtMs < usualLeaseMs(view) / 2 && view.memory.lead.failsafe.agreement === null;
  if (own.kind !== 'changing' && !isCalm) return [];
  const basic = { state: 'basic' as const, over, ...(unfenced === null ? {} : { unfenced }) };
  const record = terms === null ? basic : { state: 'extended' as const, over, terms };
  return [act({ kind: 'publish_lease', session: session.id, term, record })];
}

/** Frees the leader key once every witness has consented (L16). */
export function planEviction(view: View): readonly Intent[] {
  const { keys } = view.consul;
  const { seen } = view.memory.lead.lease;
  if (keys?.lease == null || keys.beat === null || seen.kind !== 'extended' || !seen.hasConsented) return [];
  const terms = evictableIn(keys);
  const consents = terms === null ? null : consentsIn(keys, terms);
  if (terms === null || consents === null || isPaused(view)) return [];
  const versions = {
    index: keys.lease.modifyIndex,
    beat: keys.beat.modifyIndex,
    config: keys.config?.modifyIndex ?? 0,
  };
  return [act({ kind: 'evict_leader', terms, ...versions, consents })];
}

/** Null = the basic lease applies: nothing is fenced during a pause, and other programs would not honour longer terms. */
function wantedTerms(view: View, keys: ClusterKeys, term: number): LeaseTerms | null {
  const { self, session } = view;
  const config = configOf(view);
  if (config === null || isPaused(view) || !keys.members.has(self.name)) return null;
  const members = [...keys.members].filter(([, key]) => key.session !== null && key.value?.extras?.observes !== true);
  if (members.some(([, key]) => key.value?.extras?.leaseConsent === undefined)) return null;
  const basicMs = usualLeaseMs(view);
  const { timeoutMs = 0, marginMs = 0 } = view.memory.lead.lease.watchdog ?? {};
  const wantedMs = Math.max(shortLeaseMs(basicMs, config.lead.failoverTimeout ?? null), timeoutMs + fenceMarginMs);
  const shortMs = Math.min(wantedMs, longLeaseMs(basicMs));
  const sessions = new Map(
    members
      .flatMap(([name, key]) => {
        const id = witnessIdOf(key);
        return id === null || name === self.name || !canVouch(key, term) ? [] : [[name, id] as const];
      })
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .slice(0, mostWitnesses),
  );
  return {
    leader: self.name,
    term,
    shortMs,
    longMs: session.kind === 'held' && session.mayEndEarly === true ? basicMs : longLeaseMs(basicMs),
    marginMs: marginMs === 'half' ? Math.round(shortMs / 2) : marginMs,
    witnesses: [...sessions.keys()],
    sessions,
    configIndex: keys.config?.modifyIndex ?? 0,
  };
}

/** The first witness limits the leader to the short lease, which only vouchers renew without Consul. An older agent does not say. */
export function canVouch({ value }: Key<Member>, term: number): boolean {
  return (value?.extras?.witness?.term ?? term) === term;
}
