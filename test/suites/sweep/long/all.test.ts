import process from 'node:process';
import { expect, test } from 'vitest';
import { judged } from '../../../support/sweep/results.ts';
import { fullSweep, named } from '../../../support/sweep/spread.ts';
import { expectRightVerdicts, sweep } from '../../../support/sweep/sweep.ts';

const pattern = process.env['SLOTKEEPER_TEST_STATES'] ?? '';
/** An overloaded machine makes agents late, and verdicts red. */
const maxLoad = 8;
const hourMs = 3_600_000;

// The timeout is longer than the limit, so that a slow run still prints its summary.
test('the verdict predicts the failover in every state', { timeout: 4 * hourMs }, async () => {
  const startedAtMs = performance.now();
  const results = await sweep((all) => (pattern === '' ? fullSweep(all) : named(all, pattern)), { maxLoad });
  expectRightVerdicts(results);
  if (pattern !== '') return;
  expect.soft(judged(results).length, 'the states that PostgreSQL accepts').toBeGreaterThanOrEqual(200);
  expect.soft((performance.now() - startedAtMs) / hourMs, 'the hours that it took').toBeLessThan(2);
});
