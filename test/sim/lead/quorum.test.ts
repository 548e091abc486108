import { expect, test } from 'vitest';
import type { LeadScene } from './lead-scenes.ts';
import { quorumScenes } from './quorum-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

// For more seeds: SLOTKEEPER_LEAD_SCENE=quorumChanges SLOTKEEPER_LEAD_SEEDS=1000 npm run test:sim -- lead-seeds
test.each(Object.entries<LeadScene>(quorumScenes))(
  '%s keeps every acknowledged commit',
  { timeout: 600_000 },
  async (_name, scene) => {
    for (const seed of [1, 2]) {
      const report = await runLeadSeed(seed, { scene });
      expect(report.violation, explainLead(report)).toBeNull();
      expect(report.counts.get('acknowledged writes in synchronous mode')).toBeGreaterThan(0);
    }
  },
);
