import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { templateName, walHolderName } from '../../../../src/domain/template.ts';
import { keptOrphanBecause } from '../../../../src/slots/plan/native-orphans.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aSyncedSlot, nativeKeys, nativeLook, type NativeSituation, onStandby } from '../../../support/native.ts';
import { actionsOf, after, done, failed, holdOf, kindsOf, later } from '../../../support/situations.ts';
import { aLedger, aLogicalSlot, aPhysicalSlot } from '../../../support/turns.ts';

const changesOf = (view: View) => actionsOf(view, 'alter_settings').flatMap((action) => action.changes);
const problemsOf = (view: View): readonly string[] => plan(view).problems.map((problem) => problem.code);
const withLook = (view: View, situation: NativeSituation): View =>
  after(view, [{ kind: 'look', startedAtMs: view.nowMs, look: nativeLook(situation) }]);
const on = { name: 'sync_replication_slots', value: 'on' } as const;
const orphan = aLogicalSlot({ failover: true });
const anchor = aLogicalSlot({ name: walHolderName });

describe('a slot that stops the synchronisation of all', () => {
  const held: readonly (readonly [string, NativeSituation, string, string | null])[] = [
    ['in use', { slots: [{ ...orphan, active: true }] }, 'it is in use', 'native_orphan_in_use'],
    ['temporary', { slots: [{ ...orphan, temporary: true }] }, 'it is in use', 'native_orphan_in_use'],
    ['physical', { slots: [aPhysicalSlot({ name: 'orders', active: false })] }, 'physical', 'native_orphan'],
    [
      'ignored',
      { slots: [orphan], config: { slots: new Map(), ignoreSlots: [{ database: 'shop' }] } },
      'it matches ignore_slots',
      'native_orphan',
    ],
    [
      "a consumer's own",
      { slots: [orphan], view: { ledger: aLedger('beta', { clusterSlots: [] }) } },
      'a consumer created it directly on this standby',
      'native_orphan',
    ],
    ['there in pause', { slots: [orphan], config: { pause: true } }, 'the cluster is paused', null],
  ];

  test('is dropped once a copy holds what it held, whatever drop_extra_slots says', () => {
    for (const dropExtraSlots of [true, false]) {
      const view = onStandby({ slots: [orphan], failoverSlots: { dropExtraSlots } });
      expect(actionsOf(view, 'copy_from_template')).toEqual([
        {
          kind: 'copy_from_template',
          slot: walHolderName,
          template: 'orders',
          database: 'shop',
          plugin: 'pgoutput',
          target: 0x3000n,
        },
      ]);
      expect(kindsOf(view)).not.toContain('drop_slot');

      const anchored = withLook(view, { slots: [orphan, anchor] });
      expect(actionsOf(anchored, 'drop_slot')).toMatchObject([{ slot: 'orders', type: 'logical' }]);
      expect(kindsOf(anchored)).not.toContain('sync_slots');
      expect(problemsOf(anchored)).not.toContain('native_orphan');
    }
  });

  test.each(held)('is left alone when it is %s', (_name, situation, why, problem) => {
    const view = onStandby(situation);
    for (const kind of ['drop_slot', 'copy_from_template']) expect(kindsOf(view)).not.toContain(kind);
    expect(holdOf(view, 'slot orders')).toContain(why);
    if (problem !== null) expect(problemsOf(view)).toContain(problem);
  });

  test('is left alone until a configuration has been read, which is given as the reason', () => {
    expect(keptOrphanBecause({ ...onStandby({ slots: [orphan] }), config: null }, orphan)).toEqual({
      code: 'no_config',
    });
  });

  test('is left alone while Consul does not answer, or says nothing certain', () => {
    const silent = after(onStandby({ slots: [orphan, anchor] }), [{ kind: 'consul_trouble', why: 'no answer' }]);
    expect(actionsOf(silent, 'drop_slot').map(({ slot }) => slot)).not.toContain('orders');
    expect(holdOf(silent, 'slot orders')).toBe('Consul does not answer');
    expect(kindsOf(onStandby({ slots: [orphan, anchor], timeline: 2 }))).not.toContain('drop_slot');
  });

  test('is dropped before the worker is started that would end at it, where that is sure to be allowed', () => {
    const notYet = { slots: [orphan, anchor], settings: { syncReplicationSlots: false } };
    const view = onStandby(notYet);
    expect(actionsOf(view, 'drop_slot')).toHaveLength(1);
    expect(changesOf(view)).toEqual([]);
    const gone = withLook(view, { ...notYet, slots: [anchor] });
    expect(changesOf(gone)).toMatchObject([{ name: 'sync_replication_slots', value: 'on' }]);
  });

  const switchOn = { kind: 'alter_settings', changes: [on], why: '' } as const;
  test.each([
    [
      'a role that may be refused',
      { look: { privileges: { ...nativeLook().privileges, superuser: false } } },
      (view: View) => view,
    ],
    ['a server that has refused', {}, (view: View) => after(view, [failed(switchOn)])],
    ['a setting that has no effect', {}, (view: View) => after(view, [done(switchOn, null)])],
    [
      'another setting missing',
      { settings: { syncReplicationSlots: false, upstreamDatabase: null } },
      (view: View) => view,
    ],
  ])('is a good copy as long as PostgreSQL may not begin, and stays: %s', (_name, situation, then) => {
    const notYet = { slots: [orphan, anchor], settings: { syncReplicationSlots: false }, ...situation };
    expect(kindsOf(then(onStandby(notYet)))).not.toContain('drop_slot');
  });

  test('is nobody else’s to advance or replace', () => {
    const view = onStandby({ slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n, invalidation: 'rows_removed' })] });
    const kinds = kindsOf(view);
    for (const kind of ['advance_logical_slot', 'copy_slots', 'copy_from_template', 'take_turn'])
      expect(kinds).not.toContain(kind);
  });
});

