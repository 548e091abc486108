import { expect, test } from 'vitest';
import { electionScenes } from './election-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

test.each(Object.entries(electionScenes))('%s: the best standby leads', { timeout: 600_000 }, async (_name, scene) => {
  for (let seed = 1; seed <= 4; seed += 1) {
    const report = await runLeadSeed(seed, { scene });
    expect(report.violation, explainLead(report)).toBeNull();
  }
});
