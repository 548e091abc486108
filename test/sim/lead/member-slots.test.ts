import { expect, test } from 'vitest';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';
import { slotScenes } from './slot-scenes.ts';

test.each([1, 2, 3, 4, 5, 6])('invalidated member slots are replaced, seed %i', async (seed) => {
  const report = await runLeadSeed(seed, { scene: slotScenes.memberSlotsInvalidated });
  expect(report.violation, explainLead(report)).toBeNull();
});
