import { expect, test } from 'vitest';
import { mishaps, noHarmScenes } from './no-harm-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

// For more seeds: SLOTKEEPER_LEAD_SCENE=smallMistakes SLOTKEEPER_LEAD_SEEDS=1000 npm run test:sim -- lead-seeds
test('small mistakes never harm a healthy primary', { timeout: 600_000 }, async () => {
  const happened = new Set<string>();
  for (let seed = 1; seed <= 12; seed += 1) {
    const report = await runLeadSeed(seed, { scene: noHarmScenes.smallMistakes });
    expect(report.violation, explainLead(report)).toBeNull();
    for (const name of report.counts.keys()) happened.add(name);
  }
  expect(Object.keys(mishaps).filter((name) => !happened.has(name))).toEqual([]);
});
