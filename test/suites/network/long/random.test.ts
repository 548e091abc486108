import { randomInt } from 'node:crypto';
import { expect, test } from 'vitest';
import { busyWalRate } from '../../../support/busy-writer.ts';
import { slackSeconds } from '../../../support/network/expectations.ts';
import { defaultTtl } from '../../../support/network/random-promises.ts';
import { runRandom } from '../../../support/network/random-run.ts';

const minutes = 60;

test.for([
  { cluster: 'quiet', walRate: undefined },
  { cluster: 'busy', walRate: busyWalRate },
])(
  'an hour of new random seeds finds nothing on a $cluster cluster',
  { timeout: (minutes + 20) * 60_000 },
  async ({ walRate }) => {
    const run = {
      firstSeed: randomInt(1_000_000),
      minutes,
      ttl: defaultTtl,
      roundsPerSeed: 5,
      walRate,
      slackSeconds,
      print: console.info,
    };
    expect((await runRandom(run)).findings).toEqual([]);
  },
);
