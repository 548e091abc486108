import { describe, expect, test } from 'vitest';
import { planAfter } from '../../../../src/agent/plan/next-turn.ts';
import { plan, type Turn } from '../../../../src/agent/plan/plan.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after, done, failed, type Undated, withLook } from '../../../support/situations.ts';
import { aLogicalSlot, aPosition, nowWallMs } from '../../../support/turns.ts';

describe('the plan after an action that it asked for', () => {
  const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
  const behind = withLook('beta', { replayedLsn: 0x5000n, slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n })] });
  const next = ({ view, plan: before }: Turn, learnt: Undated): Turn => {
    const learntAt = { ...learnt, atMs: view.nowMs + 100, wallMs: nowWallMs };
    const seen = after(view, [learnt]);
    return { view: seen, plan: planAfter({ view, plan: before }, seen, learntAt) };
  };
  const begun = (view: View): Turn => next({ view, plan: plan(view) }, { kind: 'started', action: advance });

  test('goes on without it where it has come to what was expected', () => {
    expect(plan(behind).actions).toContainEqual(advance);
    const before = begun(behind);
    const { plan: then, view } = next(before, done(advance, aPosition(0x3000n), 0, before.view.nowMs));
    expect(then.actions).toEqual([]);
    expect(then.member).toBe(before.plan.member);
    expect(then.lookAgain).toEqual(plan(view).lookAgain);
  });

  test.each<[string, Undated]>([
    ['failed', failed(advance)],
    ['has got less far', done(advance, aPosition(0x2900n))],
    ['made a slot usable, or another one not', done(advance, aPosition(0x3000n, { catalogXmin: null }))],
  ])('is made anew after one that %s', (_what, outcome) => {
    const before = begun(behind);
    const then = next(before, outcome);
    expect(then.plan.member).not.toBe(before.plan.member);
    expect(then.plan).toEqual(plan(then.view));
  });

  test('is made anew where something has waited for the end of it', () => {
    const before = begun(behind);
    const waiting = { ...before, plan: { ...before.plan, isComplete: false } };
    expect(next(waiting, done(advance, aPosition(0x3000n))).plan.member).not.toBe(before.plan.member);
  });
});
