import { expect, onTestFinished, test } from 'vitest';
import { MixedCluster } from '../../support/patroni/mixed.ts';
import { untilQuorum } from '../../support/quorum.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

test("with quorum commit, slotkeeper takes over from a dead Patroni by another Patroni's vote", async () => {
  const mixed = await MixedCluster.open({ ttl: 20, loop_wait: 1, retry_timeout: 3, synchronous_mode: 'quorum' });
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await mixed.describe().catch(String));
    await mixed.close();
  });
  await mixed.startAll(['patroni', 'slotkeeper', 'patroni']);
  await mixed.beginTraffic();
  await untilQuorum(mixed.cluster, 1, 2);
  const release = await mixed.holdBack('gamma');
  await mixed.untilMoreRows(100);
  await mixed.killHost('alpha');
  release();
  expect(await mixed.untilWhole('beta', 'gamma')).toBe('beta');
  expect(await mixed.missing()).toEqual([]);

  await mixed.start('alpha', 'slotkeeper');
  await mixed.change('gamma', 'slotkeeper');
  await mixed.untilWhole();
  expect(await untilQuorum(mixed.cluster, 1, 2)).toEqual(['alpha', 'gamma']);
  await mixed.untilMoreRows(20);
  refereeOf(mixed.cluster).expect({ required: ['oneWritable', 'rowsKept'] });
});
