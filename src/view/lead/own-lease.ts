// The leader's side of the extended lease (L16).

import type { ActionOf } from '../../domain/action.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { endOf, type Grant, type LeaseEvent, type LeaseTerms, type OwnLease } from '../../domain/lease.ts';

/** A write of new terms binds the leader from the moment that it is sent, because the answer may be lost. */
export function ownAfterPublish(own: OwnLease, { term, record }: ActionOf<'publish_lease'>, nowMs: number): OwnLease {
  const offered = record.state === 'extended' ? shortGrant(record.terms, nowMs) : null;
  const limits = [evictionLimit(own), offered].filter((grant) => grant !== null);
  const [limit = null] = limits.sort((a, b) => endOf(a) - endOf(b));
  const isRepeated = own.kind === 'changing' && own.over === record.over;
  return { kind: 'changing', term, over: record.over, sinceMs: isRepeated ? own.sinceMs : nowMs, limit };
}

/** Reading back one of its writes settles a change: no other write over the same version can succeed any more. */
export function ownAfterKeys(own: OwnLease, { lease }: ClusterKeys): OwnLease {
  if (own.kind !== 'changing' || lease?.value == null) return own;
  const { value: record, modifyIndex: index } = lease;
  if (!('over' in record) || record.over !== own.over) return own;
  if (record.state === 'basic') return { kind: 'basic' };
  const { term, sinceMs } = own;
  if (record.terms.term !== term) return own;
  return { kind: 'extended', term, index, terms: record.terms, beatAtMs: sinceMs, vouchedAtMs: sinceMs };
}

/** Heartbeats overlap, so their answers can arrive in any order. */
export function ownAfterEvent(own: OwnLease, event: LeaseEvent): OwnLease {
  if (own.kind !== 'extended' || !('index' in event) || event.index !== own.index) return own;
  return event.kind === 'beat'
    ? { ...own, beatAtMs: Math.max(own.beatAtMs, event.fromMs) }
    : { ...own, vouchedAtMs: Math.max(own.vouchedAtMs, event.fromMs) };
}

/** How long an eviction is excluded; null = there can be none. */
export function evictionLimit(own: OwnLease): Grant | null {
  if (own.kind === 'basic') return null;
  return own.kind === 'changing' ? own.limit : shortGrant(own.terms, Math.max(own.beatAtMs, own.vouchedAtMs));
}

/**
 * How long the loss of the session brings no successor; null = only for the basic lease. Followers count from the heartbeat.
 * A member that does not know this protocol is held back by the session, so the renewal matters too.
 */
export function longGrant(own: OwnLease, renewedAtMs: number): Grant | null {
  return own.kind === 'extended' ? { fromMs: Math.min(own.beatAtMs, renewedAtMs), forMs: own.terms.longMs } : null;
}

function shortGrant({ witnesses, shortMs }: LeaseTerms, fromMs: number): Grant | null {
  return witnesses.length === 0 ? null : { fromMs, forMs: shortMs };
}
