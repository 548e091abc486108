import { expect, test } from 'vitest';
import { pauseScenes } from './pause-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

test.each(Object.entries(pauseScenes))('maintenance leaves one primary with every commit: %s', async (_name, scene) => {
  const report = await runLeadSeed(1, { scene });
  expect(report.violation, explainLead(report)).toBeNull();
});
