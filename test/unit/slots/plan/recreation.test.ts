import { describe, expect, test } from 'vitest';
import { recreationOf } from '../../../../src/commands/slots/recreate-slot.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { Slot } from '../../../../src/domain/slot.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, after, done, kindsOf, statusKey, withKeys } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aPrimaryLook, nowMs, nowWallMs, someKeys } from '../../../support/turns.ts';

const from = 0x3000n;
const request = { from, database: 'shop', plugin: 'pgoutput' };
const names = ['orders', 'undeclared'];
const gaps = names.map((slot) => ({ slot, from, to: null, why: 'dropped' }));
const afterLoss = someKeys({
  config: aKey(aConfig()),
  status: statusKey({
    logical: new Map(),
    lost: new Map(names.map((name) => [name, { from, why: 'dropped', atWallMs: nowWallMs }])),
  }),
  slotHistory: aKey([{ timeline: 1, leader: 'alpha', timestamp: '', slots: [], gaps }]),
});

function asked(slot: string, lostFrom = from, slots: readonly Slot[] = [], over: Partial<ClusterKeys> = {}): View {
  const keys = {
    ...afterLoss,
    slotRequests: aKey({ recreate: new Map([[slot, { ...request, from: lostFrom }]]) }),
    ...over,
  };
  return after(withKeys('alpha', keys, { config: aConfig() }), [
    { kind: 'keys', keys },
    { kind: 'look', startedAtMs: nowMs, look: aPrimaryLook({ slots }) },
  ]);
}

describe('a request to recreate a slot', () => {
  test.each(names)('recreates %s and no other lost slot', (slot) => {
    expect(actionsOf(asked(slot), 'create_logical_slot')).toMatchObject([{ slot, database: 'shop' }]);
  });

  test.each(names)('does not apply to a later loss of %s', (slot) => {
    expect(kindsOf(asked(slot, 0x2000n))).not.toContain('create_logical_slot');
  });

  test('waits for the record of the loss', () => {
    expect(kindsOf(asked('orders', from, [], { slotHistory: aKey([]) }))).not.toContain('create_logical_slot');
  });

  test.each(names)('drops %s only if it is invalidated', (name) => {
    const drops = (invalidation: string | null) =>
      actionsOf(asked(name, from, [aLogicalSlot({ name, invalidation })]), 'drop_slot');
    expect(drops('wal_removed')).toMatchObject([{ slot: name }]);
    expect(drops(null)).toEqual([]);
  });

  test('does not make an undeclared slot one that slotkeeper may drop', () => {
    const view = asked('undeclared');
    const [action] = actionsOf(view, 'create_logical_slot');
    expect(after(view, [done(action!, 0x5000n)]).ledger?.slots.get('undeclared')?.made).toBe(false);
  });
});

describe('recreate-slot', () => {
  test('takes database and plugin from the declaration, or from the options', () => {
    expect(recreationOf(afterLoss, { slot: 'orders', database: null, plugin: null })).toEqual(request);
    expect(recreationOf(afterLoss, { slot: 'undeclared', database: 'shop', plugin: 'pgoutput' })).toEqual(request);
  });

  test.each([
    ['Orders', null, 'a slot name has'],
    ['other', null, 'slot other is not lost; lost slots: orders, undeclared'],
    ['undeclared', 'shop', '--database and --plugin are required'],
    ['orders', 'crm', '--database differs from slots.orders.database, which is shop'],
  ])('refuses %s in the database %s', (slot, database, message) => {
    expect(() => recreationOf(afterLoss, { slot, database, plugin: null })).toThrow(message);
  });
});
