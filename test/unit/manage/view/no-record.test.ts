import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import type { Led } from '../../../../src/domain/disk.ts';
import type { Bid, SyncState } from '../../../../src/domain/lead.ts';
import { hasLeaderRecord, heirsAwaitedBecause, unrecordedBecause } from '../../../../src/manage/view/no-record.ts';
import type { DataMemory } from '../../../../src/turn/lead-state.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aBid,
  aRequest,
  aTerm,
  down,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { aKey, aMember, aStandbyLook, aStatus, nowMs, sessionOf, systemIdentifier } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;
type Others = Readonly<Record<string, Key<Member>>>;

function emptyKeys(others: Others = {}, over: Partial<ClusterKeys> = {}): ClusterKeys {
  return vacantKeys({ terms: null, status: null, members: new Map(Object.entries(others)), ...over });
}

/** A standby without a stream or an upstream, in a Consul that has lost its keys. */
function beta(others: Others, { look, lead, ...pieces }: Pieces = {}): View {
  const settings = { ...aStandbyLook().settings, upstreamHost: null };
  return managed('beta', {
    keys: emptyKeys(others),
    look: { receiver: null, settings, ...look },
    lead: joined({ vacant: {} }, lead),
    ...pieces,
  });
}

function reporting(name: string, bid: Partial<Bid> = {}, extras: Partial<MemberExtras> = {}): Key<Member> {
  return memberKeyOf(name, { extras: { ...aMember(name).extras!, knowsQuorum: true, bid: aBid(bid), ...extras } });
}

const writtenUnder = (led: Led) => ({ member: 'beta', systemIdentifier, term, led });
const needsOperator = { code: 'no_leader_record', members: [] };
const awaiting = (...members: string[]) => ({ code: 'no_leader_record', members });

describe('a record of a leader', () => {
  const status = aKey(aStatus());
  const hasRecord = (keys: Partial<ClusterKeys>, lead: Pieces['lead'] = {}): boolean =>
    hasLeaderRecord(beta({}, { keys: emptyKeys({}, keys), lead }));
  const newAgent = { lastLeader: null };

  test('is a held leader key or a listed term', () => {
    expect(hasRecord({ leader: managedKeys().leader }, newAgent)).toBe(true);
    expect(hasRecord({ terms: aKey([aTerm()]) }, newAgent)).toBe(true);
    expect(hasRecord({ terms: aKey([]) })).toBe(false);
  });

  test('is a published position only for an agent that has seen a leader', () => {
    expect(hasRecord({ status })).toBe(true);
    expect(hasRecord({ optimeLeader: aKey(0x5000n) })).toBe(true);
    expect(hasRecord({ status }, newAgent)).toBe(false);
  });

  test('does not exist before the keys are read', () => {
    const view = beta({});
    expect(hasLeaderRecord({ ...view, consul: { ...view.consul, keys: null } })).toBe(false);
  });
});

describe('L2.3: a standby in a Consul without such a record', () => {
  const withData = (data: Partial<DataMemory>, pieces: Pieces = {}) =>
    unrecordedBecause(beta({}, { lead: { data }, ...pieces }));
  const alone = { timeline: 1, heirs: [] };

  test.each<[string, Partial<DataMemory>]>([
    ['last ran as a primary without heirs', { writtenUnder: writtenUnder(alone) }],
    ['did so in this run of the agent', { recordedLed: alone }],
    ['is fresh from initdb', { isUnled: true }],
    ['is that of a stopped primary that was never managed', { wasStoppedPrimary: true }],
  ])('may lead if its data %s', (_title, data) => expect(withData(data)).toBeNull());

  test.each<[string, Partial<DataMemory>]>([
    ['has never been a primary', {}],
    ['was a primary on another timeline', { writtenUnder: writtenUnder({ timeline: 2, heirs: [] }) }],
    ['is a copy of a primary', { writtenUnder: { ...writtenUnder(alone), isCopied: true } }],
    ['was led in a scope before it ran as a primary by hand', { wasStoppedPrimary: true, ledUnder: 'service/shop' }],
    [
      'was written in a term without a record of the heirs',
      { wasStoppedPrimary: true, writtenUnder: { member: 'beta', systemIdentifier, term } },
    ],
  ])('needs an operator if its data %s', (_title, data) => expect(withData(data)).toEqual(needsOperator));

  test('needs an operator while it streams, and names a source that is no member', () => {
    const look = aStandbyLook();
    const keys = emptyKeys({ alpha: memberKeyOf('alpha') });
    expect(withData({ recordedLed: alone }, { look })).toEqual({ code: 'not_taken_over', source: 'alpha.test:5432' });
    expect(withData({ recordedLed: alone }, { look, keys })).toEqual(needsOperator);
  });

  test('is the only member that this rule holds back', () => {
    expect(withData({}, { look: { role: 'primary' } })).toBeNull();
    expect(withData({}, { local: down(null) })).toBeNull();
    expect(withData({}, { keys: vacantKeys() })).toBeNull();
  });
});

