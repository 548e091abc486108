import { describe, expect, test } from 'vitest';
import type { ClusterKeys, KeyStamp } from '../../../../src/domain/cluster.ts';
import type { Acceptance } from '../../../../src/domain/failsafe.ts';
import {
  type LeaseMemory,
  type LeaseRecord,
  type LeaseTerms,
  noLease,
  type SeenLease,
} from '../../../../src/domain/lease.ts';
import {
  awaitsLogin,
  holderOf,
  isEvicted,
  isWitness,
  mayLeaseLast,
  mayVouch,
  ownConsent,
  seenAfterKeys,
  seenAfterTime,
  witnessed,
} from '../../../../src/manage/view/seen-lease.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aTerm, managed, managedKeys, memberKeyOf, term, withLead } from '../../../support/lead.ts';
import { aKey, aMember, nowMs, sessionOf } from '../../../support/turns.ts';

type Extended = Extract<SeenLease, { kind: 'extended' }>;

const terms: LeaseTerms = {
  leader: 'alpha',
  term,
  shortMs: 12_500,
  longMs: 20_000,
  marginMs: 1_000,
  witnesses: ['beta'],
  sessions: new Map([['beta', sessionOf('beta')]]),
  configIndex: 21,
};
const unlisted: LeaseTerms = { ...terms, witnesses: [], sessions: new Map() };
/** The long lease by this member's own configuration. */
const usualLongMs = 27_000;
const index = 500;

const basic: SeenLease = { kind: 'basic' };
const extended = (over: Partial<Extended> = {}): Extended => ({
  kind: 'extended',
  terms,
  beatAtMs: nowMs,
  silentSinceMs: nowMs,
  contactAtMs: nowMs,
  hasConsented: false,
  ...over,
});
const uncertain = (leader: string | null, forMs: number, fromMs = nowMs): SeenLease => ({
  kind: 'uncertain',
  leader,
  longest: { fromMs, forMs },
});

const record: LeaseRecord = { state: 'extended', over: 0, terms };
const keysWith = (value: LeaseRecord | null, stamp: Partial<KeyStamp> = {}): ClusterKeys => {
  const { modifyIndex = index } = stamp;
  const lease = aKey(value, { ...stamp, modifyIndex });
  return managedKeys({ index: modifyIndex, lease, beat: aKey('', { modifyIndex }) });
};
const keys = keysWith(record);

const usual = managed('beta', { keys });
/** The witness `beta`. */
function beta(seen: SeenLease, over: Partial<ClusterKeys> = {}, memory: Partial<LeaseMemory> = {}): View {
  const witness = { session: sessionOf('beta'), term };
  const consul = { contact: { kind: 'good', atMs: nowMs }, keys: { ...keys, ...over } } as const;
  return withLead({ ...usual, consul }, { lease: { ...noLease, seen, witness, isAnnounced: true, ...memory } });
}

