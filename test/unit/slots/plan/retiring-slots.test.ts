import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { boundSlotHistory } from '../../../../src/consul/codec/history.ts';
import type { ClusterKeys, SlotHistoryEntry, StatusExtras } from '../../../../src/domain/cluster.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import type { SlotDrop } from '../../../../src/domain/slot-drop.ts';
import type { Slot } from '../../../../src/domain/slot.ts';
import { retirementReport } from '../../../../src/slots/plan/retiring-slots.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import type { View } from '../../../../src/turn/view.ts';
import { withDropsRecorded } from '../../../support/recorded-drops.ts';
import {
  aConfig,
  actionsOf,
  after,
  done,
  failed,
  kindsOf,
  later,
  reports,
  statusKey,
  withLook,
} from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalReport,
  aLogicalSlot,
  aPhysicalSlot,
  nowWallMs,
  someKeys,
} from '../../../support/turns.ts';

const undeclared = aConfig({ slots: new Map() });

interface Situation {
  readonly member?: string;
  readonly config?: DynamicConfig;
  readonly slots?: readonly Slot[];
  readonly made?: boolean;
  readonly extras?: Partial<StatusExtras>;
  readonly keys?: Partial<ClusterKeys>;
}

/** An agent that has just started, 10 s after it has read the keys. */
function seen({
  member = 'alpha',
  config = undeclared,
  slots = [aLogicalSlot()],
  made = true,
  extras = {},
  keys = {},
}: Situation): View {
  const known = { made, decodable: true, firstRestartLsn: null, incarnation: null, identity: null };
  const ledger = aLedger(member, { slots: new Map(slots.map(({ name }) => [name, known])) });
  const read = someKeys({ config: aKey(config), status: statusKey(extras), ...keys });
  return later(
    after(withLook(member, { slots }, { config, ledger, savedLedger: ledger }), [{ kind: 'keys', keys: read }]),
    10_000,
  );
}

const since = (seconds: number, name = 'orders', type: Slot['type'] = 'logical'): Partial<StatusExtras> => ({
  retiring: new Map([[name, { type, sinceWallMs: nowWallMs - seconds * 1_000 }]]),
});
const removal = (incarnation: bigint, modifyIndex = 60): Partial<ClusterKeys> => ({
  removals: aKey(new Map([['orders', incarnation]]), { modifyIndex }),
});
const dropped = (view: View): readonly string[] =>
  actionsOf(withDropsRecorded(view), 'drop_slot').map(({ slot }) => slot);
const isFollowed = (view: View): boolean => wantedStatus(view)?.extras?.logical.has('orders') === true;

describe('the grace period of a logical slot', () => {
  test.each<readonly [string, Situation]>([
    ['its declaration disappears', {}],
    ['the period is nearly over', { extras: since(3_500) }],
    ['status is missing', { keys: { status: null } }],
    [
      'the filter has a typo',
      {
        made: false,
        config: aConfig({ slots: new Map() }, { synchronizeSlotNames: [{ key: 'name', value: 'ordres' }] }),
      },
    ],
    ['ignore_slots now covers it', { config: { ...undeclared, ignoreSlots: [{ type: 'logical' }] } }],
    [
      'it was declared, and ignored by name',
      { extras: { declared: ['orders'] }, config: { ...undeclared, ignoreSlots: [{ name: 'orders' }] } },
    ],
    [
      'its type is wrong and ignore_slots covers it',
      { config: aConfig({ slots: new Map([['orders', { type: 'physical' }]]), ignoreSlots: [{ type: 'logical' }] }) },
    ],
    [
      'the period ends while the configuration is unreadable',
      { extras: since(4_000), keys: { config: aKey<DynamicConfig>(null) } },
    ],
    ['the period ends while the configuration is deleted', { extras: since(4_000), keys: { config: null } }],
    ['an earlier slot of its name was removed', { keys: removal(0x500n) }],
    ['the configuration was written after the removal', { keys: removal(0x1000n, 59) }],
  ])('it stays protected when %s', (_name, situation) => {
    expect([dropped(seen(situation)), isFollowed(seen(situation))]).toEqual([[], true]);
  });

  test('the deadline comes from status', () => {
    expect(problemsOf(seen({ extras: since(60) })).find(({ code }) => code === 'slot_retiring')?.what).toContain(
      '2026-01-02T04:03:05Z',
    );
  });

  test.each<Situation>([{ extras: since(3_600) }, { keys: removal(0x1000n) }])(
    'it ends at the deadline or by an explicit removal (%#)',
    (situation) => {
      expect(dropped(seen(situation))).toEqual(['orders']);
      const others = seen({ ...situation, made: false });
      expect([dropped(others), isFollowed(others)]).toEqual([[], false]);
    },
  );

  test('it ends early only on proof that no change is undelivered', () => {
    const view = seen({ extras: since(60) });
    const check = actionsOf(view, 'check_drained')[0]!;
    expect(dropped(later(after(view, [done(check, false)]), 6_000))).toEqual([]);
    expect(dropped(later(after(view, [failed(check)]), 6_000))).toEqual([]);
    const drained = withDropsRecorded(later(after(view, [done(check, true)]), 6_000));
    const drop = actionsOf(drained, 'drop_slot')[0]!;
    expect(drop.ifDrainedIn).toBe('shop');
    expect(wantedSlotHistory(later(after(drained, [done(drop, false)]), 6_000))).toEqual([]);
  });
});

