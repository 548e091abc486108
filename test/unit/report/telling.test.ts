import { expect, test } from 'vitest';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { tellTurns } from '../../../src/report/changes/telling.ts';
import { wordsOf } from '../../../src/report/words/wording.ts';
import { aKey, aStatus, aTurn, nowMs, nowWallMs, someKeys } from '../../support/turns.ts';

test('the loss of a slot wakes people once, also when a new leader writes it down anew; then they are told where it ends', () => {
  const tell = tellTurns();
  const said = (keys: ClusterKeys): readonly string[] => {
    const turn = aTurn('alpha', { view: { consul: { contact: { kind: 'good', atMs: nowMs }, keys } } });
    return tell({ ...turn, learnt: { kind: 'tick', atMs: nowMs, wallMs: nowWallMs } })
      .filter(({ kind }) => kind === 'slot_lost')
      .map((event) => wordsOf(event, 'alpha').level);
  };
  const status = aStatus();
  const lost = new Map([['orders', { from: 0x2000n, why: 'dropped', atWallMs: nowWallMs }]]);
  const open = someKeys({ status: aKey({ ...status, extras: { ...status.extras!, lost } }) });
  const gap = { slot: 'orders', from: 0x2000n, to: 0x3000n, why: 'dropped' };
  const entry = { timeline: 2, leader: 'alpha', timestamp: '2026-01-02T03:04:05Z', slots: [], gaps: [gap] };
  const closed = someKeys({ slotHistory: aKey([entry]) });
  expect([someKeys(), open, someKeys(), open, closed].map(said)).toEqual([[], ['error'], [], [], ['info']]);
});
