import { describe, expect, test } from 'vitest';
import { noTags } from '../../../../src/domain/config.ts';
import type { SlotDrop } from '../../../../src/domain/slot-drop.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { planStandbySlots } from '../../../../src/slots/plan/standby-slots.ts';
import { unknownSlot } from '../../../../src/slots/view/slot-memory.ts';
import { followedSlots } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aConfig,
  actionsOf,
  after,
  done,
  failed,
  holdOf,
  kindsOf,
  later,
  reports,
  statusKey,
  withKeys,
  withLook,
} from '../../../support/situations.ts';
import {
  aKey,
  aLogicalReport,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aPosition,
  aSelf,
  aStandbyLook,
  aView,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

const behind = { slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n })] };
const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;

describe('advancing a slot', () => {
  const cases: readonly (readonly [string, View, boolean])[] = [
    ['that is behind', withLook('beta', behind), true],
    ['that is there already', aView('beta'), false],
    ['that is ahead', withLook('beta', { slots: [aLogicalSlot({ confirmedFlushLsn: 0x3800n })] }), false],
    ['without a position', withLook('beta', { slots: [aLogicalSlot({ confirmedFlushLsn: null })] }), false],
    [
      'that is in use',
      withLook('beta', { slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n, active: true })] }),
      false,
    ],
    [
      'that PostgreSQL keeps itself',
      withLook('beta', { slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n, synced: true })] }),
      false,
    ],
    [
      'that is damaged',
      withLook('beta', { slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n, walOnDisk: false })] }),
      false,
    ],
    ['on another timeline', withLook('beta', { ...behind, timeline: 2 }), false],
    [
      'that is invalidated on the primary',
      withLook('beta', behind, {
        consul: {
          contact: { kind: 'good', atMs: 0 },
          keys: someKeys({
            status: statusKey({ logical: reports(['orders', aLogicalReport({ invalidation: 'wal_removed' })]) }),
          }),
        },
      }),
      false,
    ],
    [
      'of a leader that has not published yet',
      withLook('beta', behind, {
        consul: {
          contact: { kind: 'good', atMs: 0 },
          keys: someKeys({ leader: aKey('alpha', { modifyIndex: 31, session: 's' }) }),
        },
      }),
      false,
    ],
    [
      'while Consul does not answer, to what is known',
      withLook('beta', behind, { consul: { contact: { kind: 'broken', sinceMs: 0, why: '' }, keys: someKeys() } }),
      true,
    ],
    ['before the ledger was read', withLook('beta', behind, { ledger: null }), false],
    ['in pause', withLook('beta', behind, { config: aConfig({ pause: true }) }), true],
  ];
  test.each(cases)('%s', (_name, view, isPlanned) => {
    expect(actionsOf(view, 'advance_logical_slot')).toEqual(isPlanned ? [advance] : []);
  });

  test('the next one waits as long as the last one took, though never very long', () => {
    const view = (tookMs: number) => {
      const lastAdvance = { endedAtMs: nowMs, tookMs, target: 0x2800n, reached: 0x2800n };
      const memory = {
        ...aView('beta').memory,
        slots: new Map([
          [
            'orders',
            {
              protectedFrom: 700,
              protectedSinceLsn: 0x3000n,
              aheadSinceMs: null,
              consumedTo: null,
              reader: null,
              lastAdvance,
            },
          ],
        ]),
      };
      return withLook('beta', behind, { memory });
    };
    expect(kindsOf(view(0))).toContain('advance_logical_slot');
    expect(kindsOf(view(500))).not.toContain('advance_logical_slot');
    expect(kindsOf(later(view(500), 500))).toContain('advance_logical_slot');
    expect(kindsOf(later(view(600_000), 10_000))).toContain('advance_logical_slot');
  });

  test('what was out of reach is tried again only when more is replayed', () => {
    const look = aStandbyLook({ ...behind, replayedLsn: 0x2800n });
    const tried = after(withLook('beta', { ...behind, replayedLsn: 0x2800n }), [
      done(advance, aPosition(0x2800n), 0, nowMs),
      { kind: 'look', startedAtMs: nowMs + 200, look },
    ]);
    expect(kindsOf(tried)).not.toContain('advance_logical_slot');
    expect(holdOf(tried, 'slot orders')).toContain('has not replayed that far');
    const replayed = after(tried, [
      { kind: 'look', startedAtMs: tried.nowMs, look: { ...look, replayedLsn: 0x4000n } },
    ]);
    expect(kindsOf(replayed)).toContain('advance_logical_slot');
  });

  test("S5: one slot's failing advance does not hold up another's", () => {
    const logical = reports(['orders', aLogicalReport()], ['sales', aLogicalReport()]);
    const slots = new Map([
      ['orders', 0x3000n],
      ['sales', 0x3000n],
    ]);
    const local = { slots: [...behind.slots, aLogicalSlot({ name: 'sales', confirmedFlushLsn: 0x2800n })] };
    const view = withLook('beta', local, {
      consul: { contact: { kind: 'good', atMs: 0 }, keys: someKeys({ status: statusKey({ logical }, { slots }) }) },
    });
    expect(
      actionsOf(view, 'advance_logical_slot')
        .map((action) => action.slot)
        .sort(),
    ).toEqual(['orders', 'sales']);
    const stuck = after(view, [{ kind: 'started', action: advance }]);
    expect(actionsOf(stuck, 'advance_logical_slot').map((action) => action.slot)).toEqual(['sales']);
    const broken = after(view, [
      failed(advance),
      { kind: 'look', startedAtMs: nowMs + 200, look: aStandbyLook(local) },
    ]);
    expect(actionsOf(broken, 'advance_logical_slot').map((action) => action.slot)).toEqual(['sales']);
    expect(holdOf(broken, 'advance logical slot:orders')).toContain('it did not work');
  });
});

