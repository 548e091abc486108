import process from 'node:process';
import { test } from 'vitest';
import { busyWalRate } from '../../../support/busy-writer.ts';
import { named, sample } from '../../../support/sweep/spread.ts';
import { expectRightVerdicts, sweep } from '../../../support/sweep/sweep.ts';

const pattern = process.env['SLOTKEEPER_TEST_STATES'] ?? '';

/** Mostly states that must stay green. The full disks are left out, because the load would fill them at once. */
const counts = { control: 4, harmless: 8, plugin: 1, hba: 1, role: 1, setting: 1 };

test('the verdict predicts the failover of a busy primary', { timeout: 3_600_000 }, async () => {
  const results = await sweep((all) => (pattern === '' ? sample(all, counts) : named(all, pattern)), {
    walRate: busyWalRate,
  });
  expectRightVerdicts(results);
});
