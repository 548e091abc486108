import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { standsDespiteAdvances } from '../../../../src/agent/plan/rounds.ts';
import { statusTokens, untilTokenMs } from '../../../../src/agent/view/memory.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { templateName } from '../../../../src/domain/template.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import { waitsForSnapshot } from '../../../../src/slots/view/templates.ts';
import type { View } from '../../../../src/turn/view.ts';
import { type ManySlots, withManySlots } from '../../../support/many-slots.ts';
import { actionsOf, after, done, failed, later, statusKey, type Undated } from '../../../support/situations.ts';
import { aLogicalSlot, aPosition, nowMs, nowWallMs } from '../../../support/turns.ts';

const behind: ManySlots = { member: 'beta', slot: { confirmedFlushLsn: 0x2800n } };
const native: ManySlots = { member: 'beta', versionNum: 170_002, report: { failover: true } };

function batch(parts: readonly Undated[]): Undated {
  return { kind: 'batch', parts: parts.map((part) => ({ ...part, atMs: nowMs, wallMs: nowWallMs })) };
}

/** How often `work` reads a property of a slot, a declaration or a report. Unlike a time, this does not depend on the machine. */
function readsOf(count: number, situation: ManySlots, work: (view: View) => unknown): number {
  let reads = 0;
  const get = (target: object, name: string | symbol): unknown => {
    reads += 1;
    return Reflect.get(target, name);
  };
  const view = withManySlots(count, situation, <T extends object>(each: T) => new Proxy<T>(each, { get }));
  reads = 0;
  work(view);
  return reads;
}

describe('four times as many slots take four times the work', () => {
  const turn = (view: View): unknown =>
    plan(after(view, [{ kind: 'look', startedAtMs: nowMs, look: { ...view.local.look! } }]));

  test.each<[string, ManySlots]>([
    ['a standby whose copies are behind', behind],
    ['a standby that lacks copies', { member: 'beta', present: 'half' }],
    ['a standby that needs file copies', { member: 'beta', present: 'half', versionNum: 150_018 }],
    ['a standby with invalidated copies', { member: 'beta', slot: { walStatus: 'lost' } }],
    ['a standby with leftover copies', { member: 'beta', published: 'none', declared: 'none' }],
    ['a standby with native synchronization', { ...native, slot: { synced: true, failover: true } }],
    ['a standby that changes to native synchronization', native],
    ['a primary', { member: 'alpha', versionNum: 170_002 }],
    ['a primary that creates slots', { member: 'alpha', present: 'half', published: 'none' }],
    ['a primary that has lost slots', { member: 'alpha', present: 'half' }],
    ['a primary with invalidated slots', { member: 'alpha', slot: { walStatus: 'lost' } }],
    ['a primary whose slots are retiring', { member: 'alpha', declared: 'none' }],
  ])('on %s', (_what, situation) => {
    expect(readsOf(200, situation, turn) / readsOf(50, situation, turn)).toBeLessThan(4.3);
  });
});

test('a batch gives the same view as its observations one by one', () => {
  const view = later(withManySlots(8, behind), 0);
  const advances = actionsOf(view, 'advance_logical_slot');
  expect(advances).toHaveLength(8);
  const starts = advances.map((action): Undated => ({ kind: 'started', action }));
  const ends = advances.map((action, index) =>
    index === 3 ? failed(action) : done(action, aPosition(0x3000n - BigInt(index))),
  );
  expect(after(view, [batch(starts)], 0)).toEqual(after(view, starts, 0));
  expect(after(view, [batch(starts), batch(ends)], 0)).toEqual(after(view, [...starts, ...ends], 0));
});

test.each(['alpha', 'beta'] as const)('on %s, unchanged verdicts keep their objects', (member) => {
  const view = later(withManySlots(3, { member }), 0);
  expect(later(view, 10).verdicts).toBe(view.verdicts);
  const look = view.local.look!;
  const slots = look.slots.map((slot, at) => (at === 1 ? { ...slot, walStatus: 'lost' as const } : slot));
  const { verdicts } = after(view, [{ kind: 'look', startedAtMs: nowMs, look: { ...look, slots } }]);
  expect(verdicts.map((found, at) => found === view.verdicts[at])).toEqual([true, false, true]);
  expect(verdicts[1]?.verdict.kind).toBe('lost');
});