describe('dropping what nobody follows (S4)', () => {
  test("a subscription's first copy is never followed, whoever lists it: it would be dropped to be made anew", () => {
    const names = ['orders', 'pg_16389_sync_16384_7300000000000000001'];
    const status = statusKey(
      { logical: new Map(names.map((name) => [name, aLogicalReport()])) },
      { slots: new Map(names.map((name) => [name, 0x3000n])) },
    );
    const view = aView('beta', { consul: { ...consul, keys: { ...keys, status } } });
    expect(followedSlots(view)?.map(({ name }) => name)).toEqual(['orders']);
  });

  const config = aConfig({ slots: new Map() });
  const keys = someKeys({ status: statusKey({ logical: new Map() }, { slots: new Map() }) });
  const consul = { contact: { kind: 'good', atMs: 0 } as const, keys };
  const left = (over: Parameters<typeof aLogicalSlot>[0] = {}, view: Partial<View> = {}) =>
    withLook('beta', { slots: [aLogicalSlot(over)] }, { config, consul, ...view });
  const lost = new Map([['orders', { from: 1n, why: '', atWallMs: 0, wasUnprotected: true } as const]]);
  const lostUnprotected = { consul: { ...consul, keys: { ...keys, status: statusKey({ logical: new Map(), lost }) } } };
  const cases: readonly (readonly [string, View, boolean])[] = [
    ['a leftover', left(), true],
    ['a followed slot', aView('beta'), false],
    ['an active one', left({ active: true }), false],
    ['a temporary one', left({ temporary: true }), false],
    [
      'an ignored one',
      left({}, { config: aConfig({ slots: new Map(), ignoreSlots: [{ plugin: 'pgoutput' }] }) }),
      false,
    ],
    ['one that PostgreSQL keeps', left({ synced: true }), false],
    ['drop_extra_slots off', left({}, { config: aConfig({ slots: new Map() }, { dropExtraSlots: false }) }), false],
    ['in pause', left({}, { config: aConfig({ slots: new Map(), pause: true }) }), false],
    ['no configuration was read yet', left({}, { config: null }), false],
    ['there is no leader', left({}, { consul: { ...consul, keys: { ...keys, leader: null } } }), false],
    [
      'the leader has not published in its term',
      left({}, { consul: { ...consul, keys: { ...keys, leader: aKey('alpha', { session: 's', modifyIndex: 31 }) } } }),
      false,
    ],
    [
      'the leader is not a slotkeeper',
      left({}, { consul: { ...consul, keys: { ...keys, status: aKey({ ...keys.status!.value!, extras: null }) } } }),
      false,
    ],
    [
      'Consul does not answer',
      left({}, { consul: { ...consul, contact: { kind: 'broken', sinceMs: 0, why: '' } } }),
      false,
    ],
    [
      'the last copy of a lost slot',
      left(
        {},
        {
          consul: {
            ...consul,
            keys: {
              ...keys,
              status: statusKey({
                logical: new Map(),
                lost: new Map([['orders', { from: 1n, why: '', atWallMs: 0 }]]),
              }),
            },
          },
        },
      ),
      false,
    ],
    ['a lost slot that was never followed', left({}, lostUnprotected), true],
    ['the same, once it is declared', left({}, { ...lostUnprotected, config: aConfig() }), false],
    ['another timeline', withLook('beta', { slots: [aLogicalSlot()], timeline: 2 }, { config, consul }), false],
    [
      'another cluster',
      withLook('beta', { slots: [aLogicalSlot()], systemIdentifier: '99' }, { config, consul }),
      false,
    ],
    ['a physical slot that is not ours', withLook('beta', { slots: [aPhysicalSlot()] }, { config, consul }), false],
  ];
  test.each(cases)('%s', (_name, view, isDropped) => {
    expect(kindsOf(view).includes('drop_slot')).toBe(isDropped);
  });

  describe('while the key config is unreadable', () => {
    const unreadable = { ...consul, keys: { ...keys, config: { ...keys.config!, value: null } } };
    /** The copy is at 0/3000, and the leader has recorded a drop of its name at `from`. */
    const withDropAt = (from: bigint | null): View => {
      const view = left({}, { consul: unreadable });
      const drop: SlotDrop = {
        slot: 'orders',
        type: 'logical',
        state: 'dropped',
        incarnation: 1n,
        from,
        to: from,
        why: '',
      };
      const entry = { timeline: 1, leader: 'alpha', timestamp: '', slots: [], gaps: [], drops: [drop] };
      return { ...view, memory: { ...view.memory, lastSlotHistory: [entry] } };
    };

    test('a copy is dropped if the record of its drop covers its position', () => {
      expect(kindsOf(withDropAt(0x3000n))).toContain('drop_slot');
    });

    test.for<[string, View]>([
      ['no drop is recorded', left({}, { consul: unreadable })],
      ['the record is of an earlier slot of that name', withDropAt(0x2fffn)],
      ['the record has no position', withDropAt(null)],
    ])('a copy is kept if %s', ([, view]) => {
      expect(kindsOf(view)).not.toContain('drop_slot');
      expect(holdOf(view, 'slot orders')).toContain('the key config');
    });
  });

  test('a member tagged nofailover drops nothing while Consul does not answer', () => {
    const self = aSelf('beta', { tags: { ...noTags, nofailover: true } });
    const contact = { kind: 'broken', sinceMs: 0, why: '' } as const;
    expect(kindsOf(left({}, { self }))).toContain('drop_slot');
    expect(kindsOf(left({}, { self, consul: { keys, contact } }))).not.toContain('drop_slot');
  });

  test.each(['nofailover', 'nostream'])('a member tagged %s has none', (tag) => {
    const view = aView('beta', { self: aSelf('beta', { tags: { ...noTags, [tag]: true } }), config: aConfig() });
    expect(actionsOf(view, 'drop_slot')).toEqual([
      { kind: 'drop_slot', slot: 'orders', type: 'logical', role: 'standby', why: 'it is no longer protected' },
    ]);
    expect(holdOf(view, 'slots')).toBe(`this member is tagged ${tag}`);
  });

  test.each([
    ['nofailover', undefined],
    ['nostream', 'gamma, which this member streams from, is tagged nostream'],
  ])('one that streams from a member tagged %s', (tag, why) => {
    const gamma = aMember('gamma', { tags: { ...noTags, [tag]: true } });
    const receiver = { ...aStandbyLook().receiver!, senderHost: 'gamma.test' };
    const keys = { members: new Map([...someKeys().members, ['gamma', aKey(gamma)]]) };
    const consul = { contact: { kind: 'good', atMs: 0 } as const, keys: someKeys(keys) };
    expect(holdOf(withLook('beta', { receiver }, { config: aConfig(), consul }), 'slots')).toBe(why);
  });
});

