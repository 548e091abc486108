import { describe, expect, test } from 'vitest';
import { afterHostLossMsIn, evictableIn } from '../../../../src/cluster/lease.ts';
import { decodeLease, encodeLease } from '../../../../src/consul/codec/lease.ts';
import type { ClusterKeys, Key, Member } from '../../../../src/domain/cluster.ts';
import type { LeaseEvent, LeaseRecord, LeaseTerms } from '../../../../src/domain/lease.ts';
import { confirmed } from '../../../../src/view/confirmed.ts';
import { fold } from '../../../../src/view/fold.ts';
import { formerLeaderLives } from '../../../../src/view/lead/former-leader.ts';
import { leaseDeadlineMs } from '../../../../src/view/lead/lease.ts';
import { mayLeaseLast, mayVouch, ownConsent } from '../../../../src/view/lead/seen-lease.ts';
import type { View } from '../../../../src/view/view.ts';
import { leadConfig, managed, managedKeys, memberKeyOf, membersKey, term } from '../../../support/lead.ts';
import { actionsOf } from '../../../support/situations.ts';
import { aKey, aMember, nowMs } from '../../../support/turns.ts';

const member = (name: string, leaseConsent = 0): Key<Member> =>
  memberKeyOf(name, { extras: { ...aMember(name).extras!, leaseConsent } });
const membersWith = (beta = member('beta'), gamma = member('gamma')): ClusterKeys['members'] =>
  new Map(Object.entries({ alpha: member('alpha'), beta, gamma }));
const keys = managedKeys({ members: membersWith() });
const terms: LeaseTerms = {
  ...{ leader: 'alpha', term, shortMs: 12_500, longMs: 27_000, marginMs: 0, witnesses: ['beta', 'gamma'] },
  configIndex: keys.config?.modifyIndex ?? 0,
};
const index = 500;
const beatAt = (modifyIndex: number): Partial<ClusterKeys> => ({ index: modifyIndex, beat: aKey('', { modifyIndex }) });
const written = (record: LeaseRecord, modifyIndex = index): Partial<ClusterKeys> => ({
  ...beatAt(modifyIndex),
  lease: aKey(record, { modifyIndex }),
});
const extended = (over: Partial<LeaseTerms> = {}): Partial<ClusterKeys> =>
  written({ state: 'extended', over: 0, terms: { ...terms, ...over } });

const at = (view: View, ms = 0) => ({ atMs: view.nowMs + ms, wallMs: view.nowWallMs + ms });
const read = (view: View, over: Partial<ClusterKeys>): View =>
  fold(view, { ...at(view), kind: 'keys', keys: { ...view.consul.keys!, ...over } });
const told = (view: View, event: LeaseEvent): View => fold(view, { ...at(view), kind: 'lease', event });
const withSession = (view: View, over: object): View => ({ ...view, session: { ...view.session, ...over } });
/** Consul keeps answering, and nothing changes. */
const silent = (view: View, ms: number): View =>
  ms <= 0 ? view : silent(fold(view, { ...at(view, 500), kind: 'consul_contact' }), ms - 500);