describe('L16.7: a read of the keys', () => {
  const earlier = extended({ beatAtMs: nowMs - 5_000, silentSinceMs: nowMs - 5_000, hasConsented: true });
  const restored = managedKeys({ terms: aKey([aTerm()], { origin: 40 }) });

  test('changes nothing unless the lease or the heartbeat has changed', () => {
    expect(seenAfterKeys(beta(earlier), keys, { ...keys, index: index + 1 })).toEqual(earlier);
    expect(seenAfterKeys(beta(earlier), keys, keysWith(record, { modifyIndex: index + 1 }))).toEqual(extended());
  });

  test.each<[string, ClusterKeys, SeenLease]>([
    ['no lease key', managedKeys(), basic],
    ['a heartbeat without a lease key', { ...keys, lease: null }, basic],
    ['a basic lease', keysWith({ state: 'basic', over: 0 }), basic],
    ['terms', keys, extended()],
    ['an unreadable lease key', keysWith(null), uncertain(null, usualLongMs)],
    ['a restore, and no lease key', restored, uncertain(null, usualLongMs)],
    ['a restore, and terms', { ...keys, terms: restored.terms }, uncertain(null, usualLongMs)],
  ])('that is the first, and shows %s', (_what, first, seen) => {
    expect(seenAfterKeys(beta(basic), null, first)).toEqual(seen);
  });

  test.each<[string, ClusterKeys]>([
    ['deleted', managedKeys({ index: index + 1 })],
    ['unreadable', keysWith(null, { modifyIndex: index + 1 })],
    ['written back', keysWith({ state: 'basic', over: 0 }, { modifyIndex: index + 1, origin: 90 })],
    ['changed, but not newer than the last read', keysWith(record, { modifyIndex: index })],
  ])('starts the wait for the long lease and its margin if the lease key is %s', (_what, read) => {
    const before = { ...keysWith(record, { modifyIndex: index - 1 }), index };
    expect(seenAfterKeys(beta(earlier), before, read)).toEqual(uncertain('alpha', 21_000));
  });

  test('restarts that wait after another loss, for as long as before', () => {
    const waiting = beta(uncertain('alpha', 21_000, nowMs - 5_000));
    expect(seenAfterKeys(waiting, keysWith(null), managedKeys())).toEqual(uncertain('alpha', 21_000));
  });

  test('starts the wait only once for a restore', () => {
    const waiting = uncertain(null, usualLongMs, nowMs - 5_000);
    const read = keysWith({ state: 'basic', over: 0 }, { origin: 90 });
    expect(seenAfterKeys(beta(waiting), read, read)).toEqual(waiting);
  });

  test('trusts a heartbeat that was written after a restore', () => {
    const read = { ...keysWith(record, { modifyIndex: index + 1 }), terms: restored.terms };
    expect(seenAfterKeys(beta(earlier), keys, read)).toEqual(extended());
  });
});

describe('L16.4: a witness', () => {
  const silentFor = (ms: number, over: Partial<Extended> = {}): View =>
    beta(extended({ silentSinceMs: nowMs - ms, ...over }));
  const due = silentFor(13_500);
  const consents = (view: View): boolean => {
    const seen = seenAfterTime(view);
    return seen.kind === 'extended' && seen.hasConsented;
  };

  test('consents after exactly the short lease and the margin', () => {
    expect(consents(silentFor(13_499))).toBe(false);
    expect(consents(due)).toBe(true);
  });

  test('consents only if Consul has answered within half a short lease', () => {
    const answeredAgo = (ms: number): View => ({ ...due, nowMs: nowMs + ms });
    expect(consents(answeredAgo(6_250))).toBe(true);
    expect(consents(answeredAgo(6_251))).toBe(false);
  });

  test('notes no contact while Consul fails', () => {
    const contact = { kind: 'broken', sinceMs: nowMs, why: 'no leader' } as const;
    expect(seenAfterTime({ ...due, consul: { contact, keys } })).toEqual(due.memory.lead.lease.seen);
  });

  test('counts the silence from zero only after more than a long lease without Consul', () => {
    expect(consents(silentFor(usualLongMs, { contactAtMs: nowMs - usualLongMs }))).toBe(true);
    expect(seenAfterTime(silentFor(usualLongMs + 1, { contactAtMs: nowMs - usualLongMs - 1 }))).toEqual(extended());
  });

  test('does not consent while its failsafe agreement lasts', () => {
    const acceptance: Acceptance = {
      call: {
        leader: 'alpha',
        connUrl: null,
        apiUrl: null,
        slots: new Map(),
        incarnations: new Map(),
        ceiling: null,
        bindsMs: null,
      },
      believed: { index: 60, positions: new Map() },
      untilMs: nowMs + 1,
    };
    expect(consents(withLead(due, { failsafe: { ...due.memory.lead.failsafe, acceptance } }))).toBe(false);
  });

  test('does not consent while a failsafe agreement of an earlier run may last', () => {
    const failsafe = aKey(new Map([['alpha', 'http://alpha.test:8008/patroni']]));
    const asked = beta(due.memory.lead.lease.seen, { failsafe });
    expect(consents(asked)).toBe(true);
    const startedAtMs = nowMs - 13_500;
    expect(consents(withLead(asked, { failsafe: { ...asked.memory.lead.failsafe, startedAtMs } }))).toBe(false);
  });

  test('publishes its consent as the version of the heartbeat', () => {
    expect(ownConsent(beta(extended({ hasConsented: true })))).toBe(index);
    expect(ownConsent(beta(extended()))).toBe(0);
  });
});

