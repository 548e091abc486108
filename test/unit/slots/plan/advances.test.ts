import { describe, expect, test } from 'vitest';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { templateName } from '../../../../src/domain/template.ts';
import { allowanceLeft } from '../../../../src/slots/view/allowance.ts';
import { unknownSlot } from '../../../../src/slots/view/slot-memory.ts';
import type { View } from '../../../../src/turn/view.ts';
import { actionsOf, after, done, later, statusKey, withLook } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalReport,
  aLogicalSlot,
  aPosition,
  aView,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

const mb = 1_000_000n;
const names = ['a', 'b', 'c', 'd'];
const start = 1_000n * mb;

/** A standby with ready copies that restart at `start`. `a` was advanced last, and `d` first. */
function standby({
  span = 150n * mb,
  restartOnPrimary = start,
  paidUntilMs = -Infinity,
  keys = {},
  more = [] as LogicalSlot[],
  versionNum = 150018,
} = {}): View {
  const usual = aView('beta');
  const end = start + span;
  const logical = new Map(names.map((name) => [name, aLogicalReport({ restartLsn: restartOnPrimary })]));
  const status = statusKey({ logical, templateLsn: end }, { slots: new Map(names.map((name) => [name, end])) });
  const slots = names.map((name) => aLogicalSlot({ name, restartLsn: start, confirmedFlushLsn: start + 1n }));
  const memories = names.map((name, index) => {
    const lastAdvance = { endedAtMs: nowMs - 1_000 * (index + 1), tookMs: 1, target: start + 1n, reached: start + 1n };
    return [name, { ...usual.memory.slots.get('orders')!, lastAdvance }] as const;
  });
  const known = usual.ledger!.slots.get('orders')!;
  return withLook(
    'beta',
    { slots: [...slots, ...more], receivedLsn: end, replayedLsn: end, versionNum },
    {
      consul: { contact: { kind: 'good', atMs: nowMs }, keys: someKeys({ status, ...keys }) },
      ledger: aLedger('beta', { slots: new Map(names.map((name) => [name, known])), clusterSlots: names }),
      memory: { ...usual.memory, slots: new Map(memories), marksTimeline: 1, readsPaidUntilMs: paidUntilMs },
    },
  );
}

const advancesOf = (view: View) => actionsOf(view, 'advance_logical_slot');
const advanced = (view: View) => advancesOf(view).map(({ slot }) => slot);
const inDebt = { paidUntilMs: nowMs + 20_000 };
const started = (view: View) =>
  after(
    view,
    advancesOf(view).map((action) => ({ kind: 'started', action })),
    0,
  );

describe('an advance that cannot move restart_lsn', () => {
  test('is made at once while it is cheap', () => {
    const view = standby({ span: 2n * mb });
    expect(view.verdicts.map(({ verdict }) => verdict.kind)).toEqual(['ready', 'ready', 'ready', 'ready']);
    expect(advanced(view)).toEqual(names);
  });

  test('waits for the allowance, and the copy that has waited longest goes first', () => {
    expect(advanced(standby())).toEqual(['d', 'c']);
    expect(advanced(started(standby()))).toEqual([]);
    expect(advanced(later(started(standby()), 2_600))).toEqual(['b']);
  });

  test('is paid in full, however long it is', () => {
    const view = started(standby({ span: 4_200n * mb }));
    expect([...view.running.keys()]).toEqual(['slot:d']);
    expect(allowanceLeft(later(view, 99_000))).toBeLessThan(0n);
    expect(allowanceLeft(later(view, 101_000))).toBeGreaterThan(0n);
  });

  test('does not wait once a switchover is due', () => {
    const request = { leader: 'alpha', candidate: 'beta', scheduledAt: null, force: false };
    const scheduled = { ...request, scheduledAt: '2030-01-01T00:00:00Z' };
    expect(advanced(standby({ ...inDebt, keys: { failover: aKey(request) } }))).toEqual(names);
    expect(advanced(standby({ ...inDebt, keys: { failover: aKey(scheduled) } }))).toEqual([]);
  });

  test('does not wait if the copy needs it to become ready', () => {
    const view = standby(inDebt);
    const slots = new Map(view.ledger!.slots).set('b', { ...view.ledger!.slots.get('b')!, decodable: false });
    expect(advanced(later({ ...view, ledger: { ...view.ledger!, slots } }, 0))).toEqual(['b']);
  });

  test("does not wait if the copy's last read is too old, which takes longer after a long read", () => {
    const view = standby({ paidUntilMs: nowMs + 3_600_000 });
    const known = view.memory.slots.get('a')!;
    const lastAdvance = { ...known.lastAdvance!, readBytes: 1_000n * mb };
    const slots = new Map(view.memory.slots).set('a', { ...known, lastAdvance });
    const afterLongRead = { ...view, memory: { ...view.memory, slots } };
    expect(advanced(later(afterLongRead, 30_000))).toEqual(['b', 'c', 'd']);
    expect(advanced(later(afterLongRead, 100_000))).toEqual(names);
  });
});

