import { test } from 'vitest';
import { sample } from '../../support/sweep/spread.ts';
import { expectRightVerdicts, sweep } from '../../support/sweep/sweep.ts';

/** They all run at once, so the sample takes as long as its slowest state. */
const counts = { control: 1, disk: 1, plugin: 1, hba: 1, role: 1, harmless: 1, file: 2, setting: 1 };

test('the verdict predicts the failover in a sample of states', async () => {
  expectRightVerdicts(await sweep((all) => sample(all, counts)));
});
