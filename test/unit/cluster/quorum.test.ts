import { describe, expect, test } from 'vitest';
import {
  lacksExpectedVotes,
  lacksVotes,
  listedRole,
  membersWithoutQuorum,
  supportsCandidate,
  usesQuorum,
  walEndInRace,
  walEndOfPatroni,
} from '../../../src/cluster/quorum.ts';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../src/domain/cluster.ts';
import type { SyncState, WalEnd } from '../../../src/domain/lead.ts';
import { aBid, leadConfig, managedKeys, memberKeyOf } from '../../support/lead.ts';
import { aKey, aMember } from '../../support/turns.ts';

type Entry = readonly [string, Key<Member>];

const config = leadConfig({ synchronousMode: true, quorumCommit: true });
const anyOne: SyncState = { leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1 };
const withData: SyncState = { ...anyOne, data: new Map([['gamma', { id: 'first', position: 0x4000n }]]) };

function voter(name: string, extras: Partial<MemberExtras> = {}, over: Partial<Member> = {}): Entry {
  return [name, memberKeyOf(name, { extras: { ...aMember(name).extras!, knowsQuorum: true, ...extras }, ...over })];
}

const olderAgent = (name: string): Entry => [name, memberKeyOf(name)];
const expired = ([name, key]: Entry): Entry => [name, { ...key, session: null }];
const unreadable = ([name, key]: Entry): Entry => [name, { ...key, value: null }];

function keysOf(members: readonly Entry[], sync = anyOne, over: Partial<ClusterKeys> = {}): ClusterKeys {
  return managedKeys({ config: aKey(config), sync: aKey(sync), members: new Map(members), ...over });
}

describe('votes after quorum commit', () => {
  const everyone = ['alpha', 'beta', 'gamma', 'delta'].map((name) => voter(name));
  const ofThree: SyncState = { leader: 'alpha', standbys: ['beta', 'gamma', 'delta'], quorum: 2 };
  const lacks = (candidate: string, supporters: readonly string[], sync = ofThree) =>
    lacksVotes(keysOf(everyone, sync), config, candidate, (_voter, name) => supporters.includes(name));

  test('a standby needs as many other standbys as may lack a commit', () => {
    expect(lacks('beta', ['gamma', 'delta'])).toBeNull();
    expect(lacks('beta', ['beta', 'gamma'])).toEqual({ code: 'quorum_commit', leader: 'alpha', missing: ['delta'] });
  });

  test('the vote of the last leader is enough', () => expect(lacks('beta', ['alpha'])).toBeNull());

  test('the last leader needs none', () => expect(lacks('alpha', [])).toBeNull());

  test('none is needed if every listed standby has every commit', () => {
    expect(lacks('beta', [], { ...ofThree, quorum: 0 })).toBeNull();
  });

  test.each([expired, unreadable])('a member key that is expired or unreadable is no vote (%#)', (spoil) => {
    expect(lacksVotes(keysOf([spoil(voter('gamma'))]), config, 'beta', () => true)?.code).toBe('quorum_commit');
  });
});

describe('a voter', () => {
  const candidate: WalEnd = { timeline: 2, position: 0x5000n };

  test.each<[string, WalEnd | null, boolean]>([
    ['the same WAL', candidate, true],
    ['less WAL', { timeline: 1, position: 0x4fffn }, true],
    ['one more byte', { timeline: 2, position: 0x5001n }, false],
    ['a later timeline', { timeline: 3, position: 0x4000n }, false],
    ['an unknown position', { timeline: 1, position: 0n }, false],
    ['no report', null, false],
  ])('supports a candidate only if it is known not to be ahead: %s', (_title, end, supports) => {
    expect(supportsCandidate(keysOf([voter('gamma')]), 'gamma', end, candidate)).toBe(supports);
  });

  test('supports nobody with replaced data, or with less WAL than the key sync lists', () => {
    const supports = (dataId: string, position: bigint): boolean =>
      supportsCandidate(keysOf([voter('gamma', { dataId })], withData), 'gamma', { timeline: 2, position }, candidate);
    expect(supports('first', 0x4000n)).toBe(true);
    expect(supports('second', 0x4000n)).toBe(false);
    expect(supports('first', 0x3fffn)).toBe(false);
  });

  test('reports its position in a final bid, if its agent supports quorum commit', () => {
    const endOf = ([, key]: Entry) => walEndInRace(key.value!);
    expect(endOf(voter('gamma', { bid: aBid() }))).toMatchObject({ timeline: 1, position: 0x5000n });
    expect(endOf(voter('gamma', { bid: aBid({ isProvisional: true }) }))).toBeNull();
    expect(endOf(voter('gamma'))).toBeNull();
    expect(walEndInRace(aMember('gamma', { extras: { ...aMember('gamma').extras!, bid: aBid() } }))).toBeNull();
  });

  test('under Patroni reports its position in its member key, if it is a running standby', () => {
    const patroni = (over: Partial<Member>): Member => aMember('gamma', { extras: null, ...over });
    expect(walEndInRace(patroni({ timeline: 2 }))).toEqual({ timeline: 2, position: 0x5000n });
    expect(walEndOfPatroni(patroni({ timeline: null }))).toEqual({ timeline: 1, position: 0x5000n });
    expect(walEndOfPatroni(patroni({ state: 'starting' }))).toBeNull();
    expect(walEndOfPatroni(patroni({ role: 'primary' }))).toBeNull();
  });
});

