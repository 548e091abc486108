import { describe, expect, test } from 'vitest';
import type { Writer } from '../../demo/writer.ts';
import { untilSlots } from '../../support/cluster-state.ts';
import { clusterForTest, type ClusterUnderTest } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { membersExcept, untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { missingOnLeader, rowsOn, startWriter, untilMoreRows } from '../../support/orders.ts';
import { holdBack } from '../../support/patroni/hold-back.ts';
import {
  forBothManagers,
  killHost,
  managerOf,
  startManager,
  startManagers,
  type Kind,
} from '../../support/patroni/managers.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

/** Patroni's fastest: it waits for `ttl` after a death. */
const quick = { ttl: 20, loop_wait: 1, retry_timeout: 3 };

function open(dynamicConfig: Readonly<Record<string, unknown>>): Promise<ClusterUnderTest> {
  return clusterForTest(forBothManagers({ ...quick, ...dynamicConfig }));
}

/** The leader's machine dies, somebody else leads, and it comes back. */
async function dieAndReturn(cluster: ClusterUnderTest, writer: Writer): Promise<void> {
  const leader = await untilWhole(cluster);
  await untilStandbysAreSynchronous(cluster);
  await untilMoreRows(writer, 100);
  await killHost(cluster.member(leader));
  await untilWhole(cluster, membersExcept(cluster, leader));
  expect(await missingOnLeader(cluster, writer.acknowledged.keys())).toEqual([]);
  await untilMoreRows(writer, 20);
  await managerOf(cluster.member(leader)).start();
  await untilWhole(cluster);
}

describe('in synchronous mode a cluster changes its manager host by host, and its leader dies in each mixture', () => {
  test.each<readonly [Kind, Kind]>([
    ['patroni', 'slotkeeper'],
    ['slotkeeper', 'patroni'],
  ])('from %s to %s: every acknowledged row is there, and no two servers accept writes', async (from, to) => {
    const cluster = await open({ synchronous_mode: true });
    await startManagers(cluster, [from, from, from]);
    const writer = await startWriter(cluster, 'alpha');
    for (const name of cluster.members.keys()) {
      await untilStandbysAreSynchronous(cluster);
      await startManager(cluster, name, to);
      await dieAndReturn(cluster, writer);
    }
    refereeOf(cluster).expect({ required: ['oneWritable', 'rowsKept'] });
  });
});

describe('of two standbys the one that has more leads next', () => {
  test.each<readonly [Kind, Kind]>([
    ['patroni', 'slotkeeper'],
    ['slotkeeper', 'patroni'],
  ])('one of %s before one of %s', async (ahead, behind) => {
    const cluster = await open({});
    await startManagers(cluster, [ahead, ahead, behind]);
    const writer = await startWriter(cluster, 'alpha');
    const release = await holdBack(cluster.member('gamma'));
    await untilMoreRows(writer, 200);
    await killHost(cluster.member('alpha'));
    const rows = await rowsOn(cluster, 'beta');
    release();
    expect(await untilWhole(cluster, ['beta', 'gamma'])).toBe('beta');
    expect(await missingOnLeader(cluster, rows)).toEqual([]);
    refereeOf(cluster).expect({ required: ['oneWritable', 'rowsKept'] });
  });
});

test('a standby that is cloned while Patroni leads gets the declared slots', async () => {
  const cluster = await open({
    postgresql: { parameters: { wal_level: 'logical' } },
    slots: { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } },
  });
  const serverOf = (name: string) => cluster.member(name).server;
  await startManager(cluster, 'alpha', 'patroni');
  await untilWhole(cluster, ['alpha']);
  await untilSlots(serverOf('alpha'), { has: ['orders'] });
  await serverOf('alpha').query('create table unread as select 1 as id');
  await startManager(cluster, 'beta', 'slotkeeper');
  await untilWhole(cluster, ['alpha', 'beta']);
  await untilSlots(serverOf('beta'), { has: ['orders'] });
  await managerOf(cluster.member('alpha')).stop();
  await untilWhole(cluster, ['beta']);
  const inserts = `select from pg_logical_slot_peek_changes('orders', null, null) where data like '%unread: INSERT%'`;
  await eventually(async () => (await serverOf('beta').query(inserts)).length === 1, { what: 'the row to be decoded' });
});
