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