describe('copies of the template', () => {
  const lacking = withManySlots(600, { member: 'beta', present: 'half' });
  const template = aLogicalSlot({ name: templateName('shop'), confirmedFlushLsn: 0x2800n });
  const seeing = (view: View, ...more: readonly LogicalSlot[]): View => {
    const look = { ...view.local.look!, slots: [...view.local.look!.slots, ...more] };
    return after(view, [{ kind: 'look', startedAtMs: view.nowMs, look }], 0);
  };
  const view = seeing(lacking, template);
  const copies = actionsOf(view, 'copy_from_template');
  const starts = copies.slice(0, 100).map((action): Undated => ({ kind: 'started', action }));

  test('start at once, also while others are running', () => {
    expect(copies).toHaveLength(300);
    expect(actionsOf(after(view, [batch(starts)], 0), 'copy_from_template')).toHaveLength(200);
  });

  /** The consumers are at `position`, and the limit for the template is a little further. */
  const publishing = (of: View, position: bigint, report: object = {}): View => {
    const { keys } = of.consul;
    const { extras, slots } = keys!.status!.value!;
    const logical = new Map([...extras!.logical].map(([name, known]) => [name, { ...known, ...report }]));
    const status = statusKey(
      { logical, templateLsn: position + 0x100n },
      { slots: new Map([...slots.keys()].map((name) => [name, position])) },
    );
    return after(of, [{ kind: 'keys', keys: { ...keys!, status } }], 0);
  };
  const templateAdvance = (of: View) =>
    actionsOf(of, 'advance_logical_slot').find(({ slot }) => slot === template.name)!;

  test('wait for one advance of a template that is far behind, however it ends', () => {
    const far = publishing(view, 0x900_0000n);
    const action = templateAdvance(far);
    const running = after(far, [{ kind: 'started', action }]);
    const ends = [done(action, aPosition(0x3000n), 0, running.nowMs), failed(action)].map((end) =>
      after(running, [end]),
    );
    expect([far, running, ...ends].map((each) => actionsOf(each, 'copy_from_template').length)).toEqual([
      0, 0, 300, 300,
    ]);
  });

  test('that an earlier run left unrecorded hold the template, so that replacing them needs no restart', () => {
    const copied = seeing(withManySlots(2, behind), template);
    const unrecorded = publishing(copied, 0x3000n, { incarnation: 0x3000n, restartLsn: 0x2f00n });
    expect([publishing(copied, 0x3000n), unrecorded].map((each) => templateAdvance(each).target)).toEqual([
      0x3100n,
      0x3000n,
    ]);
  });

  test('give the same view in a batch as one by one', () => {
    const ends = copies.slice(0, 5).map((action, at) => (at === 3 ? failed(action) : done(action, 0x3000n)));
    expect(after(view, [batch(starts), batch(ends)], 0)).toEqual(after(view, [...starts, ...ends], 0));
  });

  test('ask the primary for no snapshot while they are running', () => {
    const [first] = copies;
    const copy = aLogicalSlot({ name: first!.slot, snapshotOnDisk: false, startsWithoutSnapshot: null });
    const running = seeing(after(view, [batch(starts)], 0), copy);
    expect(waitsForSnapshot(running)).toBe(false);
    expect(waitsForSnapshot(after(running, [failed(first!)]))).toBe(true);
  });
});

test('all advances start at once, creations in waves of 256', () => {
  expect(actionsOf(withManySlots(200, behind), 'advance_logical_slot')).toHaveLength(200);
  const view = withManySlots(600, { member: 'alpha', present: 'half', published: 'none', versionNum: 150_018 });
  const creations = actionsOf(view, 'create_logical_slot');
  expect(creations).toHaveLength(256);
  const busy = (count: number): View =>
    after(view, [batch(creations.slice(0, count).map((action) => ({ kind: 'started', action })))]);
  expect(actionsOf(busy(62), 'create_logical_slot')).toHaveLength(0);
  expect(actionsOf(busy(16), 'create_logical_slot')).toHaveLength(240);
});

test('during a round the plan stands, and further advances wait for at most three seconds', () => {
  const view = later(withManySlots(40, behind), 0);
  const first = actionsOf(view, 'advance_logical_slot').slice(0, 20);
  const busy = after(view, [batch(first.map((action) => ({ kind: 'started', action })))], 0);
  expect(actionsOf(busy, 'advance_logical_slot')).toHaveLength(0);
  expect(standsDespiteAdvances(busy, [], [])).toBe(1_000);
  expect(standsDespiteAdvances({ ...busy, session: { kind: 'none', why: 'expired' } }, [], [])).toBe(0);
  expect(actionsOf(later(busy, 3_000), 'advance_logical_slot')).toHaveLength(20);
});

test('the next wave of creations waits for the ledger, so that status is published in between', () => {
  const view = withManySlots(200, { member: 'alpha', present: 'half', published: 'none', versionNum: 150_018 });
  const unsaved = { ...view, savedLedger: { ...view.ledger!, slots: new Map() } };
  expect(actionsOf(unsaved, 'create_logical_slot')).toHaveLength(0);
  const [save] = actionsOf(unsaved, 'save_ledger');
  expect(actionsOf(after(unsaved, [failed(save!)]), 'create_logical_slot')).toHaveLength(100);
});

test('templates stay behind a slot that the poll has left out', () => {
  const view = withManySlots(2, { member: 'alpha' });
  const look = { ...view.local.look!, leftOutFrom: 0x2000n };
  expect(wantedStatus(after(view, [{ kind: 'look', startedAtMs: view.nowMs, look }]))?.extras?.templateLsn).toBe(
    0x2000n,
  );
});

test('templates stay behind a new slot while others may be copied from it', () => {
  const view = withManySlots(2, { member: 'alpha', slot: { confirmedFlushLsn: 0x3000n } });
  const limit = (of: View): unknown => wantedStatus(of)?.extras?.templateLsn;
  const action = {
    kind: 'create_logical_slot',
    slot: 'slot_0000',
    database: 'shop',
    plugin: 'pgoutput',
    failover: false,
  } as const;
  const running = after(view, [{ kind: 'started', action }]);
  const ended = after(running, [done(action, 0x3000n)]);
  const seen = after(ended, [{ kind: 'look', startedAtMs: ended.nowMs, look: view.local.look! }]);
  expect([running, ended, seen].map(limit)).toEqual([0x3000n, 0x3000n, view.local.look!.currentLsn]);
});

test.each([
  [1, 10],
  [100, 5],
  [1_000, 1],
])('after a rest, %i slots allow a burst of %i writes', (count, writes) => {
  expect(statusTokens({ ...withManySlots(count, { member: 'alpha' }), nowMs: nowMs + 60_000 })).toBe(writes);
});

test.each([
  [1, 2_000],
  [1_000, 2_000],
])('the positions of %i moving slots are published every %i ms', (count, everyMs) => {
  const view = withManySlots(count, { member: 'alpha' });
  expect(untilTokenMs({ ...view, memory: { ...view.memory, statusBudget: { tokens: -1, atMs: nowMs } } })).toBe(
    everyMs,
  );
});
