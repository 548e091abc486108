import { expect, test } from 'vitest';
import { leaseScenes } from './lease-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

test.each(Object.entries(leaseScenes))('the lease keeps its time limits: %s', async (_name, scene) => {
  const report = await runLeadSeed(1, { scene });
  expect(report.violation, explainLead(report)).toBeNull();
});
