// What a member publishes for an election. `race-turns.test.ts` has the waits before it takes the leader key.

import { describe, expect, test } from 'vitest';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import { needsFinalLook, ownBid, ownCandidacy } from '../../../../src/manage/plan/race.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aBid, down, joined, managed, membersKey, term, vacantKeys } from '../../../support/lead.ts';
import { failuresOf } from '../../../support/situations.ts';
import { aPrimaryLook, aStandbyLook, nowMs } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

/** A standby without a stream, `agoMs` after the leader key became vacant. */
function beta(agoMs: number, { lead, look, ...pieces }: Pieces = {}, keys: Partial<ClusterKeys> = {}): View {
  const vacant = { sinceMs: nowMs - agoMs, openSinceMs: nowMs - agoMs };
  return managed('beta', {
    keys: vacantKeys(keys),
    look: { receiver: null, ...look },
    lead: joined({ vacant }, lead),
    ...pieces,
  });
}

const tagged: Pieces = { self: { tags: { ...noTags, nofailover: true } } };
const unfenced = { leader: 'beta', dataTerm: term, index: 100, isObsolete: false };

describe('a bid', () => {
  test('has the timeline and the furthest position of the standby', () => {
    expect(ownBid(beta(0, { look: { timeline: 2 } }))).toEqual({ ...aBid({ timeline: 2 }), awaitsFormer: false });
  });

  test('says whether the member waits for the former leader', () => {
    expect(ownBid(beta(0, { lead: { streamedRun: null } }))?.awaitsFormer).toBe(true);
  });

  test('of a stopped server is final, and has no position', () => {
    const bid = ownBid(beta(0, { local: { ...down(null), lookedAtMs: nowMs - 1_000 } }));
    expect(bid).toMatchObject({ position: 0n, isProvisional: false, unfitCode: 'server_down' });
  });

  test.each<[string, View]>([
    ['while there is a leader', managed('beta')],
    ['with ha: observe', beta(0, { self: { ha: 'observe' } })],
    ['while the server may accept writes', beta(0, { lead: { mayWriteSinceMs: nowMs } })],
    ['by a host that has replaced an unfenced leader', beta(0, { lead: { unfenced } })],
  ])('is not made %s', (_title, view) => expect(ownBid(view)).toBeNull());
});

describe('L3.8: a bid is final', () => {
  const lookedAgo = (agoMs: number): Pieces => ({ local: { lookedAtMs: nowMs - agoMs } });

  test.each<[string, View, boolean]>([
    ['a poll at the end of the stream', beta(500, lookedAgo(100)), true],
    ['a poll before the end of the stream', beta(500, lookedAgo(101)), false],
    ['a poll at the start of the vacancy', beta(50, lookedAgo(50)), true],
    ['a poll before the vacancy', beta(50, lookedAgo(51)), false],
  ])('only if the last poll began after both the stream and the term ended: %s', (_title, view, isFinal) => {
    expect(ownBid(view)?.isProvisional).toBe(!isFinal);
    expect(needsFinalLook(view)).toBe(!isFinal);
  });

  test('during a stream only after the lease of the former leader, and no extra poll is due for it', () => {
    const streaming = (openSinceMs: number | null): View =>
      managed('beta', { keys: vacantKeys(), lead: { vacant: { openSinceMs } } });
    expect(ownBid(streaming(null))?.isProvisional).toBe(true);
    expect(ownBid(streaming(nowMs))?.isProvisional).toBe(false);
    expect(needsFinalLook(streaming(null))).toBe(false);
    expect(needsFinalLook(managed('beta', { look: { receiver: null } }))).toBe(false);
  });

  test('after a restarted standby has replayed its own WAL, has paused, or has had twice ttl', () => {
    const look = { replaysOwnWal: true } as const;
    expect(ownBid(beta(59_999, { look }))?.isProvisional).toBe(true);
    expect(ownBid(beta(60_000, { look }))?.isProvisional).toBe(false);
    expect(ownBid(beta(0, { look: { ...look, replayPaused: true } }))?.isProvisional).toBe(false);
  });
});

describe('an overdue takeover', () => {
  test('is reported after four seconds, by an eligible member only', () => {
    expect(ownBid(beta(3_999))?.waits).toBeUndefined();
    expect(ownBid(beta(4_000))?.waits).toBe('Consul has not granted the leader key yet');
    expect(ownBid(beta(4_000, tagged))?.waits).toBeUndefined();
  });

  test('is reported with the obstacle, or else with the last error from Consul', () => {
    const view = { failures: failuresOf([['acquire_leader', { message: 'permission denied' }]]) };
    const members = membersKey('alpha', 'beta');
    expect(ownBid(beta(4_000, { view }))?.waits).toBe('permission denied');
    expect(ownBid(beta(4_000, { view }, { members }))?.waits).toBe('the former leader alpha may still accept writes');
  });

  test('is reported in the candidacy of a member that withholds its bid', () => {
    expect(ownCandidacy(beta(4_000, { lead: { unfenced } }))?.waits).toContain('beta');
  });
});

describe('a candidacy', () => {
  test('says whether a standby could take over, and names no obstacle on the leader', () => {
    expect(ownCandidacy(managed('beta'))).toEqual({ unfit: null });
    expect(ownCandidacy(managed('beta', tagged))?.unfitCode).toBe('tagged_nofailover');
    expect(ownCandidacy(managed('alpha'))).toEqual({ unfit: null });
  });

  test('is not published with ha: observe, nor beside a bid', () => {
    expect(ownCandidacy(managed('beta', { self: { ha: 'observe' } }))).toBeNull();
    expect(ownCandidacy(beta(0))).toBeNull();
  });

  test('reports recovery_min_apply_delay on a standby only', () => {
    const delayed = ({ settings } = aStandbyLook()): Pieces => ({
      look: { settings: { ...settings, delaysReplay: true } },
    });
    expect(ownCandidacy(managed('beta', delayed()))?.delaysReplay).toBe(true);
    expect(ownCandidacy(managed('alpha', delayed(aPrimaryLook())))?.delaysReplay).toBeUndefined();
  });
});
