import { expect, test } from 'vitest';
import { slackSeconds } from '../../support/network/expectations.ts';
import { runRandom } from '../../support/network/random-run.ts';

test('a short random run with operator actions finds nothing, and its backup restores every row', async () => {
  // The lease must outlast the start of an agent on a loaded machine.
  const run = { firstSeed: 430_337, minutes: null, ttl: 60, roundsPerSeed: 2, slackSeconds, print: console.info };
  expect(await runRandom(run)).toMatchObject({
    played: [
      { action: 'reinit-from-backup', isDone: true },
      { action: 'pause-reboot', isDone: true },
    ],
    restores: 1,
    findings: [],
  });
});