describe('L16: the leader', () => {
  const alpha = (config = leadConfig({})): View => managed('alpha', { keys, config, renewedAgoMs: 0 });
  const wanted = (view: View): unknown => actionsOf(view, 'publish_lease')[0]?.record;
  const sent = (view: View): View =>
    fold(view, { ...at(view), kind: 'started', action: actionsOf(view, 'publish_lease')[0]! });
  const leading = (): View => ({ ...read(sent(alpha()), extended()), running: new Map() });

  test('derives its terms from ttl, and publishes them once', () => {
    expect(wanted(alpha())).toEqual({ state: 'extended', over: 0, terms });
    expect(wanted(leading())).toBeUndefined();
    expect(wanted(withSession(alpha(), { mayEndEarly: true }))).toMatchObject({ terms: { longMs: 10_000 } });
  });

  test('leaves room for its watchdog', () => {
    const quick = alpha(leadConfig({ failoverTimeout: 5 }));
    expect(wanted(quick)).toMatchObject({ terms: { shortMs: 3_500 } });
    const guarded = told(quick, { kind: 'watchdog', needs: { timeoutMs: 8_000, marginMs: 5_000 } });
    expect(wanted(guarded)).toMatchObject({ terms: { shortMs: 9_500, marginMs: 5_000 } });
  });

  test('leaves half of the lease to a watchdog that asks for it', () => {
    const guarded = told(alpha(), { kind: 'watchdog', needs: { timeoutMs: 5_000, marginMs: 'half' } });
    expect(wanted(guarded)).toMatchObject({ terms: { shortMs: 12_500, marginMs: 6_250 } });
  });

  test('cannot be evicted under terms without a witness', () => {
    expect(evictableIn({ ...keys, ...extended() })).toEqual(terms);
    expect(evictableIn({ ...keys, ...extended({ witnesses: [] }) })).toBeNull();
  });

  test.each<[string, (view: View) => View]>([
    ['an older agent', (view) => read(view, { members: membersWith(memberKeyOf('beta')) })],
    ['a Patroni', (view) => read(view, { members: membersWith(memberKeyOf('beta', { extras: null })) })],
  ])('keeps to the basic lease with %s', (_what, change) => {
    expect(wanted(change(alpha()))).toBeUndefined();
    expect(wanted(change(leading()))).toEqual({ state: 'basic', over: index });
    expect(leaseDeadlineMs(sent(change(leading())))).toBe(nowMs + 8_500);
  });

  test('records in a pause that it stops fencing', () => {
    const config = leadConfig({}, { pause: true });
    const unfenced = { leader: 'alpha', dataTerm: 30 };
    const record = { state: 'basic', over: index, unfenced } as const;
    expect(wanted({ ...alpha(), config })).toEqual({ ...record, over: 0 });
    expect(wanted({ ...leading(), config })).toEqual(record);
    expect(decodeLease(encodeLease(record), () => expect.unreachable())).toEqual(record);
  });

  test('is bound by terms whose write was not answered', () => {
    expect(leaseDeadlineMs(withSession(sent(alpha()), { renewedAtMs: nowMs + 9_000 }))).toBe(nowMs + 11_000);
  });

  test('gains the short lease from a voucher, up to the long lease', () => {
    const vouched = (ms: number, version = index): View =>
      told(leading(), { kind: 'voucher', index: version, fromMs: nowMs + ms });
    expect(leaseDeadlineMs(vouched(5_000))).toBe(nowMs + 16_000);
    expect(leaseDeadlineMs(vouched(5_000, index - 1))).toBe(nowMs + 11_000);
    expect(leaseDeadlineMs(vouched(20_000))).toBe(nowMs + 25_500);
    expect(leaseDeadlineMs(told(leading(), { kind: 'beat', index, fromMs: nowMs + 20_000 }))).toBe(nowMs + 25_500);
  });
});

