import { describe, expect, test } from 'vitest';
import { saidSlot } from '../../../src/domain/check.ts';
import type { LogicalSlot, SlotVerdict, Verdict } from '../../../src/domain/slot.ts';
import { slotEventsBetween, type ToldSlots, verdictEvents } from '../../../src/report/changes/slot-events.ts';
import { wordsOf } from '../../../src/report/words/wording.ts';
import type { View } from '../../../src/turn/view.ts';
import { after } from '../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  aView,
  because,
  nowMs,
  nowWallMs,
  someKeys,
} from '../../support/turns.ts';

const verdictOf = (slot: string, verdict: Verdict, over: Partial<SlotVerdict> = {}): SlotVerdict => ({
  slot,
  type: 'logical',
  verdict,
  position: 0x3000n,
  ...over,
});
const ready: Verdict = { kind: 'ready' };
const notReady = (reason: string): Verdict => ({ kind: 'not_ready', reason: because(reason) });
const withVerdicts = (...verdicts: SlotVerdict[]): View => aView('beta', { verdicts });

describe('verdicts', () => {
  test.each<[string, View, View, readonly object[]]>([
    [
      'a slot becomes ready',
      withVerdicts(verdictOf('orders', notReady('no snapshot'))),
      withVerdicts(verdictOf('orders', ready)),
      [{ slot: 'orders', from: 'not_ready', to: ready, position: 0x3000n }],
    ],
    [
      'another reason',
      withVerdicts(verdictOf('orders', notReady('no snapshot'))),
      withVerdicts(verdictOf('orders', notReady('no catalog_xmin'))),
      [{ slot: 'orders', from: 'not_ready', to: { kind: 'not_ready', reason: 'no catalog_xmin' } }],
    ],
    [
      'the same reason with another position',
      withVerdicts(verdictOf('orders', { kind: 'ahead', reason: because('at 0/3000') })),
      withVerdicts(verdictOf('orders', { kind: 'ahead', reason: because('at 0/3F00') })),
      [],
    ],
    [
      'only the position moves',
      withVerdicts(verdictOf('orders', ready)),
      withVerdicts(verdictOf('orders', ready, { position: 0x4000n })),
      [],
    ],
    [
      'a slot appears',
      withVerdicts(),
      withVerdicts(verdictOf('orders', ready)),
      [{ slot: 'orders', from: null, to: ready }],
    ],
    [
      'a slot goes away',
      withVerdicts(verdictOf('orders', ready)),
      withVerdicts(),
      [{ slot: 'orders', from: 'ready', to: null }],
    ],
  ])('%s', (_what, before, after, expected) => {
    expect(verdictEvents(verdictEvents(new Map(), before).told, after).events).toMatchObject(expected);
  });

  /** What is said of a slot that is `verdict` at these seconds. */
  const saidOf = (...seconds: readonly (readonly [atSecond: number, verdict: Verdict])[]): readonly string[] => {
    let told: ToldSlots = new Map();
    return seconds.flatMap(([atSecond, verdict]) => {
      const verdicts = [verdictOf('orders', verdict)];
      const { events, told: next } = verdictEvents(told, aView('beta', { nowMs: nowMs + atSecond * 1_000, verdicts }));
      told = next;
      const words = events.map((event) => wordsOf(event, 'beta')).filter(({ level }) => level !== 'debug');
      return words.map(({ level, text }) => `${atSecond} ${level} ${text}`);
    });
  };

  test('a slot that is made within seconds is told when it is ready', () => {
    expect(saidOf([0, notReady('not created yet')], [2, notReady('no snapshot')], [3, ready])).toEqual([
      '3 info Slot orders is ready on beta, after 3 s',
    ]);
  });

  test('a slot that is not ready for a moment is not told', () => {
    expect(saidOf([0, ready], [10, notReady('another timeline')], [12, ready])).toEqual([]);
  });

  test('a server that does not answer for a while says nothing new of its slots', () => {
    const { told } = verdictEvents(new Map(), withVerdicts(verdictOf('orders', ready)));
    const { look, ...local } = aView('beta').local;
    const contact = { kind: 'broken', sinceMs: nowMs, why: 'no' } as const;
    const away = verdictEvents(told, aView('beta', { verdicts: [], local: { ...local, look, contact } }));
    expect(away.events).toEqual([]);
    expect(verdictEvents(away.told, withVerdicts(verdictOf('orders', ready))).events).toEqual([]);
  });

  test('a slot that stays unusable is told, and louder once that is old', () => {
    const why = { kind: 'not_ready', reason: { code: 'not_created' } } as const;
    expect(saidOf([0, ready], [10, why], [16, why], [30, why], [71, why], [900, why], [910, ready])).toEqual([
      '16 info Slot orders is not ready on beta, for 6 s now: it is not created yet',
      '71 warn Slot orders is not ready on beta, for 61 s now: it is not created yet',
      '910 info Slot orders is ready on beta, after 15 min',
    ]);
  });
});