describe('a ready copy whose slot gets the failover mark', () => {
  const copied = { slots: [aLogicalSlot()] };
  const trial = { kind: 'try_sync' } as const;
  const isGivenUp = (view: View): boolean =>
    actionsOf(view, 'drop_slot').length > 0 ||
    actionsOf(view, 'copy_from_template').some(({ slot }) => slot === walHolderName);

  test('is kept and advanced until the synchronization has been shown to work', () => {
    const view = onStandby({ ...copied, position: 0x3800n });
    expect(kindsOf(view)).toContain('try_sync');
    for (const each of [view, after(view, [failed(trial)])]) {
      expect(isGivenUp(each)).toBe(false);
      expect(kindsOf(each)).toContain('advance_logical_slot');
    }
    expect(isGivenUp(withLook(after(view, [done(trial, null)]), copied))).toBe(true);
  });

  test('is kept until sync_replication_slots is on, which a command line can prevent', () => {
    const view = onStandby({ ...copied, settings: { syncReplicationSlots: false } });
    expect(changesOf(view)).toMatchObject([on]);
    expect(kindsOf(view)).not.toContain('try_sync');
    expect(isGivenUp(view)).toBe(false);
  });

  test('needs a trial of its own', () => {
    const takenOver = withLook(after(onStandby(copied), [done(trial, null)]), { slots: [aSyncedSlot()] });
    expect(kindsOf(withLook(takenOver, copied))).toContain('try_sync');
  });
});