describe('L16: a witness', () => {
  const beta = (over: Partial<LeaseTerms> = {}): View => read(managed('beta', { keys }), extended(over));

  test('consents after the short lease and the margin, and then vouches no more', () => {
    expect(ownConsent(silent(beta(), 12_000))).toBe(0);
    expect(ownConsent(silent(beta({ marginMs: 5_000 }), 17_000))).toBe(0);
    const consenting = silent(beta(), 12_500);
    expect([ownConsent(consenting), mayVouch(consenting)]).toEqual([index, false]);
    expect(mayVouch(read(consenting, beatAt(index + 1)))).toBe(true);
  });

  test.each<[string, (view: View) => View]>([
    ['a heartbeat', (view) => read(view, beatAt(index + 1))],
    ['its own voucher', (view) => told(view, { kind: 'vouching' })],
    ['an error from Consul', (view) => fold(view, { ...at(view), kind: 'consul_trouble', why: 'no leader' })],
    ['a stall', (view) => fold(view, { ...at(view, 7_000), kind: 'consul_contact' })],
  ])('starts counting again after %s', (_what, change) => {
    const view = silent(change(silent(beta(), 10_000)), 12_000);
    expect(ownConsent(view)).toBe(0);
    expect(ownConsent(silent(view, 500))).toBeGreaterThan(0);
  });

  test('does not vouch while an earlier run holds its member key', () => {
    const members = membersWith({ ...member('beta', index), session: 'earlier' });
    expect(mayVouch(read(managed('beta', { keys }), { ...extended(), members }))).toBe(false);
  });

  test('evicts only with every consent, in that term and under that configuration', () => {
    const evictions = (gamma: number, over: Partial<LeaseTerms> = {}): number =>
      actionsOf(
        read(silent(beta(over), 13_000), { members: membersWith(member('beta', index), member('gamma', gamma)) }),
        'evict_leader',
      ).length;
    expect(evictions(index)).toBe(1);
    expect(evictions(index - 1)).toBe(0);
    expect(evictions(index, { term: term - 1 })).toBe(0);
    expect(evictions(index, { configIndex: terms.configIndex + 1 })).toBe(0);
  });

  test.each<[string, Partial<ClusterKeys>]>([
    ['deleted', { lease: null, beat: null }],
    ['restored', beatAt(index - 1)],
    ['restored to a release', written({ state: 'released' }, index - 1)],
    ['unreadable', { lease: { ...extended().lease!, modifyIndex: index + 1, value: null } }],
  ])('awaits the long lease if the keys are %s', (_what, change) => {
    const view = silent(read(silent(beta(), 5_000), change), 26_500);
    expect([ownConsent(view), mayLeaseLast(view)]).toEqual([0, true]);
    expect(mayLeaseLast(silent(view, 500))).toBe(false);
  });

  test.each(['alpha', 'beta'])('awaits a lease whose whole term it missed, having last seen %s lead', (name) => {
    const away = managed('beta', {
      keys,
      look: { receiver: null },
      lead: { lastLeader: { name, term, isPatroni: false } },
    });
    const view = read(away, {
      ...extended({ leader: 'gamma', term: 400, witnesses: ['alpha'] }),
      leader: null,
      members: membersKey('beta'),
    });
    expect(formerLeaderLives(view)).toEqual({ code: 'former_lease_lasts', leader: 'gamma' });
  });

  test('does not wait after a release', () => {
    expect(mayLeaseLast(read(beta(), written({ state: 'released' }, index + 1)))).toBe(false);
  });

  test('needs no new plan for a heartbeat', () => {
    const view = beta();
    const after = (over: Partial<ClusterKeys>): View | null =>
      confirmed(view, {
        ...at(view, 900),
        kind: 'keys',
        keys: { ...view.consul.keys!, ...beatAt(index + 1), ...over },
      });
    expect(after({})?.memory.lead.lease.seen).toMatchObject({ silentSinceMs: nowMs + 900 });
    expect(after({ leader: null })).toBeNull();
  });
});

test('the predicted failover time follows the terms', () => {
  const predicted = [{}, extended(), extended({ shortMs: 3_500 }), extended({ shortMs: 25_000 })].map((over) =>
    afterHostLossMsIn({ ...keys, ...over }),
  );
  expect(predicted).toEqual([30_000, 14_000, 5_000, 30_000]);
});

test('terms are read completely or not at all', () => {
  const text = encodeLease({ state: 'extended', over: 3, terms });
  const decode = (raw: string): LeaseRecord | null => decodeLease(raw, () => undefined);
  expect(decode(text)).toEqual({ state: 'extended', over: 3, terms });
  expect([text.replace('"gamma"', '5'), text.replace('12500', '0'), '[]', '{'].map(decode)).toEqual([
    null,
    null,
    null,
    null,
  ]);
});