describe('a former primary compares its WAL', () => {
  const withHeirs = (heirs: readonly string[], others: Others, look: Pieces['look'] = {}) =>
    unrecordedBecause(beta(others, { look, lead: { data: { recordedLed: { timeline: 1, heirs } } } }));
  const ahead = { position: 0x5001n };
  const foreign = { systemIdentifier: '1' };

  test.each<[string, Key<Member>]>([
    ['the same position', reporting('gamma')],
    ['an earlier position', reporting('gamma', { position: 0x4fffn })],
    ['no system identifier yet', reporting('gamma', {}, { systemIdentifier: null })],
  ])('and leads if its heir reports %s', (_title, gamma) => expect(withHeirs(['gamma'], { gamma })).toBeNull());

  test.each<[string, Key<Member>]>([
    ['is ahead', reporting('gamma', ahead)],
    ['does not know its position', reporting('gamma', { position: 0n })],
    ['has only a provisional bid', reporting('gamma', { isProvisional: true })],
    ['has made no bid', memberKeyOf('gamma')],
    ['has lost its session', { ...reporting('gamma'), session: null }],
    ['has an unreadable key', { ...reporting('gamma'), value: null }],
    ['runs under Patroni', memberKeyOf('gamma', { extras: null })],
    ['has data of another cluster', reporting('gamma', {}, foreign)],
  ])('and waits for an heir that %s', (_title, gamma) => {
    expect(withHeirs(['gamma'], { gamma })).toEqual(awaiting('gamma'));
  });

  test('and waits for any other member of this cluster only if that reports more', () => {
    expect(withHeirs([], { gamma: reporting('gamma', { ...ahead, isProvisional: true }) })).toEqual(awaiting('gamma'));
    expect(withHeirs([], { gamma: reporting('gamma', { isProvisional: true }) })).toBeNull();
    expect(withHeirs([], { gamma: memberKeyOf('gamma') })).toBeNull();
    expect(withHeirs([], { gamma: reporting('gamma', ahead, foreign) })).toBeNull();
    expect(withHeirs([], { beta: reporting('beta', ahead) })).toBeNull();
  });

  test('and waits for every member with WAL while its own position is unknown', () => {
    const look = { receivedLsn: null, replayedLsn: null };
    expect(withHeirs([], { gamma: reporting('gamma') }, look)).toEqual(awaiting('gamma'));
  });
});

