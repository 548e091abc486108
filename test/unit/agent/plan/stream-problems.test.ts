import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { receivesNoWalBecause } from '../../../../src/manage/view/receives-no-wal.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed } from '../../../support/lead.ts';
import { after, statusKey } from '../../../support/situations.ts';
import { aView } from '../../../support/turns.ts';

describe.each([
  ['observe', aView('beta')],
  ['manage', managed('beta')],
])('with ha: %s, a standby that has reported no_stream', (_mode, start) => {
  const polled = (view: View, look: Partial<ServerLook>, afterMs = 100): View =>
    after(
      view,
      [{ kind: 'look', startedAtMs: view.nowMs + afterMs, look: { ...start.local.look!, ...look } }],
      afterMs,
    );
  const written = (view: View, optime: bigint, index: number): View => {
    const keys = view.consul.keys!;
    const status = { ...statusKey(keys.status!.value!.extras!, { optime }), modifyIndex: index };
    return after(view, [{ kind: 'keys', keys: { ...keys, index, status } }]);
  };
  const isReported = (view: View): boolean => plan(view).problems.some(({ code }) => code === 'no_stream');
  const cut = written(polled(written(start, 0x5000n, 300), { receiver: null }), 0x9000n, 301);
  const starved = polled(cut, { receiver: null }, 26_000);

  test('keeps the problem while new streams deliver nothing', () => {
    const connected = polled(starved, {});
    expect([starved, connected, polled(connected, { receiver: null })].map(isReported)).toEqual([true, true, true]);
  });

  test('is starved also if its first poll came before the first status', () => {
    const early = polled({ ...start, memory: { ...start.memory, lastStatus: null } }, { receiver: null });
    const behind = written(written(early, 0x5000n, 300), 0x9000n, 301);
    expect(receivesNoWalBecause(polled(behind, { receiver: null }, 5_000))).toEqual({ code: 'starved' });
  });

  test('drops the problem when a stream delivers WAL', () => {
    expect(isReported(polled(starved, { receivedLsn: 0x5100n }))).toBe(false);
  });
});

describe("a standby without a stream that has replayed to 0/9000 on the leader's timeline", () => {
  const start = aView('beta');
  const look = { ...start.local.look!, receiver: null, receivedLsn: 0x9000n, replayedLsn: 0x9000n };
  const polled = (view: View, over: Partial<ServerLook> = {}, afterMs = 100): View =>
    after(view, [{ kind: 'look', startedAtMs: view.nowMs + afterMs, look: { ...look, ...over } }], afterMs);
  /** After the leader has published these positions, with that pause before each. */
  const published = (optimes: readonly bigint[], pauseMs = 10_000, over: Partial<ServerLook> = {}): View =>
    optimes.reduce(
      (view, optime) => {
        const keys = view.consul.keys!;
        const index = keys.index + 1;
        const status = { ...statusKey(keys.status!.value!.extras!, { optime }), modifyIndex: index };
        return after(polled(view, over, pauseMs), [{ kind: 'keys', keys: { ...keys, index, status } }]);
      },
      polled(start, over),
    );
  const leaderless = (view: View): View =>
    after(view, [{ kind: 'keys', keys: { ...view.consul.keys!, leader: null } }]);
  const hasDiverged = (view: View): boolean =>
    plan(polled(leaderless(view), view.local.look!)).problems.some(({ code }) => code === 'diverged');
  const below = [0x6000n, 0x7000n, 0x8000n];

  test('has diverged if the leader goes on writing below that, also once the leader is gone', () => {
    const view = published(below);
    expect(plan(view).problems.map(({ code }) => code)).toContain('diverged');
    expect(hasDiverged(view)).toBe(true);
  });

  test('stays diverged when the leader passes it', () => {
    expect(hasDiverged(published([...below, 0xa000n]))).toBe(true);
  });

  test.for<[string, View]>([
    ['two late positions', published(below.slice(1), 20_000)],
    ['positions within a few seconds', published(below, 2_000)],
    ['an unchanged position', published([0x6000n, 0x6000n, 0x6000n, 0x6000n])],
    ['a leader that has reached it', published([0x7000n, 0x8000n, 0x9000n])],
    ['a leader on another timeline', published(below, 10_000, { timeline: 2 })],
    ['positions from before its replay has moved', polled(published(below), { replayedLsn: 0x9100n })],
  ])('is not shown to have diverged by %s', ([, view]) => {
    expect(hasDiverged(view)).toBe(false);
  });
});
