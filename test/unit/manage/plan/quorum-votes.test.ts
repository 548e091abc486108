import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import type { SyncState, Vote } from '../../../../src/domain/lead.ts';
import {
  lacksQuorumOfBids,
  lacksQuorumOfVotes,
  lostBallot,
  ownVote,
} from '../../../../src/manage/plan/quorum-votes.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aBid,
  aRequest,
  down,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
} from '../../../support/lead.ts';
import { aKey, aMember, aPrimaryLook, nowMs, sessionOf } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

const config = leadConfig({ synchronousMode: true, quorumCommit: true });
const sync: SyncState = { leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1 };
const term = 50;
const end = { timeline: 1, position: 0x5000n };
const manualFailover = { failover: aRequest({ leader: null }) };

function gammaWith(extras: Partial<MemberExtras> = {}): Key<Member> {
  return memberKeyOf('gamma', { extras: { ...aMember('gamma').extras!, knowsQuorum: true, ...extras } });
}

const voting = (over: Partial<Vote> = {}): Key<Member> => gammaWith({ vote: { term, ...end, ...over } });
const patroni = (modifyIndex: number, over: Partial<Member> = {}): Key<Member> => ({
  ...memberKeyOf('gamma', { extras: null, ...over }),
  modifyIndex,
});

/** `beta` has taken the leader key after `alpha`. */
function keysWith(gamma: Key<Member>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const leader = aKey('beta', { modifyIndex: term, session: sessionOf('beta') });
  return managedKeys({ leader, sync: aKey(sync), members: new Map(membersKey('beta')).set('gamma', gamma), ...over });
}

function holder(gamma: Key<Member>, agoMs = 0, pieces: Pieces = {}): View {
  const ballot = { term, sinceMs: nowMs - agoMs, end };
  return managed('beta', { config, keys: keysWith(gamma), lead: { ballot }, ...pieces });
}

test('taking the leader key needs a bid that is not ahead, or a manual failover', () => {
  const lacks = (position: bigint, over: Partial<ClusterKeys> = {}) => {
    const keys = keysWith(gammaWith({ bid: aBid({ position }) }), { leader: null, ...over });
    return lacksQuorumOfBids(managed('beta', { config, keys }), aBid())?.code;
  };
  expect(lacks(0x5000n)).toBeUndefined();
  expect(lacks(0x5001n)).toBe('quorum_commit');
  expect(lacks(0x5001n, manualFailover)).toBeUndefined();
});

describe('the holder of the leader key', () => {
  test.each<[string, View]>([
    ['a vote for its term', holder(voting())],
    ['a key that a Patroni has written since', holder(patroni(term + 1))],
    ['an unchanged key of a Patroni after ttl', holder(patroni(term - 1), 30_000)],
    ['a manual failover', holder(gammaWith(), 0, { keys: keysWith(gammaWith(), manualFailover) })],
    ['a server that is already promoted', holder(gammaWith(), 0, { look: aPrimaryLook() })],
    ['no open ballot', holder(gammaWith(), 0, { lead: { ballot: null } })],
  ])('may begin its term with %s', (_title, view) => expect(lacksQuorumOfVotes(view)).toBeNull());

  test.each<[string, View]>([
    ['a bid but no vote', holder(gammaWith({ bid: aBid() }))],
    ['a vote for another term', holder(voting({ term: term - 1 }))],
    ['a vote that is ahead', holder(voting({ position: 0x5001n }))],
    ['its own server down', holder(voting(), 0, { local: down(null) })],
    ['its own position unknown', holder(voting(), 0, { look: { receivedLsn: null, replayedLsn: null } })],
    ['a key of a Patroni that is not newer than the term', holder(patroni(term), 29_999)],
    ['a Patroni that is ahead', holder(patroni(term + 1, { receiveLsn: 0x5001n }))],
  ])('must wait with %s', (_title, view) => expect(lacksQuorumOfVotes(view)?.code).toBe('quorum_commit'));

  test('gives up after ten seconds without the votes', () => {
    expect(lostBallot(holder(gammaWith(), 9_999))).toBeNull();
    expect(lostBallot(holder(gammaWith(), 10_000))?.code).toBe('quorum_commit');
    expect(lostBallot(holder(voting(), 10_000))).toBeNull();
    expect(lostBallot(managed('beta'))).toBeNull();
  });

  test('waits ttl longer beside a Patroni', () => {
    const ahead = patroni(term + 1, { receiveLsn: 0x5001n });
    expect(lostBallot(holder(ahead, 39_999))).toBeNull();
    expect(lostBallot(holder(ahead, 40_000))?.code).toBe('quorum_commit');
  });
});

describe('a vote', () => {
  const ballot = { term, sinceMs: nowMs, end };
  const gamma = (pieces: Pieces = {}): View =>
    managed('gamma', { config, keys: keysWith(gammaWith()), lead: { ballot }, ...pieces });
  const data = new Map([['gamma', { id: null, position: 0x5001n }]]);

  test('is the end of the WAL that was read in the ballot', () => expect(ownVote(gamma())).toEqual({ term, ...end }));

  test.each<[string, View]>([
    ['without a ballot', gamma({ lead: { ballot: null } })],
    ['before the position is read', gamma({ lead: { ballot: { ...ballot, end: null } } })],
    ['by the holder itself', holder(gammaWith())],
    ['with data of another cluster', gamma({ look: { systemIdentifier: '1' } })],
    [
      'with less WAL than the key sync lists',
      gamma({ keys: keysWith(gammaWith(), { sync: aKey({ ...sync, data }) }) }),
    ],
  ])('is not cast %s', (_title, view) => expect(ownVote(view)).toBeNull());
});