describe('the copy that holds what a dropped slot held', () => {
  const isMade = (situation: NativeSituation): boolean => kindsOf(onStandby(situation)).includes('copy_from_template');
  const isDropped = (view: View): boolean =>
    actionsOf(view, 'drop_slot').some((action) => action.slot === walHolderName);

  test.each([false, true])('is of the oldest one, whether or not that is in use (%s)', (active) => {
    const older = aLogicalSlot({ name: 'sales', failover: true, catalogXmin: 4_294_967_290, active });
    const report = { ...onStandby().consul.keys!.status!.value!.extras!.logical.get('orders')! };
    const view = onStandby({ slots: [orphan] });
    const status = view.consul.keys!.status!;
    const logical = new Map([
      ['orders', report],
      ['sales', report],
    ]);
    const slots = new Map([...status.value!.slots, ['sales', 0x3000n] as const]);
    const value = { ...status.value!, slots, extras: { ...status.value!.extras!, logical } };
    const both = after(view, [
      { kind: 'keys', keys: { ...view.consul.keys!, status: { ...status, value } } },
      { kind: 'look', startedAtMs: view.nowMs, look: nativeLook({ slots: [orphan, older] }) },
    ]);
    expect(actionsOf(both, 'copy_from_template')).toMatchObject([{ slot: walHolderName, template: 'sales' }]);
  });

  test.for<[string, Partial<LogicalSlot>, string]>([
    ['is of the template if that is older', {}, templateName('shop')],
    ['is not of a newer template', { catalogXmin: 800 }, 'orders'],
    ['is not of a template that is still being created', { confirmedFlushLsn: null }, 'orders'],
    ['is not of a template that holds no WAL', { restartLsn: null }, 'orders'],
    ['is not of a template that holds no catalog rows', { catalogXmin: null }, 'orders'],
  ])('%s', ([, over, source]) => {
    const template = aLogicalSlot({ name: templateName('shop'), catalogXmin: 600, ...over });
    const copies = actionsOf(onStandby({ slots: [orphan, template] }), 'copy_from_template');
    expect(copies).toMatchObject([{ slot: walHolderName, template: source }]);
  });

  test('is not made of what holds nothing, or where there is no room', () => {
    expect(isMade({ slots: [{ ...orphan, invalidation: 'rows_removed' }] })).toBe(false);
    expect(isMade({ slots: [{ ...orphan, walOnDisk: false }] })).toBe(false);
    expect(isMade({ slots: [{ ...orphan, catalogXmin: null }] })).toBe(false);
    expect(isMade({ slots: [orphan], settings: { maxReplicationSlots: 1 } })).toBe(false);
    expect(actionsOf(onStandby({ slots: [orphan], settings: { maxReplicationSlots: 1 } }), 'drop_slot')).toHaveLength(
      1,
    );
  });

  test('is tried again from the new position if an advance has overtaken it', () => {
    const view = onStandby({ slots: [orphan] });
    const refused = after(view, [failed(actionsOf(view, 'copy_from_template')[0]!)]);
    const moved = withLook(later(refused, 1_000), { slots: [{ ...orphan, confirmedFlushLsn: 0x3400n }] });
    expect(actionsOf(moved, 'copy_from_template')).toMatchObject([{ slot: walHolderName, target: 0x3400n }]);
    for (const each of [refused, moved]) expect(kindsOf(each)).not.toContain('drop_slot');
  });

  test('is done without where making it keeps failing', () => {
    const view = onStandby({ slots: [orphan] });
    const failure = failed(actionsOf(view, 'copy_from_template')[0]!);
    const afterFailures = (count: number): View =>
      withLook(after(view, Array<typeof failure>(count).fill(failure)), { slots: [orphan] });
    expect(kindsOf(afterFailures(3))).not.toContain('drop_slot');
    expect(actionsOf(afterFailures(4), 'drop_slot')).toMatchObject([{ slot: 'orders' }]);
  });

  test('holds nothing while it is being created or dropped', () => {
    const view = onStandby({ slots: [orphan, anchor] });
    const drop = { kind: 'drop_slot', slot: walHolderName, type: 'logical', role: 'standby', why: '' } as const;
    const copy = actionsOf(onStandby({ slots: [orphan] }), 'copy_from_template')[0]!;
    const during = [copy, drop].map((action) => after(view, [{ kind: 'started', action }]));
    for (const each of [...during, after(view, [done(drop, true)])]) {
      expect(kindsOf(each)).not.toContain('drop_slot');
      expect(kindsOf(each)).not.toContain('copy_from_template');
    }
  });

  test('stays while a look finds the old slot active because it is being dropped', () => {
    const view = onStandby({ slots: [orphan, anchor] });
    const drop = actionsOf(view, 'drop_slot')[0]!;
    const busy = { slots: [{ ...orphan, active: true }, anchor] };
    const dropping = withLook(after(view, [{ kind: 'started', action: drop }]), busy);
    expect(isDropped(dropping)).toBe(false);
    expect(isDropped(after(dropping, [done(drop, true)]))).toBe(false);
    expect(isDropped(withLook(view, busy))).toBe(true);
  });

  test('stays until its successor is there, or nothing has changed for a minute', () => {
    const waiting = onStandby({ slots: [anchor] });
    expect(isDropped(waiting)).toBe(false);
    expect(isDropped(later(waiting, 60_000))).toBe(true);
    expect(isDropped(withLook(waiting, { slots: [anchor, aSyncedSlot({ temporary: true })] }))).toBe(false);
    expect(isDropped(withLook(waiting, { slots: [anchor, aSyncedSlot()] }))).toBe(true);
    // Something else may keep PostgreSQL from making any slot here for as long as nobody looks after it.
    const moving = after(later(waiting, 59_000), [
      { kind: 'keys', keys: nativeKeys({ report: { restartLsn: 0x2f00n }, position: 0x3f00n }) },
    ]);
    expect(isDropped(moving)).toBe(false);
    expect(isDropped(later(moving, 1_000))).toBe(true);
    const busy = withLook(waiting, { slots: [anchor, { ...orphan, active: true }] });
    expect(isDropped(later(busy, 60_000))).toBe(true);
  });

  test.each<[string, Partial<LogicalSlot>, Partial<LogicalSlot>, NativeSituation, boolean]>([
    ['stays while a synchronized copy has its older catalog_xmin', {}, {}, {}, false],
    ['goes once that copy has a newer one', { catalogXmin: 660 }, {}, {}, true],
    ['goes if that copy has an even older one', { catalogXmin: 640 }, {}, {}, true],
    ['goes if the primary’s slot has the same one', {}, {}, { report: { catalogXmin: 650 } }, true],
    ['goes if the primary’s slot has none', {}, {}, { report: { catalogXmin: null } }, true],
    ['goes if the primary has no such slot', { name: 'gone' }, {}, {}, true],
    ['goes if that copy is invalidated', { invalidation: 'rows_removed' }, {}, {}, true],
    ['goes if it is invalidated itself', {}, { invalidation: 'wal_removed' }, {}, true],
    ['goes if it occupies the last free slot', {}, {}, { settings: { maxReplicationSlots: 2 } }, true],
  ])('%s', (_, ofCopy, ofAnchor, situation, isGone) => {
    const slots = [{ ...anchor, catalogXmin: 650, ...ofAnchor }, aSyncedSlot({ catalogXmin: 650, ...ofCopy })];
    expect(isDropped(later(onStandby({ slots, ...situation }), 60_000))).toBe(isGone);
  });

  describe('on which a synchronized copy relies', () => {
    const old = { ...anchor, catalogXmin: 650, restartLsn: 0x1000n, confirmedFlushLsn: 0x1800n };
    const beside = (ofAnchor: Partial<LogicalSlot> = {}): View =>
      onStandby({ slots: [{ ...old, ...ofAnchor }, aSyncedSlot({ catalogXmin: 650 })] });
    const advancesIn = (view: View) => actionsOf(view, 'advance_logical_slot').filter(({ slot }) => slot === old.name);

    test('is advanced past the start of the copy, once', () => {
      const [advance] = advancesIn(beside());
      expect(advance).toMatchObject({ database: 'shop', target: 0x3000n });
      const unmoved = after(beside(), [done(advance!, { position: 0x3000n, restartLsn: 0x1000n, catalogXmin: 650 })]);
      expect([advancesIn(later(unmoved, 60_000)), isDropped(unmoved)]).toEqual([[], false]);
    });

    test('is not moved back', () => {
      expect(advancesIn(beside({ confirmedFlushLsn: 0x3400n }))).toMatchObject([{ target: 0x3400n }]);
    });

    test('stays where it is unless it starts before the copy', () => {
      const view = beside({ restartLsn: 0x2000n, confirmedFlushLsn: 0x2800n });
      expect([advancesIn(view), isDropped(view)]).toEqual([[], false]);
    });
  });

  test('is never told of as a slot of anybody’s', () => {
    expect(onStandby({ slots: [anchor, aSyncedSlot()] }).verdicts.map(({ slot }) => slot)).toEqual(['orders']);
  });
});