describe('a standby that remembers the lost keys', () => {
  const strict = leadConfig({ synchronousMode: true, synchronousModeStrict: true });
  const listed = { id: 'first', position: 0x4000n };
  const sync: SyncState = {
    leader: 'alpha',
    standbys: ['beta', 'gamma'],
    data: new Map(['alpha', 'beta', 'gamma'].map((name) => [name, listed])),
  };
  const all = { alpha: reporting('alpha'), gamma: reporting('gamma') };
  const noData = { unfit: 'it has no data', unfitCode: 'no_data', position: 0n };

  function remembering(others: Others, former: Partial<ClusterKeys> = {}, pieces: Pieces = {}) {
    const lastRecord = { keys: managedKeys({ sync: aKey(sync), ...former }), untilMs: nowMs };
    return unrecordedBecause(beta(others, { config: strict, lead: { lastRecord }, ...pieces }));
  }

  test('leads in strict mode once every remembered member reports no more WAL', () => {
    const roster = aKey(new Map([['delta', { connUrl: null, lastSeenWallMs: null }]]));
    expect(remembering(all)).toBeNull();
    expect(remembering({})).toEqual(awaiting('alpha', 'gamma'));
    expect(remembering(all, { roster })).toEqual(awaiting('delta'));
    expect(remembering(all, { members: membersKey('delta') })).toEqual(awaiting('delta'));
  });

  test('does not wait for a leader that has lost its data', () => {
    expect(remembering({ ...all, alpha: reporting('alpha', noData) })).toBeNull();
  });

  test('needs an operator outside strict mode, or if the key sync listed no standby', () => {
    expect(remembering(all, {}, { config: leadConfig({ synchronousMode: true }) })).toEqual(needsOperator);
    expect(remembering(all, { sync: null })).toEqual(needsOperator);
    expect(remembering(all, { sync: aKey({ leader: 'alpha', standbys: [] }) })).toEqual(needsOperator);
    expect(remembering(all, {}, { lead: { lastRecord: null } })).toEqual(needsOperator);
  });

  test.each<[string, Key<Member>]>([
    ['no data', reporting('gamma', noData)],
    ['other data', reporting('gamma', {}, { dataId: 'second' })],
    ['less WAL than was listed', reporting('gamma', { position: 0x3fffn })],
  ])('needs an operator if another standby has %s', (_title, gamma) => {
    expect(remembering({ ...all, gamma })).toEqual(needsOperator);
  });

  test('needs an operator if a standby has no data, also when the key sync did not describe it', () => {
    const former = { sync: aKey({ leader: 'alpha', standbys: ['beta', 'gamma'] }) };
    expect(remembering({ ...all, gamma: reporting('gamma', noData) }, former)).toEqual(needsOperator);
  });

  test('needs an operator if its own data was replaced or has less WAL than was listed', () => {
    expect(remembering(all, {}, { look: { dataId: 'second' } })).toEqual(needsOperator);
    expect(remembering(all, {}, { look: { receivedLsn: 0x3fffn, replayedLsn: 0x3fffn } })).toEqual(needsOperator);
  });
});

describe('a running primary in a Consul without a record of a leader', () => {
  const recordedLed = { timeline: 1, heirs: ['beta', 'gamma'] };
  const gamma = memberKeyOf('gamma');
  const guardOf = (session: string) => ({ term, deadlineMs: nowMs + 8_000, session });

  function absentHeirs({ lead, ...pieces }: Pieces = {}) {
    const usual = { vacant: {}, guard: guardOf('lost'), data: { recordedLed } };
    return heirsAwaitedBecause(managed('alpha', { keys: emptyKeys({ gamma }), lead: joined(usual, lead), ...pieces }));
  }

  test('waits for the heirs that have no session there', () => {
    const expired = emptyKeys({ gamma, beta: { ...memberKeyOf('beta'), session: null } });
    expect(absentHeirs()).toEqual({ code: 'heirs_absent', members: ['beta'] });
    expect(absentHeirs({ keys: expired })).toEqual({ code: 'heirs_absent', members: ['beta'] });
  });

  test.each<[string, Pieces]>([
    ['once all heirs are there', { keys: emptyKeys({ gamma, beta: memberKeyOf('beta') }) }],
    ['if no heirs were recorded', { lead: { data: { recordedLed: undefined } } }],
    ['if it still has the session of its lease', { lead: { guard: guardOf(sessionOf('alpha')) } }],
    ['once Consul has a record', { keys: vacantKeys({ members: new Map() }) }],
    ['in a pause', { config: leadConfig({}, { pause: true }) }],
    ['in a manual failover', { keys: emptyKeys({}, { failover: aRequest({ leader: null, candidate: 'alpha' }) }) }],
    ['after a later promotion', { look: { timeline: 2 } }],
  ])('does not wait %s', (_title, pieces) => expect(absentHeirs(pieces)).toBeNull());
});