describe('L16.9: a member is a witness', () => {
  test.each<[string, Partial<LeaseTerms>, boolean]>([
    ['if the terms list its session', {}, true],
    ['if an older leader lists its name', { sessions: null }, true],
    ['unless the terms list another session', { sessions: new Map([['beta', 'other']]) }, false],
    ['unless an older leader omits its name', { witnesses: ['gamma'], sessions: null }, false],
  ])('%s', (_what, over, expected) => expect(isWitness(beta(basic), { ...terms, ...over })).toBe(expected));

  test('under the terms of the present or the last leader, and not under those of an earlier term', () => {
    const next = aKey('gamma', { modifyIndex: 600, session: sessionOf('gamma') });
    expect(witnessed(beta(extended()))).toEqual(extended());
    expect(witnessed(beta(extended(), { leader: null }))).toEqual(extended());
    expect(witnessed(beta(extended(), { leader: next }))).toBeNull();
    expect(witnessed(beta(uncertain('alpha', 21_000)))).toBeNull();
  });

  test('and vouches only while the leader holds its key', () => {
    expect(mayVouch(beta(extended()))).toBe(true);
    expect(mayVouch(beta(extended(), { leader: null }))).toBe(false);
  });
});

describe('L16.10: a login to the server of the leader', () => {
  const joining = (
    over: Partial<LeaseTerms> = {},
    read: Partial<ClusterKeys> = {},
    session = sessionOf('beta'),
  ): View => beta(extended({ terms: { ...unlisted, ...over } }), read, { witness: { session, term: 0 } });

  test('is due once in each term', () => {
    expect(awaitsLogin(joining())).toEqual(unlisted);
    expect(awaitsLogin(beta(extended({ terms: unlisted })))).toBeNull();
  });

  test.each<[string, View]>([
    ['under the basic lease', beta(basic)],
    ['under an older leader', joining({ sessions: null })],
    ['for the leader itself', joining({ leader: 'beta' })],
    ['while there is no leader', joining({}, { leader: null })],
    ['while another agent holds the member key', joining({}, {}, 'other')],
  ])('is not due %s', (_what, view) => expect(awaitsLogin(view)).toBeNull());
});

describe('L16: the lease of a former leader', () => {
  test.each<[string, (agoMs: number) => SeenLease]>([
    ['its last heartbeat', (agoMs) => extended({ beatAtMs: nowMs - agoMs })],
    ['the loss of its keys', (agoMs) => uncertain('alpha', 21_000, nowMs - agoMs)],
  ])('lasts for the long lease and the margin after %s', (_what, seen) => {
    expect(mayLeaseLast(beta(seen(20_999)))).toBe(true);
    expect(mayLeaseLast(beta(seen(21_000)))).toBe(false);
  });

  test('is over once every witness has consented', () => {
    const consenting = memberKeyOf('beta', { extras: { ...aMember('beta').extras!, leaseConsent: index } });
    expect(mayLeaseLast(beta(extended(), { members: new Map([['beta', consenting]]) }))).toBe(false);
  });

  test('has no holder, and is not awaited, if it is basic', () => {
    expect([basic, extended(), uncertain('gamma', 1)].map(holderOf)).toEqual([null, 'alpha', 'gamma']);
    expect(mayLeaseLast(beta(basic))).toBe(false);
  });

  test('is proven to be over only by an eviction in the newest term that no restore has brought back', () => {
    const vacant = (seen: SeenLease, value: LeaseRecord | null): View =>
      withLead(beta(seen, { ...keysWith(value), leader: null }), { vacant: { after: term } });
    expect(isEvicted(vacant(basic, { state: 'evicted', term }))).toBe(true);
    expect(isEvicted(vacant(basic, { state: 'evicted', term: term - 1 }))).toBe(false);
    expect(isEvicted(vacant(uncertain(null, 1), { state: 'evicted', term }))).toBe(false);
    expect(isEvicted(vacant(basic, { state: 'released' }))).toBe(false);
    expect(isEvicted(beta(basic, { lease: null }))).toBe(false);
  });
});
