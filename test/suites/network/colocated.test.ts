import { expect, test } from 'vitest';
import { expectPasses, labForTest } from '../../support/network/expectations.ts';

test('with Consul servers on the database hosts, the predicted standby replaces a leader that loses power', async () => {
  const lab = await labForTest({ layout: 'colocated', major: 18, consumers: ['stream', 'subscription', 'recipe'] });
  const { verdict } = await expectPasses(lab, 'power-off');
  expect(verdict.predictions.result).toBe('passed');
});
