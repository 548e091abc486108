import { expect, test } from 'vitest';
import { clusterForTest, slotkeeper } from '../../support/cluster.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { waiting } from '../../support/next-primary.ts';
import { missingOnLeader, startWriter, untilMoreRows } from '../../support/orders.ts';
import { startBeside } from '../../support/patroni/beside.ts';
import { holdBack } from '../../support/patroni/hold-back.ts';
import { forBothManagers, killHost, managerOf, startManager, startManagers } from '../../support/patroni/managers.ts';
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

test('beside Patroni with quorum commit, a standby can take over, also after the other one has stopped', async () => {
  const ignored = { ignore_slots: [{ type: 'logical' }], postgresql: { parameters: { wal_level: 'logical' } } };
  const cluster = await clusterForTest(
    forBothManagers({ ttl: 20, loop_wait: 1, retry_timeout: 3, synchronous_mode: 'quorum', ...ignored }),
  );
  await startManagers(cluster, ['patroni', 'patroni', 'patroni']);
  await untilQuorum(cluster, 1, 2);
  for (const member of cluster.members.values()) await startBeside(cluster.sandbox, member);
  const status = () => slotkeeper(cluster.member('alpha'), 'status').catch(String);
  await expect.poll(status, waiting).toMatch(/is the best standby to promote.*Health: OK.*gamma/s);
  await managerOf(cluster.member('beta')).stop();
  await expect.poll(status, waiting).toMatch(/gamma is the best standby to promote.*Health: WARNING/s);
});
