// For whom, and for how long, an eligible standby waits before it takes the leader key.

import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Key, Member } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import type { Bid } from '../../../../src/domain/lead.ts';
import type { Reason } from '../../../../src/domain/reason.ts';
import { awaitsFormerLeader, planRace } from '../../../../src/manage/plan/race.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aRequest,
  aTerm,
  bidding,
  joined,
  leadConfig,
  managed,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { aKey, aStatus, nowMs } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;
type Others = Readonly<Record<string, Key<Member>>>;
type Changes = Omit<Pieces, 'keys'> & { readonly keys?: Partial<ClusterKeys> };

/** A standby without a stream, `agoMs` after the leader key could first be taken. */
function beta(others: Others, agoMs = 0, { keys, lead, look, ...pieces }: Changes = {}): View {
  const vacant = { sinceMs: nowMs - agoMs, openSinceMs: nowMs - agoMs };
  return managed('beta', {
    keys: vacantKeys({ members: new Map([...membersKey('beta'), ...Object.entries(others)]), ...keys }),
    look: { receiver: null, ...look },
    lead: joined({ vacant }, lead),
    ...pieces,
  });
}

/** Null = it takes the key. */
function waitOf(view: View): Reason | null {
  const intents = planRace(view);
  expect(intents).toHaveLength(1);
  return intents[0]!.kind === 'hold' ? intents[0]!.hold.why : null;
}

const gamma = (bid: Partial<Bid> = {}): Others => ({ gamma: bidding('gamma', bid) });
const patroni = (over: Partial<Member> = {}): Others => ({ gamma: memberKeyOf('gamma', { extras: null, ...over }) });
const stoppedAlpha = { alpha: bidding('alpha', { unfit: 'its server is down' }) };
const behindGamma: Reason = { code: 'others_first', members: ['gamma'] };
const bidOfGamma: Reason = { code: 'bids_awaited', members: ['gamma'] };

/** The former leader has published one byte more than 0/5000. */
function withLaterStatus(view: View): View {
  return { ...view, memory: { ...view.memory, lastStatus: aStatus({ optime: 0x5001n }) } };
}

test('a member takes no part without a session, or while there is a leader', () => {
  expect(planRace(beta({}, 0, { view: { session: { kind: 'none', why: 'expired' } } }))).toEqual([]);
  expect(planRace(managed('beta'))).toEqual([]);
});

test('a member that withholds its bid does not take the key', () => {
  const unfenced = { leader: 'beta', dataTerm: term, index: 100, isObsolete: false };
  expect(waitOf(beta({}, 0, { lead: { unfenced } }))).toEqual({ code: 'former_unfenced', leader: 'beta' });
});

describe('L3: a standby waits', () => {
  const keyDelayed = { lead: { vacant: { isKeyDelayed: true } } };
  const toGamma = { keys: { failover: aRequest({ candidate: 'gamma' }) } };
  const asked: Reason = { code: 'candidate_asked', member: 'gamma' };

  test.each<[string, number, Others, Changes, Reason]>([
    ['a missing bid', 1_000, { gamma: memberKeyOf('gamma') }, {}, bidOfGamma],
    ['a member with an unreadable key', 1_000, { gamma: { ...memberKeyOf('gamma'), value: null } }, {}, bidOfGamma],
    ['a provisional bid', 1_000, gamma({ isProvisional: true }), {}, bidOfGamma],
    ['a better candidate', 2_000, gamma({ priority: 2 }), {}, behindGamma],
    ['a better candidate during a lock delay', 12_000, gamma({ priority: 2 }), keyDelayed, behindGamma],
    ['more WAL', 30_000, gamma({ position: 0x5001n }), {}, behindGamma],
    ['more WAL during a lock delay', 40_000, gamma({ position: 0x5001n }), keyDelayed, behindGamma],
    ['the bid of the requested candidate', 10_000, { gamma: memberKeyOf('gamma') }, toGamma, asked],
    ['a worse candidate that was requested', 10_000, gamma({ position: 0x4000n }), toGamma, asked],
    ['a Patroni that is behind', 5_000, patroni(), {}, bidOfGamma],
    [
      'a Patroni with the same WAL, whatever its priority',
      5_000,
      patroni({ xlogLocation: 0x5000n, tags: { ...noTags, failoverPriority: 2 } }),
      {},
      bidOfGamma,
    ],
    ['a Patroni with more WAL', 15_000, patroni({ xlogLocation: 0x5001n }), {}, behindGamma],
    ['a Patroni on a later timeline', 15_000, patroni({ timeline: 2 }), {}, behindGamma],
    [
      'a Patroni with more WAL that does not know its timeline',
      15_000,
      patroni({ xlogLocation: 0x5001n, timeline: null }),
      { look: { timeline: 2 } },
      behindGamma,
    ],
  ])('for %s: %i ms', (_title, waitMs, others, changes, reason) => {
    expect(waitOf(beta(others, waitMs - 1, changes))).toEqual(reason);
    expect(waitOf(beta(others, waitMs, changes))).toBeNull();
  });

  test.each<[string, Others, Changes]>([
    ['a member whose session has ended', { gamma: { ...memberKeyOf('gamma'), session: null } }, {}],
    ['a better member that is not eligible', gamma({ priority: 2, unfit: 'no' }), {}],
    ['a stopped Patroni', patroni({ xlogLocation: 0x5001n, state: 'stopped' }), {}],
    ['a Patroni that is not a standby', patroni({ xlogLocation: 0x5001n, role: 'demoted' }), {}],
    ['a tagged Patroni', patroni({ xlogLocation: 0x5001n, tags: { ...noTags, nofailover: true } }), {}],
    ['a requested candidate that is gone', {}, toGamma],
    ['a requested candidate that is not eligible', gamma({ unfit: 'no' }), toGamma],
    ['anybody, if it was requested itself', gamma({ position: 0x5001n }), { keys: { failover: aRequest() } }],
  ])('not for %s', (_title, others, changes) => expect(waitOf(beta(others, 0, changes))).toBeNull());

  test('not for a requested candidate that has missed the shutdown of the former leader', () => {
    const view = beta({ ...stoppedAlpha, ...gamma() }, 0, { ...toGamma, look: { receivedLsn: 0x5001n } });
    expect(waitOf(withLaterStatus(view))).toBeNull();
  });

  test('like any other if it was requested, but has missed that shutdown', () => {
    const others = { alpha: bidding('alpha', { position: 0x5001n }) };
    const view = beta(others, 0, { keys: { failover: aRequest() } });
    expect(waitOf(withLaterStatus(view))).toEqual({ code: 'others_first', members: ['alpha'] });
  });

  test('from the end of its own obstacle', () => {
    const readyAgo = (ms: number) =>
      beta(gamma({ priority: 2 }), 9_000, { lead: { vacant: { readySinceMs: nowMs - ms } } });
    expect(waitOf(readyAgo(1_999))).toEqual(behindGamma);
    expect(waitOf(readyAgo(2_000))).toBeNull();
  });

  test('for the Patroni among several better candidates', () => {
    const others = { ...patroni({ xlogLocation: 0x5001n }), delta: bidding('delta', { priority: 2 }) };
    expect(waitOf(beta(others, 14_999))).toEqual({ code: 'others_first', members: ['delta', 'gamma'] });
  });

  test('L4: two seconds for its slots, only under promotion_guard: prefer', () => {
    const unready = (agoMs: number, promotionGuard: 'prefer' | 'off'): View =>
      withLaterStatus(beta({}, agoMs, { config: leadConfig({ promotionGuard }), look: { slots: [] } }));
    expect(waitOf(unready(1_999, 'prefer'))).toEqual({ code: 'better_awaited', unready: 1 });
    expect(waitOf(unready(2_000, 'prefer'))).toBeNull();
    expect(waitOf(unready(0, 'off'))).toBeNull();
  });
});

