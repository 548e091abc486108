import { expect, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { missingOnLeader, startWriter, untilMoreRows } from '../../support/orders.ts';
import { holdBack } from '../../support/patroni/hold-back.ts';
import { forBothManagers, killHost, startManager, startManagers } from '../../support/patroni/managers.ts';
import { untilQuorum } from '../../support/quorum.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

test("with quorum commit, slotkeeper takes over from a dead Patroni by another Patroni's vote", async () => {
  const cluster = await clusterForTest(
    forBothManagers({ ttl: 20, loop_wait: 1, retry_timeout: 3, synchronous_mode: 'quorum' }),
  );
  await startManagers(cluster, ['patroni', 'slotkeeper', 'patroni']);
  const writer = await startWriter(cluster, 'alpha');
  await untilQuorum(cluster, 1, 2);
  const release = await holdBack(cluster.member('gamma'));
  await untilMoreRows(writer, 100);
  await killHost(cluster.member('alpha'));
  release();
  expect(await untilWhole(cluster, ['beta', 'gamma'])).toBe('beta');
  expect(await missingOnLeader(cluster, writer.acknowledged.keys())).toEqual([]);

  await startManager(cluster, 'alpha', 'slotkeeper');
  await startManager(cluster, 'gamma', 'slotkeeper');
  await untilWhole(cluster);
  expect(await untilQuorum(cluster, 1, 2)).toEqual(['alpha', 'gamma']);
  await untilMoreRows(writer, 20);
  refereeOf(cluster).expect({ required: ['oneWritable', 'rowsKept'] });
});