describe('promotion', () => {
  const verdicts = [
    verdictOf('a', ready),
    verdictOf('b', notReady('no snapshot')),
    verdictOf('c', { kind: 'orphan', reason: because('left over') }),
    verdictOf('p', notReady('not created yet'), { type: 'physical' }),
  ];
  const promoted = (timeline: number): View => {
    const view = aView('beta');
    const before = { timeline: timeline - 1, verdicts, published: new Map(), reached: null };
    return { ...view, memory: { ...view.memory, promotion: { timeline, atWallMs: nowWallMs, before } } };
  };

  test('names the logical slots that were followed and not ready', () => {
    expect(slotEventsBetween(aView('beta'), promoted(2))).toEqual([
      { kind: 'promoted', timeline: 2, slots: 3, unready: [saidSlot(verdicts[1]!)] },
    ]);
  });

  test('does not call a copy ready that has gone, or was replaced or invalidated, since the last leader', () => {
    const copy = (name: string, over: Partial<LogicalSlot> = {}) => aLogicalSlot({ name, identity: 'first', ...over });
    const names = ['kept', 'gone', 'replaced', 'invalid'];
    const before = aStandbyLook({ slots: names.map((name) => copy(name)) });
    const slots = [copy('kept'), copy('replaced', { identity: 'second' }), copy('invalid', { walStatus: 'lost' })];
    const remembered = { timeline: 1, verdicts: names.map((name) => verdictOf(name, ready)), published: new Map() };
    const usual = aView('beta');
    const view: View = {
      ...usual,
      consul: { ...usual.consul, keys: someKeys({ leader: null }) },
      local: { ...usual.local, look: before },
      memory: { ...usual.memory, asStandby: { ...remembered, reached: null } },
    };
    const looks = [aStandbyLook({ slots }), aPrimaryLook({ slots, timeline: 2 })];
    const next = after(
      view,
      looks.map((look) => ({ kind: 'look', startedAtMs: nowMs, look })),
    );
    expect(slotEventsBetween(view, next).find(({ kind }) => kind === 'promoted')).toMatchObject({
      unready: names.slice(1).map((slot) => ({ slot })),
    });
  });

  test('is said once', () => {
    expect(slotEventsBetween(promoted(2), promoted(2))).toEqual([]);
    expect(slotEventsBetween(promoted(2), promoted(3))).toHaveLength(1);
  });
});

describe('lost changes', () => {
  const gap = { slot: 'orders', from: 0x2000n, to: 0x3000n, why: 'it was not ready' };
  const withKeys = (over: Parameters<typeof someKeys>[0]): View =>
    aView('beta', { consul: { contact: { kind: 'good', atMs: nowMs }, keys: someKeys(over) } });
  const recorded = withKeys({
    slotHistory: aKey([{ timeline: 2, leader: 'beta', timestamp: '2026-01-02T03:04:05Z', slots: [], gaps: [gap] }]),
  });
  const status = aStatus();
  const lost = new Map([['orders', { from: 0x2000n, why: 'dropped', atWallMs: nowWallMs }]]);
  const open = withKeys({ status: aKey({ ...status, extras: { ...status.extras!, lost } }) });

  test('a recorded gap is said with its range, and old records are not said at the start', () => {
    expect(slotEventsBetween(withKeys({}), recorded)).toContainEqual({ kind: 'slot_lost', gap, isEcho: true });
    expect(slotEventsBetween(recorded, recorded)).toEqual([]);
    expect(slotEventsBetween(null, recorded)).not.toContainEqual(expect.objectContaining({ kind: 'slot_lost' }));
  });

  test('a slot that is lost now is said, also at the start, and once', () => {
    const said = { kind: 'slot_lost', gap: { slot: 'orders', from: 0x2000n, to: null, why: 'dropped' }, isEcho: true };
    expect(slotEventsBetween(withKeys({}), open)).toContainEqual(said);
    expect(slotEventsBetween(null, open)).toContainEqual(said);
    expect(slotEventsBetween(open, open)).toEqual([]);
  });
});
