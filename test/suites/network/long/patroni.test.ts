import { expect, test } from 'vitest';
import { labForTest, slackSeconds } from '../../../support/network/expectations.ts';
import { scenarioOf } from '../../../support/network/scenarios.ts';
import { runTrial } from '../../../support/network/trial.ts';

// Patroni does not make slotkeeper's promises about slots, so those findings are only printed.
test.for(['colocated', 'apart'] as const)('the lab measures Patroni with Consul servers %s', async (layout) => {
  const lab = await labForTest({ agent: 'patroni', layout, synchronous: true });
  for (const name of ['switchover', 'power-off']) {
    const { summary, failures, primaries, verdict } = await runTrial(lab, name, scenarioOf(name), slackSeconds);
    console.info([summary, ...failures].join('\n'));
    expect(new Set(primaries).size).toBeGreaterThan(1);
    expect(verdict).toMatchObject({ oneWritable: { result: 'passed' }, rowsKept: { result: 'passed' } });
  }
});
