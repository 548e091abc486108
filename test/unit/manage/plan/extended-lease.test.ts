import { describe, expect, test } from 'vitest';
import { refreshedIfNoNews } from '../../../../src/agent/view/confirmed.ts';
import { fold } from '../../../../src/agent/view/fold.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import { afterHostLossMsIn, evictableIn } from '../../../../src/cluster/witnesses.ts';
import { candidacyToJson, readCandidacy } from '../../../../src/consul/codec/lead.ts';
import { decodeLease, encodeLease } from '../../../../src/consul/codec/lease-key.ts';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import type { LeaseEvent, LeaseRecord, LeaseTerms } from '../../../../src/domain/lease.ts';
import { ownCandidacy } from '../../../../src/manage/plan/race.ts';
import { formerLeaderLives } from '../../../../src/manage/view/former-leader.ts';
import { awaitsLogin, mayLeaseLast, mayVouch, ownConsent } from '../../../../src/manage/view/seen-lease.ts';
import { leaseDeadlineMs } from '../../../../src/turn/tenure.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys, memberKeyOf, membersKey, term, vacantKeys } from '../../../support/lead.ts';
import { actionsOf } from '../../../support/situations.ts';
import { aKey, aMember, nowMs, sessionOf } from '../../../support/turns.ts';

const memberWith = (name: string, extras: Partial<MemberExtras>): Key<Member> =>
  memberKeyOf(name, { extras: { ...aMember(name).extras!, ...extras } });
const member = (name: string, leaseConsent = 0): Key<Member> =>
  memberWith(name, { leaseConsent, witness: { session: sessionOf(name), term } });
/** An agent that knows witnesses only by name. */
const older = (name: string): Key<Member> => memberWith(name, { leaseConsent: 0 });
/** Another agent under this name. */
const namesake = (name: string, leaseConsent = 0): Key<Member> => ({
  ...memberWith(name, { leaseConsent, witness: { session: 'other', term } }),
  session: 'other',
});
const listing = (...witnesses: string[]): Pick<LeaseTerms, 'witnesses' | 'sessions'> => ({
  witnesses,
  sessions: new Map(witnesses.map((name) => [name, sessionOf(name)])),
});
const membersWith = (beta = member('beta'), gamma = member('gamma')): ClusterKeys['members'] =>
  new Map(Object.entries({ alpha: member('alpha'), beta, gamma }));
