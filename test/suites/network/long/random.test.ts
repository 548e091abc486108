import { randomInt } from 'node:crypto';
import { expect, test } from 'vitest';
import { slackSeconds } from '../../../support/network/expectations.ts';
import { defaultTtl } from '../../../support/network/random-promises.ts';
import { runRandom } from '../../../support/network/random-run.ts';

const minutes = 60;

test('an hour of new random seeds finds nothing', { timeout: (minutes + 20) * 60_000 }, async () => {
  const run = {
    firstSeed: randomInt(1_000_000),
    minutes,
    ttl: defaultTtl,
    roundsPerSeed: 5,
    slackSeconds,
    print: console.info,
  };
  expect((await runRandom(run)).findings).toEqual([]);
});