describe('the votes that a candidate can expect', () => {
  const hasVotes = (members: readonly Entry[], over: Partial<ClusterKeys> = {}): boolean =>
    lacksExpectedVotes(keysOf([voter('alpha'), voter('beta'), ...members], withData, over), 'beta') === null;

  test.each<[string, readonly Entry[], boolean]>([
    ['a running standby', [voter('gamma')], true],
    ['a Patroni', [voter('gamma', {}, { extras: null })], true],
    ['the leader alone', [], false],
    ['an older agent', [olderAgent('gamma')], false],
    ['a stopped standby', [voter('gamma', {}, { state: 'stopped' })], false],
    ['a standby with replaced data', [voter('gamma', { dataId: 'second' })], false],
    ['a silent standby', [voter('gamma'), voter('alpha', { silentStandbys: new Map([['gamma', 1n]]) })], false],
  ])('if the leader died now: %s', (_title, members, expected) => expect(hasVotes(members)).toBe(expected));

  test('depend on positions only when there is no leader and both bids are final', () => {
    const noLeader = { leader: null };
    const alpha = expired(voter('alpha'));
    const beta = voter('beta', { bid: aBid() });
    const provisionalBeta = voter('beta', { bid: aBid({ isProvisional: true }) });
    const ahead = voter('gamma', { bid: aBid({ position: 0x5001n }) });
    expect(hasVotes([alpha, beta, voter('gamma', { bid: aBid() })], noLeader)).toBe(true);
    expect(hasVotes([alpha, beta, ahead], noLeader)).toBe(false);
    expect(hasVotes([alpha, beta, ahead])).toBe(true);
    expect(hasVotes([alpha, provisionalBeta, ahead], noLeader)).toBe(true);
    expect(hasVotes([alpha, beta, voter('gamma')], noLeader)).toBe(true);
  });
});

describe('quorum commit', () => {
  const listed: SyncState = { leader: 'alpha', standbys: ['beta'] };

  test('is held back only by live older agents that manage their servers', () => {
    const observer = memberKeyOf('observer', { extras: { ...aMember('observer').extras!, observes: true } });
    const keys = keysOf([
      voter('current'),
      olderAgent('older'),
      expired(olderAgent('expired')),
      unreadable(olderAgent('unreadable')),
      voter('patroni', {}, { extras: null }),
      ['observer', observer],
    ]);
    expect(membersWithoutQuorum(keys)).toEqual(['older']);
  });

  test('is used if it is configured and every member supports it', () => {
    expect(usesQuorum(keysOf([voter('beta')], listed), config)).toBe(true);
    expect(usesQuorum(keysOf([olderAgent('beta')]), config)).toBe(false);
    expect(usesQuorum(keysOf([voter('beta')]), leadConfig({ synchronousMode: true }))).toBe(false);
  });

  test('follows the key sync while the configuration is unknown', () => {
    expect(usesQuorum(keysOf([]), null)).toBe(true);
    expect(usesQuorum(keysOf([], listed), null)).toBe(false);
  });

  test('makes the listed standbys quorum_standby while either the configuration or the key sync has it', () => {
    const plain = leadConfig({ synchronousMode: true });
    expect(listedRole(keysOf([], listed), config)).toBe('quorum_standby');
    expect(listedRole(keysOf([]), plain)).toBe('quorum_standby');
    expect(listedRole(keysOf([], listed), plain)).toBe('sync_standby');
  });
});
