import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { decodeDynamicConfig } from '../../../../src/config/dynamic.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import { slotNames, withManySlots } from '../../../support/many-slots.ts';
import { aStatusWith, declared, reports } from '../../../support/situations.ts';
import { aLogicalReport } from '../../../support/turns.ts';

test.each([declared, { type: 'physical' }])('1,000 $type slots can be declared, and no more', (slot) => {
  const configOf = (count: number): string =>
    JSON.stringify({ slots: Object.fromEntries(slotNames(count).map((name) => [name, slot])) });
  expect(decodeDynamicConfig(configOf(1_000), 'manage').config?.slots.size).toBe(1_000);
  expect(decodeDynamicConfig(configOf(1_001), 'manage')).toMatchObject({
    config: null,
    problems: [
      {
        what: `cluster configuration: slots is a set of 1001 ${slot.type} slots; allowed: at most 1000 ${slot.type} slots`,
      },
    ],
  });
});

test('undeclared slots above the limit are reported as unprotected, and displace no followed slot', () => {
  const fresh = withManySlots(1_002, { member: 'alpha', declared: 'none', published: 'none' });
  const lastStatus = aStatusWith({ logical: reports(['slot_1001', aLogicalReport()]) });
  const view = { ...fresh, memory: { ...fresh.memory, lastStatus } };
  const { logical, unprotected } = wantedStatus(view)!.extras!;
  expect(logical.size).toBe(1_000);
  expect([...unprotected.keys()]).toEqual(['slot_0999', 'slot_1000']);
  expect(plan(view).problems.find(({ code }) => code === 'too_many_slots')?.what).toContain('slot_0999 and slot_1000');
});
