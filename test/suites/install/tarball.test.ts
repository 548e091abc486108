import { readlink, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import { shippedNode } from '../../sandbox/shipped-node.ts';
import { untilReady } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { brokenLinksBelow } from '../../support/docs/links.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { npmInstall, tarballOfWorkingCopy } from '../../support/npm-install.ts';
import { rowsThrough } from '../../support/rows-through.ts';

const node = await shippedNode();

describe('installed from the tarball, on the Node.js that the packages ship', () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    major: 18,
    node,
    dynamicConfig: {
      synchronous_mode: true,
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 50 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary, remembers: true });
  const rows = rowsThrough(writer, consumer);
  afterAll(() => Promise.all([writer.stop(), consumer.stop()]));

  test('a cluster forms and fails over, and the consumer gets every row', async () => {
    const folder = await cluster().sandbox.makeFolder('installed');
    const program = await npmInstall(await tarballOfWorkingCopy(folder), folder, 'global');
    expect(brokenLinksBelow(join(folder, 'lib/node_modules/slotkeeper'))).toEqual([]);
    for (const { agent } of cluster().members.values()) await agent.start(program);
    const leader = cluster().member(await untilWhole(cluster()));
    expect(await readlink(`/proc/${leader.agent.process().pid}/exe`)).toBe(await realpath(node));

    await leader.server.query(
      'create table orders (id bigint primary key); create publication orders for table orders',
    );
    const standbys = await untilStandbysAreSynchronous(cluster());
    await untilReady(cluster(), ['orders'], standbys, leader.name);
    writer.start();
    consumer.start();
    await rows.untilMore(50);

    await Promise.all([leader.agent.kill(), leader.server.kill()]);
    expect(standbys).toContain(await untilWhole(cluster(), standbys));
    await rows.untilMore(50);
    await rows.untilAllArrived();
    await leader.agent.start(program);
    expect(standbys).toContain(await untilWhole(cluster()));
  });
});