const keys = managedKeys({ members: membersWith() });
const terms: LeaseTerms = {
  ...{ leader: 'alpha', term, shortMs: 12_500, longMs: 27_000, marginMs: 0, ...listing('beta', 'gamma') },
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
const edited = (view: View): View => read(view, { config: { ...view.consul.keys!.config!, modifyIndex: index + 1 } });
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

  const vouched = (view: View, ms: number, signature = sessionOf('beta')): View =>
    told(view, { kind: 'voucher', signature, fromMs: nowMs + ms });

  test('gains the short lease from a voucher, up to the long lease', () => {
    expect(leaseDeadlineMs(vouched(leading(), 5_000))).toBe(nowMs + 16_000);
    expect(leaseDeadlineMs(vouched(leading(), 20_000))).toBe(nowMs + 25_500);
    expect(leaseDeadlineMs(told(leading(), { kind: 'beat', index, fromMs: nowMs + 20_000 }))).toBe(nowMs + 25_500);
  });

  test('counts vouchers by session, and by version only while a witness is an older agent', () => {
    const mixed = read(leading(), { members: membersWith(older('beta')) });
    const gainedMs = (view: View, signature: string): number =>
      leaseDeadlineMs(vouched(view, 5_000, signature))! - leaseDeadlineMs(view)!;
    expect([gainedMs(leading(), 'other'), gainedMs(leading(), String(index))]).toEqual([0, 0]);
    expect([gainedMs(mixed, String(index)), gainedMs(mixed, String(index - 1))]).toEqual([5_000, 0]);
  });

  test('lists a member only once it has logged in during this term', () => {
    const waiting = memberWith('beta', { leaseConsent: 0, witness: { session: sessionOf('beta'), term: term - 1 } });
    expect(wanted(read(alpha(), { members: membersWith(waiting) }))).toMatchObject({ terms: listing('gamma') });
    expect(wanted(read(alpha(), { members: membersWith(older('beta')) }))).toMatchObject({ terms });
  });

  test('keeps its terms after an edit, and only records the new version', () => {
    expect(wanted(edited(leading()))).toMatchObject({ terms: { ...terms, configIndex: index + 1 } });
    expect(leaseDeadlineMs(vouched(sent(edited(leading())), 20_000))).toBe(nowMs + 25_500);
  });

  test('keeps its terms when a witness changes its session, but not when it is replaced', () => {
    expect(wanted(read(leading(), { members: membersWith({ ...member('beta'), session: 'later' }) }))).toBeUndefined();
    expect(wanted(read(leading(), { members: membersWith(namesake('beta')) }))).toMatchObject({
      terms: { sessions: new Map([...terms.sessions!, ['beta', 'other']]) },
    });
  });

  test('has the shorter of both leases during a change', () => {
    const changing = sent(read(leading(), { members: membersWith(member('beta'), namesake('gamma')) }));
    expect(leaseDeadlineMs(vouched(changing, 20_000))).toBe(nowMs + 25_500);
    expect(leaseDeadlineMs(vouched(changing, 20_000, sessionOf('gamma')))).toBe(nowMs + 11_000);
    expect(leaseDeadlineMs(vouched(changing, 20_000, 'other'))).toBe(nowMs + 11_000);
    expect(leaseDeadlineMs(told(changing, { kind: 'beat', index, fromMs: nowMs + 5_000 }))).toBe(nowMs + 16_000);
  });

  test('keeps the long lease while a pause begins and ends', () => {
    const pausing = sent({ ...leading(), config: leadConfig({}, { pause: true }) });
    expect(leaseDeadlineMs(vouched(pausing, 20_000))).toBe(nowMs + 25_500);
    const record = { state: 'basic', over: index, unfenced: { leader: 'alpha', dataTerm: 30 } } as const;
    const paused = read(pausing, written(record, index + 1));
    const resuming = sent({ ...paused, config: leadConfig({}), running: new Map() });
    expect(leaseDeadlineMs(vouched(resuming, 20_000))).toBe(nowMs + 25_500);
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
    ['an absence longer than the long lease', (view) => fold(view, { ...at(view, 27_001), kind: 'consul_contact' })],
  ])('starts counting again after %s', (_what, change) => {
    const view = silent(change(silent(beta(), 10_000)), 12_000);
    expect(ownConsent(view)).toBe(0);
    expect(ownConsent(silent(view, 500))).toBeGreaterThan(0);
  });

  test('counts an outage of Consul as silence, but consents only when Consul answers', () => {
    const later = (view: View): View => fold(view, { ...at(view, 15_000), kind: 'tick' });
    const failed = fold(beta(), { ...at(beta()), kind: 'consul_trouble', why: 'no leader' });
    for (const view of [later(beta()), later(failed)]) {
      expect([ownConsent(view), mayVouch(view)]).toEqual([0, true]);
      expect(ownConsent(silent(view, 500))).toBe(index);
    }
  });

  test('neither vouches nor consents for another agent of its name', () => {
    const sessions = new Map([...terms.sessions!, ['beta', 'other']]);
    const replaced = read(beta(), {
      ...extended({ sessions }),
      ...beatAt(index + 1),
      members: membersWith(namesake('beta')),
    });
    expect([mayVouch(replaced), awaitsLogin(replaced), ownConsent(silent(replaced, 13_000))]).toEqual([false, null, 0]);
  });

  test('vouches by name for an older leader, until another agent has that name', () => {
    const view = beta({ sessions: null });
    expect([mayVouch(view), awaitsLogin(view), ownConsent(silent(view, 13_000))]).toEqual([true, null, index]);
    expect(mayVouch(read(view, { members: membersWith(namesake('beta')) }))).toBe(false);
  });

  test('vouches from its first login on, and logs in again after losing its key', () => {
    const unlisted = beta(listing('gamma'));
    expect([mayVouch(unlisted), awaitsLogin(unlisted)?.term]).toEqual([false, term]);
    const offered = told(unlisted, { kind: 'logged_in', term });
    expect([mayVouch(offered), awaitsLogin(offered), ownConsent(silent(offered, 13_000))]).toEqual([true, null, 0]);
    const rejoined = read(read(offered, { members: membersKey('alpha') }), { members: membersWith() });
    expect(awaitsLogin(rejoined)?.term).toBe(term);
  });

  test('does not vouch while an earlier run holds its member key', () => {
    const members = membersWith(namesake('beta', index));
    expect(mayVouch(read(managed('beta', { keys }), { ...extended({ sessions: null }), members }))).toBe(false);
  });

  const evictions = (gamma: Key<Member>, over: Partial<LeaseTerms> = {}, change = (view: View): View => view) =>
    actionsOf(
      change(read(silent(beta(over), 13_000), { members: membersWith(member('beta', index), gamma) })),
      'evict_leader',
    );

  test('evicts only with every consent, from those sessions and in that term', () => {
    expect(evictions(member('gamma', index))).toHaveLength(1);
    expect(evictions(member('gamma', index - 1))).toEqual([]);
    expect(evictions(namesake('gamma', index))).toEqual([]);
    expect(evictions(member('gamma', index), { term: term - 1 })).toEqual([]);
  });

  test('leaves the eviction to the witnesses if it is none', () => {
    expect(evictions(member('gamma', index), listing('gamma'))).toEqual([]);
  });

  test('does not evict a leader that has lost its key', () => {
    expect(evictions(member('gamma', index), {}, (view) => read(view, { leader: null }))).toEqual([]);
  });

  test('evicts after an edit, but not in a pause, nor a leader that is an older agent', () => {
    const gamma = member('gamma', index);
    expect(evictions(gamma, {}, edited)).toMatchObject([{ config: index + 1 }]);
    expect(evictions(gamma, {}, (view) => ({ ...view, config: leadConfig({}, { pause: true }) }))).toEqual([]);
    expect(evictions(gamma, { sessions: null })).toHaveLength(1);
    expect(evictions(gamma, { sessions: null }, edited)).toEqual([]);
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

  test('says why it waits while it withholds its bid, so that status does not promise a takeover', () => {
    const vacant = read(managed('beta', { keys, look: { receiver: null } }), {
      ...extended({ leader: 'beta', term: 400, witnesses: ['alpha'] }),
      leader: null,
      members: membersKey('beta'),
    });
    const published = (view: View) => readCandidacy(candidacyToJson(ownCandidacy(view)!), (what) => expect.fail(what));
    expect(published(vacant)).toEqual({ unfit: null });
    const candidacy = published(silent(vacant, 4_000));
    expect(candidacy?.waits).toContain('its lease may not have ended yet');
    const members = new Map([['beta', memberKeyOf('beta', { extras: { ...aMember('beta').extras!, candidacy } })]]);
    expect(outlookOf(vacantKeys({ members }))).toMatchObject({ successor: 'beta', waits: candidacy?.waits });
  });

  test('does not wait after a release', () => {
    expect(mayLeaseLast(read(beta(), written({ state: 'released' }, index + 1)))).toBe(false);
  });

  test('needs no new plan for a heartbeat', () => {
    const view = beta();
    const after = (over: Partial<ClusterKeys>): View | null =>
      refreshedIfNoNews(view, {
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
  expect(decode(text.replace(/"sessions":\{.*?\},/, ''))).toMatchObject({ terms: { ...terms, sessions: null } });
  expect(decode(text.replace('"session-gamma"', 'null'))).toBeNull();
  expect([text.replace('"gamma"', '5'), text.replace('12500', '0'), '[]', '{'].map(decode)).toEqual([
    null,
    null,
    null,
    null,
  ]);
});