describe('an invalid slot entry', () => {
  const invalid = (name: string): DynamicConfig => ({ ...undeclared, invalidSlots: new Set([name]) });

  test.each(['orders', 'Orders'])('named %s never ends the protection of the slot', (name) => {
    const config = invalid(name);
    const expired = seen({ config, extras: since(4_000) });
    expect([dropped(expired), isFollowed(expired), actionsOf(expired, 'check_drained')]).toEqual([[], true, []]);
    const status = statusKey({ logical: reports() }, { slots: new Map() });
    expect(dropped(seen({ member: 'beta', config, keys: { status } }))).toEqual([]);
  });

  test.each(['alpha', 'beta'])('keeps a physical slot on %s', (member) => {
    const slots = [aLogicalSlot(), aPhysicalSlot({ name: 'barman', active: false })];
    const extras = member === 'alpha' ? since(4_000, 'barman', 'physical') : {};
    expect(dropped(seen({ member, config: invalid('barman'), slots, extras }))).toEqual([]);
  });

  test('suspends the explicit removal of that slot only', () => {
    expect(dropped(seen({ config: invalid('orders'), keys: removal(0x1000n) }))).toEqual([]);
    expect(dropped(seen({ config: invalid('other'), keys: removal(0x1000n) }))).toEqual(['orders']);
  });
});

describe('a physical slot whose declaration disappears', () => {
  const slots = [aLogicalSlot(), aPhysicalSlot({ name: 'barman', active: false })];
  const config = aConfig();
  test.each(['alpha', 'beta'])('stays on %s during the grace period', (member) => {
    expect(dropped(seen({ member, config, slots, extras: { declared: ['barman'] } }))).toEqual([]);
    expect(dropped(seen({ member, config, slots, extras: since(60, 'barman', 'physical') }))).toEqual([]);
    expect(dropped(seen({ member, config, slots, keys: { status: null } }))).toEqual([]);
  });

  test('is dropped afterwards', () => {
    expect(dropped(seen({ config, slots, extras: since(3_600, 'barman', 'physical') }))).toEqual(['barman']);
    expect(dropped(seen({ member: 'beta', config, slots }))).toEqual(['barman']);
  });
});

test('status lists the declared slots for the next leader, and keeps that list without a configuration', () => {
  const view = seen({ config: aConfig(), extras: { declared: ['sales'] } });
  expect(retirementReport(view).declared).toEqual(['orders']);
  expect(retirementReport({ ...view, config: null }).declared).toEqual(['sales']);
});

describe('a copy that status does not list', () => {
  const status = statusKey({ logical: reports() }, { slots: new Map() });
  test.each<readonly [string, Situation, readonly string[]]>([
    ['is dropped', { keys: { status } }, ['orders']],
    ['stays while status is partly unreadable', { keys: { status: { ...status, problem: 'incomplete' } } }, []],
    ['stays while the configuration is missing', { keys: { status, config: null } }, []],
  ])('%s', (_name, situation, expected) => {
    expect(dropped(seen({ member: 'beta', ...situation }))).toEqual(expected);
  });
});

describe('the record of a drop', () => {
  const drop: SlotDrop = {
    slot: 'orders',
    type: 'logical',
    state: 'planned',
    incarnation: 0x1000n,
    from: 0x3000n,
    to: 0x5000n,
    why: 'x',
  };
  const plain: SlotHistoryEntry = { timeline: 1, leader: 'alpha', timestamp: '', slots: [], gaps: [] };
  const entry = (state: SlotDrop['state']): SlotHistoryEntry => ({ ...plain, drops: [{ ...drop, state }] });
  const planned = { slotHistory: aKey([entry('planned')]) };

  test('is written before the drop', () => {
    const view = seen({ extras: since(3_600) });
    expect(kindsOf(view)).not.toContain('drop_slot');
    expect(wantedSlotHistory(view)).toMatchObject([{ drops: [{ state: 'planned', from: 0x3000n, to: 0x5000n }] }]);
  });

  test('is not relied on until a write of the leader, which may withdraw it, has been read back', () => {
    const view = withDropsRecorded(seen({ extras: since(3_600) }));
    expect(kindsOf(view)).toContain('drop_slot');
    const written = after(view, [
      done(
        { kind: 'publish_slot_history', session: '', slotHistory: [], index: 0 },
        { createIndex: 1, modifyIndex: 900 },
      ),
    ]);
    expect(kindsOf(written)).not.toContain('drop_slot');
  });

  test('is confirmed or withdrawn by the next agent', () => {
    const gone = seen({ config: aConfig(), slots: [], keys: planned });
    expect(wantedSlotHistory(gone)).toEqual([entry('dropped')]);
    expect(kindsOf(gone)).not.toContain('create_logical_slot');
    expect(wantedSlotHistory(seen({ config: aConfig(), keys: planned }))).toEqual([]);
  });

  test('is also written for a followed slot that somebody else drops, before status forgets it', () => {
    expect(wantedSlotHistory(seen({ slots: [] }))).toMatchObject([{ drops: [{ state: 'vanished', from: 0x3000n }] }]);
    expect(kindsOf(seen({ slots: [] }))).not.toContain('publish_status');
  });

  test('gives a later slot of that name no gap', () => {
    const back = {
      config: aConfig(),
      slots: [aLogicalSlot({ confirmedFlushLsn: 0x4800n })],
      extras: { logical: reports(['orders', aLogicalReport({ incarnation: 0x4800n })]) },
    };
    expect(wantedSlotHistory(seen({ ...back, keys: { slotHistory: aKey([entry('dropped')]) } }))).toBeNull();
  });

  test('does not displace the records of promotions', () => {
    const kept = boundSlotHistory([plain, ...Array.from({ length: 150 }, () => entry('vanished'))]);
    expect([kept.length, kept[0]]).toEqual([100, plain]);
  });
});
