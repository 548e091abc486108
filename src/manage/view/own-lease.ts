// The leader's side of the extended lease (L16).

import { equal } from '../../base/equal.ts';
import { olderWitnessesIn } from '../../cluster/witnesses.ts';
import type { ActionOf } from '../../domain/action.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { type BindingTerms, confirmedLease, type LeaseEvent, type OwnLease } from '../../domain/lease.ts';
import { isWrittenBack } from '../../turn/snapshot-restore.ts';

type Voucher = Extract<LeaseEvent, { kind: 'voucher' }>;

/**
 * A write of new terms binds the leader from the moment that it is sent, because the answer may be lost. The former terms bind it
 * too, and are still renewed, so the lease during a change is the shorter of the two and never less.
 */
export function ownAfterPublish(own: OwnLease, { term, record }: ActionOf<'publish_lease'>, nowMs: number): OwnLease {
  const before = own.kind === 'changing' ? own : null;
  const offers = before?.offers ?? [];
  const isNew = record.state === 'extended' && !offers.some(({ terms }) => equal(terms, record.terms));
  const offersBasic = record.state === 'basic' && record.unfenced === undefined;
  return {
    kind: 'changing',
    term,
    over: record.over,
    sinceMs: before?.over === record.over ? before.sinceMs : nowMs,
    former: confirmedLease(own),
    offers: isNew ? [...offers, { terms: record.terms, vouchedAtMs: nowMs }] : offers,
    mayBeBasic: offersBasic || mayAlreadyBeBasic(own, record.over),
  };
}

/**
 * Whether the lease key, now at version `over`, may let a successor wait only for the session. No time is long enough to replace
 * an unfenced leader, so that record keeps the promise of the long lease while it stands.
 */
function mayAlreadyBeBasic(own: OwnLease, over: number): boolean {
  if (own.kind === 'extended') return false;
  if (own.kind === 'basic') return own.isUnfenced !== true;
  const mayHaveLostUnfenced = own.former === null && own.over !== over;
  return own.mayBeBasic || mayHaveLostUnfenced;
}

/** Reading back one of its writes settles a change: no other write over the same version can succeed any more. */
export function ownAfterKeys(own: OwnLease, { lease }: ClusterKeys): OwnLease {
  const record = lease?.value ?? null;
  const isUnfenced = record?.state === 'basic' && record.unfenced !== undefined;
  if (own.kind === 'basic') return own.isUnfenced === true && !isUnfenced ? { kind: 'basic' } : own;
  if (own.kind !== 'changing' || lease === null || record === null || isWrittenBack(lease)) return own;
  const isOwnWrite = 'over' in record && record.over === own.over;
  if (!isOwnWrite) return own;
  if (record.state === 'basic') return isUnfenced ? { kind: 'basic', isUnfenced } : { kind: 'basic' };
  const { term, sinceMs, offers } = own;
  const { terms } = record;
  if (terms.term !== term) return own;
  const vouchedAtMs = offers.find((offer) => equal(offer.terms, terms))?.vouchedAtMs ?? sinceMs;
  // A heartbeat under the former terms can only have succeeded before this write.
  const beatAtMs = Math.max(sinceMs, own.former?.beatAtMs ?? sinceMs);
  return { kind: 'extended', term, index: lease.modifyIndex, terms, beatAtMs, vouchedAtMs };
}

/** Heartbeats overlap, so their answers can arrive in any order. */
export function ownAfterBeat(own: OwnLease, index: number, fromMs: number): OwnLease {
  const lease = confirmedLease(own);
  if (lease?.index !== index) return own;
  const renewed = { ...lease, beatAtMs: Math.max(lease.beatAtMs, fromMs) };
  return own.kind === 'changing' ? { ...own, former: renewed } : renewed;
}

/**
 * A voucher renews all terms that list its sender, whichever version the sender has read: it counts anew when it reads another.
 * One with only a version may come from any older agent among the witnesses, so the terms must list them all.
 */
export function ownAfterVoucher(own: OwnLease, { signature, fromMs }: Voucher, keys: ClusterKeys): OwnLease {
  if (own.kind === 'basic') return own;
  const lease = confirmedLease(own);
  const hasOnlyVersion = lease !== null && signature === String(lease.index);
  const senders = hasOnlyVersion ? olderWitnessesIn(keys, lease.terms) : [signature];
  const renewed = <T extends BindingTerms>(binding: T): T =>
    listsAll(binding, senders) ? { ...binding, vouchedAtMs: Math.max(binding.vouchedAtMs, fromMs) } : binding;
  if (own.kind === 'extended') return renewed(own);
  return { ...own, former: lease === null ? null : renewed(lease), offers: own.offers.map(renewed) };
}

export function listsAll({ terms }: BindingTerms, ids: readonly string[]): boolean {
  const listed = [...(terms.sessions?.values() ?? [])];
  return ids.length > 0 && ids.every((id) => listed.includes(id));
}
