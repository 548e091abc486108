import { expect, test } from 'vitest';
import type { LeadScene } from './lead-scenes.ts';
import { replacedScenes } from './replaced-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

test.each(Object.entries<LeadScene>(replacedScenes))(
  '%s keeps every acknowledged commit, and ends as expected',
  { timeout: 600_000 },
  async (_name, scene) => {
    const report = await runLeadSeed(1, { scene });
    expect(report.violation, explainLead(report)).toBeNull();
    expect(report.counts.get('acknowledged writes in synchronous mode')).toBeGreaterThan(0);
  },
);
