import { expect, test } from 'vitest';
import type { SlotDrop } from '../../../../src/domain/slot-drop.ts';
import { dropOfPublished } from '../../../../src/slots/view/drop-records.ts';
import type { Memory } from '../../../../src/turn/view.ts';
import { aLogicalReport, aStatus, aView } from '../../../support/turns.ts';

const drop: SlotDrop = {
  slot: 'orders',
  type: 'logical',
  state: 'dropped',
  incarnation: aLogicalReport().incarnation,
  from: 0x3000n,
  to: 0x5000n,
  why: '',
};

function remembering(recorded: SlotDrop): Memory {
  const entry = { timeline: 1, leader: 'alpha', timestamp: '', slots: [], gaps: [], drops: [recorded] };
  return { ...aView('alpha').memory, lastStatus: aStatus(), lastSlotHistory: [entry] };
}

test('the record of a drop accounts for the published slot, unless it is of an earlier slot of that name', () => {
  expect(dropOfPublished(remembering(drop), 'orders')).toEqual(drop);
  expect(dropOfPublished(remembering({ ...drop, incarnation: 0x500n }), 'orders')).toBeUndefined();
});
