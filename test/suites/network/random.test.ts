import { expect, test } from 'vitest';
import { slackSeconds } from '../../support/network/expectations.ts';
import { planOf } from '../../support/network/random-plan.ts';
import { runRandom } from '../../support/network/random-run.ts';

test('a seed always gives the same plan, whatever the number of rounds', () => {
  const { options, rounds } = planOf(7, 5);
  expect(planOf(7, 2)).toEqual({ options, rounds: rounds.slice(0, 2) });
  expect(planOf(8, 5).rounds).not.toEqual(rounds);
});

test('a short random run finds nothing', async () => {
  const run = { firstSeed: 67_007, minutes: null, roundsPerSeed: 2, slackSeconds, print: console.info };
  expect(await runRandom(run)).toEqual({ rounds: 2, findings: [] });
});
