import { describe, expect, test } from 'vitest';
import { type DynamicConfig, noTags } from '../../../../src/domain/config.ts';
import type { SlotDrop } from '../../../../src/domain/slot-drop.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, holdOf, statusKey, withLook } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aSelf, someKeys } from '../../../support/turns.ts';

describe('while the key config is unreadable, a slot that status does not list', () => {
  function leftover(slot: Partial<LogicalSlot>, over: Partial<View> = {}): View {
    const status = statusKey({ logical: new Map() }, { slots: new Map() });
    const keys = someKeys({ status, config: aKey<DynamicConfig>(null) });
    const consul = { contact: { kind: 'good', atMs: 0 } as const, keys };
    return withLook('beta', { slots: [aLogicalSlot(slot)] }, { config: aConfig(), consul, ...over });
  }

  test('is dropped on a member that must have no slots, whatever may be declared', () => {
    const self = aSelf('beta', { tags: { ...noTags, nofailover: true } });
    expect(actionsOf(leftover({}, { self }), 'drop_slot')).toMatchObject([{ slot: 'orders' }]);
  });

  test('is kept if it has no position to compare with the record of a drop', () => {
    const drop: SlotDrop = {
      slot: 'orders',
      type: 'logical',
      state: 'dropped',
      incarnation: 0x1000n,
      from: 0x3000n,
      to: 0x3000n,
      why: '',
    };
    const entry = { timeline: 1, leader: 'alpha', timestamp: '', slots: [], gaps: [], drops: [drop] };
    const usual = leftover({ confirmedFlushLsn: null });
    const view = { ...usual, memory: { ...usual.memory, lastSlotHistory: [entry] } };
    expect(actionsOf(view, 'drop_slot')).toEqual([]);
    expect(holdOf(view, 'slot orders')).toContain('the key config');
  });
});