describe('L8.2: a standby that has not streamed since its start', () => {
  const restarted = (others: Others, agoMs = 0, { lead, ...changes }: Changes = {}): View =>
    beta(others, agoMs, { ...changes, lead: { streamedRun: null, ...lead } });
  const awaited: Reason = { code: 'former_awaited', leader: 'alpha' };
  const worse = { position: 0x4000n, awaitsFormer: false };
  const synchronous = {
    config: leadConfig({ synchronousMode: true }),
    keys: { sync: aKey({ leader: 'alpha', standbys: ['beta'] }) },
  };

  test.each<[string, View]>([
    ['for less than ttl', restarted({}, 29_999)],
    ['that it knows only from the list of terms', restarted({}, 0, { lead: { lastLeader: null } })],
    ['whose server is down', restarted(stoppedAlpha)],
    ['whose bid is provisional', restarted({ alpha: bidding('alpha', { isProvisional: true }) })],
    ['whose bid is from an earlier election', restarted({ alpha: bidding('alpha', { after: term - 1 }) })],
    ['while a worse candidate waits too', restarted(gamma({ ...worse, awaitsFormer: true }))],
    ['although a better candidate does not', restarted(gamma({ ...worse, position: 0x5001n }))],
    ['although an ineligible member does not', restarted(gamma({ ...worse, unfit: 'no' }))],
    ['although a member with a provisional bid does not', restarted(gamma({ ...worse, isProvisional: true }))],
    ['while its own server may accept writes', restarted(gamma(worse), 0, { lead: { mayWriteSinceMs: nowMs } })],
  ])('waits for the former leader %s', (_title, view) => expect(awaitsFormerLeader(view)).toEqual(awaited));

  test.each<[string, View]>([
    ['after ttl', restarted({}, 30_000)],
    ['once that leader has made a final bid', restarted({ alpha: bidding('alpha') })],
    ['once a worse candidate has stopped waiting', restarted(gamma(worse))],
    ['in synchronous mode', restarted({}, 0, synchronous)],
    ['if it was requested', restarted({}, 0, { keys: { failover: aRequest() } })],
    ['if there has been no leader', restarted({}, 0, { keys: { terms: null }, lead: { lastLeader: null } })],
    [
      'if it was that leader',
      restarted({}, 0, { keys: { terms: aKey([aTerm({ leader: 'beta' })]) }, lead: { lastLeader: null } }),
    ],
  ])('does not wait %s', (_title, view) => expect(awaitsFormerLeader(view)).toBeNull());
});

test('a standby that has missed the shutdown in a switchover waits for the former leader, even if it was requested', () => {
  const others = { ...stoppedAlpha, ...gamma({ position: 0x4000n, awaitsFormer: false }) };
  const view = withLaterStatus(beta(others, 0, { keys: { failover: aRequest() } }));
  expect(waitOf(view)).toEqual({ code: 'shutdown_missed', leader: 'alpha' });
});
