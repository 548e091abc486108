import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../../src/agent/plan/outlook-words.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import { bidToJson, readBid } from '../../../../src/consul/codec/lead.ts';
import type { Key, Member } from '../../../../src/domain/cluster.ts';
import { ownBid, ownCandidacy } from '../../../../src/manage/plan/race.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aBid, bidding, managed, managedKeys, membersKey, term, vacantKeys } from '../../../support/lead.ts';
import { after, kindsOf, later } from '../../../support/situations.ts';
import { aKey, nowMs } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

const keysWith = (gamma: Key<Member>) => vacantKeys({ members: new Map([...membersKey('beta'), ['gamma', gamma]]) });
const acquires = (view: View): boolean => kindsOf(view).includes('acquire_leader');
const restarted = { lead: { streamedRun: null } };

function beta(gamma: Key<Member>, agoMs: number, { lead, look }: Pieces = {}): View {
  const vacant = { sinceMs: nowMs - agoMs, after: term, openSinceMs: nowMs - agoMs };
  return managed('beta', { keys: keysWith(gamma), look: { receiver: null, ...look }, lead: { ...lead, vacant } });
}

describe('after a wait', () => {
  test('turns start again when Consul is back', () => {
    const away = after(beta(bidding('gamma', { priority: 2 }), 9_000), [{ kind: 'consul_trouble', why: 'no leader' }]);
    const back = after(away, [{ kind: 'consul_contact' }]);
    expect([acquires(back), acquires(later(back, 2_000))]).toEqual([false, true]);
  });

  test('the better member stops waiting for the former leader when a worse one does', () => {
    const worse = (awaitsFormer: boolean) => bidding('gamma', { position: 0x4000n, awaitsFormer });
    expect(acquires(beta(worse(true), 5_000, restarted))).toBe(false);
    expect(acquires(beta(worse(false), 5_000, restarted))).toBe(true);
  });

  test('a position is provisional while a restarted server replays its own WAL', () => {
    const look = { replaysOwnWal: true } as const;
    expect(ownBid(beta(bidding('gamma'), 31_000, { look }))?.isProvisional).toBe(true);
    expect(ownBid(beta(bidding('gamma'), 60_000, { look }))?.isProvisional).toBe(false);
  });
});

describe('a delayed replay', () => {
  test('loses to a current standby, but not at the price of WAL', () => {
    const paused = { look: { replayPaused: true } };
    expect(acquires(beta(bidding('gamma'), 0, paused))).toBe(false);
    expect(acquires(beta(bidding('gamma', { position: 0x4000n }), 0, paused))).toBe(true);
  });

  test('is reported when received WAL has waited for three seconds', () => {
    const looked = (view: View, replayedLsn: bigint): View =>
      after(view, [
        { kind: 'look', startedAtMs: view.nowMs, look: { ...view.local.look!, receivedLsn: 0x50000n, replayedLsn } },
      ]);
    const burst = looked(managed('beta'), 0x5000n);
    const stuck = looked(later(burst, 3_000), 0x6000n);
    const reports = [burst, stuck, looked(stuck, 0x50000n)].map((view) => ownCandidacy(view)?.replay);
    expect(reports).toEqual([undefined, 'behind', undefined]);
  });

  test('gets no promise of a takeover time', () => {
    const members = new Map([...membersKey('alpha'), ['gamma', bidding('gamma', { replay: 'paused' })]]);
    const outlook = outlookOf(managedKeys({ members }));
    expect(outlook).toMatchObject({ successor: 'gamma', takesOverMs: null });
    expect(sayOutlook(outlook)).toContain('gamma takes over after replaying its WAL (replay is paused on gamma)');
  });
});

describe('a leader in failsafe mode', () => {
  const failsafeLeader = { name: 'alpha', connUrl: 'postgres://alpha:5432/postgres' };

  test('is reported as writable after its keys have expired', () => {
    const failsafe = aKey(new Map([['alpha', 'http://alpha:8008/patroni']]));
    const outlook = outlookOf({ ...keysWith(bidding('gamma', { failsafeLeader })), failsafe });
    expect(outlook).toMatchObject({ isWritable: true, successor: null });
    expect(sayOutlook(outlook)).toMatch(/^alpha cannot reach Consul and remains the primary/);
  });

  test('survives the encoding of a bid', () => {
    const bid = aBid({ failsafeLeader, replay: 'behind', awaitsFormer: false });
    expect(readBid(bidToJson(bid), () => expect.fail('unreadable'))).toEqual(bid);
  });
});
