import { equal } from '../../base/equal.ts';
import { consentsIn, evictableIn } from '../../cluster/lease.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { type LeaseTerms, longLeaseMs, shortLeaseMs } from '../../domain/lease.ts';
import { fenceMarginMs, leasedTerm, ownLease, usualLeaseMs } from '../../view/lead/lease.ts';
import { isUnfencedCurrent, wantedUnfenced } from '../../view/lead/unfenced.ts';
import { configOf, isPaused } from '../../view/select.ts';
import type { View } from '../../view/view.ts';
import { act, type Intent } from '../intent.ts';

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
  // Only the basic lease applies during a change. A failsafe agreement binds only the present witnesses.
  const isCalm =
    view.nowMs - session.renewedAtMs < usualLeaseMs(view) / 2 && view.memory.lead.failsafe.agreement === null;
  if (own.kind !== 'changing' && !isCalm) return [];
  const basic = { state: 'basic' as const, over, ...(unfenced === null ? {} : { unfenced }) };
  const record = terms === null ? basic : { state: 'extended' as const, over, terms };
  return [act({ kind: 'publish_lease', session: session.id, term, record })];
}

/** Frees the leader key once every witness has consented (L16). */
export function planEviction({ consul: { keys }, memory }: View): readonly Intent[] {
  const { seen } = memory.lead.lease;
  if (keys?.lease == null || keys.beat === null || seen.kind !== 'extended' || !seen.hasConsented) return [];
  const terms = evictableIn(keys);
  const consents = terms === null ? null : consentsIn(keys, terms);
  if (terms === null || consents === null) return [];
  return [act({ kind: 'evict_leader', terms, index: keys.lease.modifyIndex, beat: keys.beat.modifyIndex, consents })];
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
  return {
    leader: self.name,
    term,
    shortMs,
    longMs: session.kind === 'held' && session.mayEndEarly === true ? basicMs : longLeaseMs(basicMs),
    marginMs: marginMs === 'half' ? Math.round(shortMs / 2) : marginMs,
    witnesses: members
      .flatMap(([name]) => (name === self.name ? [] : [name]))
      .sort()
      .slice(0, mostWitnesses),
    configIndex: keys.config?.modifyIndex ?? 0,
  };
}
