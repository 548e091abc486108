import { expect, test } from 'vitest';
import { memberSlotsAfter } from '../../../../src/slots/view/member-slots.ts';
import { managed, managedKeys, membersKey, withLead } from '../../../support/lead.ts';
import { statusKey } from '../../../support/situations.ts';

test("the expired slot of the only standby does not return from the leader's own status", () => {
  const keys = managedKeys({ members: membersKey('alpha'), status: statusKey({}, { retainSlots: ['alpha', 'beta'] }) });
  const view = withLead(managed('alpha', { keys }), { memberSlots: new Map() });
  const kept = (statusWrittenAtMs: number | null): readonly string[] => [
    ...memberSlotsAfter({ ...view, memory: { ...view.memory, statusWrittenAtMs } }).keys(),
  ];
  expect(kept(null)).toEqual(['beta']);
  expect(kept(view.nowMs)).toEqual([]);
});