test('a standby changes no slot while two members report a primary', () => {
  const gamma = aKey(aMember('gamma', { role: 'primary' }), { session: 'session-gamma' });
  const keys = someKeys({ members: new Map([...someKeys().members, ['gamma', gamma]]) });
  const view = withLook('beta', behind, { consul: { contact: { kind: 'good', atMs: 0 }, keys } });
  expect(planStandbySlots(view)).toMatchObject([{ hold: { subject: 'slots', why: { code: 'several_primaries' } } }]);
});

describe('an unusable copy', () => {
  test.for<[string, Partial<LogicalSlot>, boolean]>([
    ['is reported as blocking its replacement while it is in use', { active: true }, true],
    ['is reported so if it is temporary', { temporary: true }, true],
    ['is reported so if PostgreSQL has synchronized it', { synced: true }, true],
    ['is not reported so if the agent can replace it', {}, false],
  ])('%s', ([, over, isBlocking]) => {
    const intents = planStandbySlots(withLook('beta', { slots: [aLogicalSlot({ plugin: 'wal2json', ...over })] }));
    const codes = intents.flatMap((intent) => (intent.kind === 'hold' ? [intent.hold.why.code] : []));
    expect(codes.includes('in_use_before_replacement')).toBe(isBlocking);
  });
});

describe('a consumer that reads the copy', () => {
  test.for<[string, number, boolean, number]>([
    ['is disconnected after 5 s', 5_000, false, 1],
    ['is not disconnected earlier', 4_999, false, 0],
    ['is not disconnected in a pause', 5_000, true, 0],
  ])('%s', ([, readsForMs, pause, count]) => {
    const reader = { isThere: true, sinceMs: nowMs - readsForMs };
    const memory = { ...aView('beta').memory, slots: new Map([['orders', { ...unknownSlot, reader }]]) };
    const look = { versionNum: 160_014, slots: [aLogicalSlot({ active: true })] };
    expect(actionsOf(withLook('beta', look, { memory, config: aConfig({ pause }) }), 'end_reader')).toHaveLength(count);
  });
});

test('a standby says why it does nothing', () => {
  expect(holdOf(withKeys('beta', { leader: null }), 'slots')).toContain("the primary's slots are unknown");
  expect(holdOf(withLook('beta', { timeline: 2 }), 'slots')).toBe('this standby is on timeline 2, the primary on 1');
});