describe('an advance that can move restart_lsn', () => {
  const moved = { restartOnPrimary: start + 100n * mb };

  test('never waits for the allowance', () => {
    expect(advanced(standby({ ...moved, ...inDebt }))).toEqual(names);
  });

  test('leaves a debt of at most half a minute', () => {
    const view = started(standby({ ...moved, span: 1_000n * mb }));
    expect(allowanceLeft(later(view, 29_000))).toBeLessThan(0n);
    expect(allowanceLeft(later(view, 31_000))).toBeGreaterThan(0n);
  });

  test('is repeated only while that brings restart_lsn nearer to that of the primary', () => {
    const view = standby({ ...moved, ...inDebt });
    const [first] = advancesOf(view);
    const partly = (restartLsn: bigint) =>
      after(view, [done({ ...first!, target: start + 2n }, aPosition(start + 2n, { restartLsn }), 0, nowMs)]);
    expect(advanced(partly(start + 1n))).toContain('a');
    expect(advanced(partly(start))).not.toContain('a');
  });
});

describe('an advance that stopped short of its target', () => {
  const view = standby(inDebt);
  const stoppedAt = (position: bigint, target: bigint) => {
    const action = { kind: 'advance_logical_slot', slot: 'a', database: 'shop', target } as const;
    return after(view, [done(action, aPosition(position, { restartLsn: start }), 0, nowMs)]);
  };

  test('is completed without the allowance, but only to that target', () => {
    const target = start + 100n * mb;
    expect(advancesOf(stoppedAt(start + 90n * mb, target))).toMatchObject([{ slot: 'a', target }]);
    expect(advanced(stoppedAt(target, target))).toEqual([]);
  });

  test('waits until replay has reached that target', () => {
    expect(advanced(stoppedAt(start + 90n * mb, start + 151n * mb))).toEqual([]);
  });
});

test('a copy is not ahead because its consumer confirmed more after a promotion that no look has shown', () => {
  const view = standby();
  const [action] = advancesOf(view);
  const result = aPosition(action!.target + mb, { restartLsn: start });
  const { verdicts, memory } = after(view, [done({ ...action!, catchUp: 'standby' }, result, 0, nowMs)]);
  expect(verdicts.map(({ verdict }) => verdict.kind)).toEqual(['ready', 'ready', 'ready', 'ready']);
  expect(memory.asStandby?.verdicts).toEqual(verdicts);
});

describe('the template', () => {
  const name = templateName('shop');
  const template = aLogicalSlot({ name, restartLsn: start, confirmedFlushLsn: start + 1n });
  const isAdvanced = (options: Parameters<typeof standby>[0], agoMs: number, last = {}): boolean => {
    const view = standby({ ...options, more: [template], versionNum: 180000 });
    const lastAdvance = { endedAtMs: nowMs - agoMs, tookMs: 1, target: start + 1n, reached: start + 1n, ...last };
    const slots = new Map(view.memory.slots).set(name, { ...unknownSlot, lastAdvance });
    return advanced({ ...view, memory: { ...view.memory, slots } }).includes(name);
  };

  test('shares the allowance, unless its restart_lsn can move', () => {
    expect(isAdvanced({}, 2_000)).toBe(true);
    expect(isAdvanced(inDebt, 2_000)).toBe(false);
    expect(isAdvanced({ ...inDebt, restartOnPrimary: start + mb }, 2_000)).toBe(true);
  });

  test('keeps moving while no consumer does, and more rarely behind an open transaction', () => {
    const unmoved = { unmovedDespite: start, readBytes: 1_000n * mb };
    expect(isAdvanced(inDebt, 20_000)).toBe(true);
    expect(isAdvanced(inDebt, 20_000, unmoved)).toBe(false);
    expect(isAdvanced(inDebt, 100_000, unmoved)).toBe(true);
  });
});
