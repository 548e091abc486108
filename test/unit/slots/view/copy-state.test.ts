import { describe, expect, test } from 'vitest';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { classifySlots, isOlder, isReplaceable } from '../../../../src/slots/view/copy-state.ts';
import { followedSlots } from '../../../../src/turn/select.ts';
import { aSyncedSlot, onStandby } from '../../../support/native.ts';
import { aLogicalReport, aLogicalSlot, aPhysicalSlot, aStandbyLook, aView } from '../../../support/turns.ts';

const orders = { name: 'orders', report: aLogicalReport(), position: 0x3000n };

test('a slot that PostgreSQL synchronizes is left to it, whether or not its copy exists yet', () => {
  for (const slots of [[], [aSyncedSlot()]]) {
    const view = onStandby({ slots });
    expect(classifySlots(view, view.local.look!, followedSlots(view)!)).toMatchObject([{ state: 'native' }]);
  }
});

test('a physical slot under a followed name is no older copy, and is never replaced', () => {
  const look = aStandbyLook({ slots: [aPhysicalSlot({ name: 'orders', active: false })] });
  const recreated = { ...orders, report: aLogicalReport({ incarnation: 0x2800n }) };
  expect(isOlder(aView('beta'), look, recreated)).toBe(false);
  expect(isReplaceable(aView('beta'), look, recreated)).toBe(false);
});

describe("a copy may be replaced if the slot's database", () => {
  const inSales = [aLogicalSlot({ database: 'sales' })];
  test.for<[string, Partial<ServerLook>, boolean]>([
    ['is its own, even one that allows no connections', { databases: ['postgres'] }, true],
    ['is another one that exists here', { slots: inSales, databases: ['sales', 'shop'] }, true],
    ['is another one, but not before a renaming has been replayed', { slots: inSales, databases: ['sales'] }, false],
  ])('%s', ([, look, expected]) => {
    expect(isReplaceable(aView('beta'), aStandbyLook(look), orders)).toBe(expected);
  });
});
