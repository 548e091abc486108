// What docs/lease.md promises about a leader that cannot reach Consul.

import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import {
  longLeaseSeconds,
  silenceFigure,
  stopDuring,
  stopFigure,
  toleratedSeconds,
} from '../../../support/network/consul-silence.ts';
import { expectPasses, labForTest, slackSeconds } from '../../../support/network/expectations.ts';
import { failoverSeconds, scenarioOf } from '../../../support/network/scenarios.ts';
import { runTrial, type Scenario } from '../../../support/network/trial.ts';

const consulHttpPort = 8500;

/** Only the leader's agent loses its local Consul. No election or stalled connection follows, so the silence lasts `seconds`. */
function silenceOf(seconds: number): Scenario {
  return {
    budgetSeconds: failoverSeconds,
    losesRows: 'if_asynchronous',
    watchSeconds: 10,
    play: async (trial) => {
      const { network } = trial.lab;
      await network.dropLocally(trial.leader, consulHttpPort);
      const fromMs = performance.now();
      const stoppedAtMs = await stopDuring(trial, () => delay(seconds * 1_000));
      await network.heal();
      if (stoppedAtMs !== null) trial.figures[stopFigure] = (stoppedAtMs - fromMs) / 1_000;
    },
  };
}

test('a primary keeps running through a silence that is just shorter than it tolerates', async () => {
  // The next renewal is sent up to a second after the silence, and the firewall takes time to change.
  const scenario = silenceOf(toleratedSeconds.cutOff - 2);
  const { primaries } = await expectPasses(await labForTest({}), 'short-silence', scenario);
  expect(primaries).toHaveLength(1);
});

test('in a longer silence it stops after the tolerated time, and before the long lease ends', async () => {
  const { figures } = await expectPasses(await labForTest({}), 'long-silence', silenceOf(longLeaseSeconds + 3));
  expect(figures[stopFigure]).toBeGreaterThan(toleratedSeconds.cutOff);
  expect(figures[stopFigure]).toBeLessThan(longLeaseSeconds);
});

test("the lab's probe measures a silence, and permits no stop that comes before the tolerated time", async () => {
  const lab = await labForTest({ layout: 'apart' });
  // The witnesses cannot vouch either, so the short lease ends.
  const { failures, figures } = await runTrial(lab, 'loss', scenarioOf('loss:99:25'), failoverSeconds + slackSeconds);
  expect(figures[silenceFigure]).toBeGreaterThan(24);
  expect(figures[stopFigure]).toBeLessThan(toleratedSeconds.cutOff);
  expect(failures).toEqual(['the primary was stopped']);
});
