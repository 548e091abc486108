import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import { type LeaseRecord, type LeaseTerms, noLease, type OwnLease } from '../../../../src/domain/lease.ts';
import { planLease } from '../../../../src/manage/plan/extended-lease.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed, managedKeys, memberKeyOf, term, withLead } from '../../../support/lead.ts';
import { aKey, aMember, nowMs, sessionOf } from '../../../support/turns.ts';

const member = (name: string, extras: Partial<MemberExtras> = {}): Key<Member> => {
  const witness = { session: sessionOf(name), term };
  return memberKeyOf(name, { extras: { ...aMember(name).extras!, leaseConsent: 0, witness, ...extras } });
};
const members = new Map(['alpha', 'beta'].map((name) => [name, member(name)]));
const withGamma = (gamma: Key<Member>): Partial<ClusterKeys> => ({ members: new Map(members).set('gamma', gamma) });
const terms: LeaseTerms = {
  leader: 'alpha',
  term,
  shortMs: 12_500,
  longMs: 27_000,
  marginMs: 0,
  witnesses: ['beta'],
  sessions: new Map([['beta', sessionOf('beta')]]),
  configIndex: 21,
};
const index = 500;
const stored = (record: LeaseRecord, modifyIndex = index): Partial<ClusterKeys> => ({
  lease: aKey(record, { modifyIndex }),
});
const record: LeaseRecord = { state: 'extended', over: 0, terms };
const extended: OwnLease = { kind: 'extended', term, index, terms, beatAtMs: nowMs, vouchedAtMs: nowMs };
const changing: OwnLease = {
  kind: 'changing',
  term,
  over: 0,
  sinceMs: nowMs,
  former: null,
  offers: [{ terms, vouchedAtMs: nowMs }],
  mayBeBasic: true,
};

const leader = (keys: Partial<ClusterKeys> = {}, own = noLease.own, renewedAgoMs = 0): View =>
  managed('alpha', { keys: managedKeys({ members, ...keys }), lead: { lease: { ...noLease, own } }, renewedAgoMs });

function published(view: View): LeaseRecord | null {
  const [intent] = planLease(view);
  return intent?.kind === 'act' && intent.action.kind === 'publish_lease' ? intent.action.record : null;
}

describe('L16: the lease key', () => {
  test('is written only by the leader', () => {
    expect(published(leader())).toEqual(record);
    expect(published(managed('beta', { keys: managedKeys({ members }) }))).toBeNull();
  });

  test('is written again after somebody else has written it, even with the same terms', () => {
    expect(published(leader(stored(record), extended))).toBeNull();
    expect(published(leader(stored(record, index + 1), extended))).toEqual({ ...record, over: index + 1 });
  });

  test('is changed only within half a lease after a renewal of the session', () => {
    expect(published(leader({}, noLease.own, 4_999))).toEqual(record);
    expect(published(leader({}, noLease.own, 5_000))).toBeNull();
  });

  test('is not changed during a failsafe agreement', () => {
    const view = leader();
    const agreement = { term, deadlineMs: nowMs + 5_000, ttlSeconds: 10, positions: new Map<string, bigint>() };
    expect(published(withLead(view, { failsafe: { ...view.memory.lead.failsafe, agreement } }))).toBeNull();
  });

  test('is written again after an unanswered write, however old the renewal is', () => {
    expect(published(leader({}, changing, 5_000))).toEqual(record);
  });
});

describe('L16.1: the basic lease', () => {
  const older = withGamma(memberKeyOf('gamma'));

  test.each<[string, () => View]>([
    ['beside an older agent', () => leader(older)],
    ['without a configuration', () => ({ ...leader(), config: null })],
    ['until the leader has a member key', () => leader({ members: new Map([['beta', member('beta')]]) })],
  ])('applies %s, and needs no record', (_what, view) => expect(published(view())).toBeNull());

  test('is recorded in place of the terms of an earlier leader', () => {
    expect(published(leader({ ...older, ...stored(record) }))).toStrictEqual({ state: 'basic', over: index });
  });

  test('is recorded if an unanswered write of terms may still arrive', () => {
    expect(published(leader(older, changing))).toEqual({ state: 'basic', over: 0 });
  });

  test('is recorded once after a pause', () => {
    const unfenced = { leader: 'alpha', dataTerm: term };
    const paused = stored({ state: 'basic', over: 0, unfenced });
    expect(published(leader({ ...older, ...paused }))).toEqual({ state: 'basic', over: index });
    expect(published(leader({ ...older, ...stored({ state: 'basic', over: 0 }) }))).toBeNull();
  });
});

describe('L16: the witnesses', () => {
  test.each<[string, Key<Member>]>([
    ['a member whose session has ended', { ...member('gamma'), session: null }],
    ['an older agent whose session has ended', { ...memberKeyOf('gamma'), session: null }],
    ['an agent that only observes', member('gamma', { observes: true })],
  ])('do not include %s', (_what, gamma) => expect(published(leader(withGamma(gamma)))).toEqual(record));

  test('are the first 32 other members by name', () => {
    const names = Array.from({ length: 33 }, (_, i) => `node${10 + i}`);
    const unordered = [...names.slice(20), 'alpha', ...names.slice(0, 20)];
    const view = leader({ members: new Map(unordered.map((name) => [name, member(name)])) });
    expect(published(view)).toMatchObject({ terms: { witnesses: names.slice(0, 32) } });
  });
});
