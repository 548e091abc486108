import { describe, expect, onTestFinished, test } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import { Writer } from '../demo/writer.ts';
import { timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { type ClusterUnderTest, memberSlots, oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';

const waiting = { timeout: timeoutMs, interval: 100 };
const orders = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };

/** The rows that a consumer, which resumes from the slot's position, gets twice during `change`. */
async function repeatedIn(cluster: ClusterUnderTest, change: () => Promise<unknown>): Promise<number[]> {
  await untilLeads(cluster, 'alpha');
  await cluster
    .member('alpha')
    .server.query('create table orders (id bigint primary key); create publication orders for table orders');
  const rows: number[] = [];
  const findPrimary = () => cluster.primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 100 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary, onRow: (row) => rows.push(row) });
  onTestFinished(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });
  await untilReady(cluster, ['orders'], ['beta'], 'alpha');
  writer.start();
  consumer.start();
  await expect.poll(() => rows.length, waiting).toBeGreaterThan(100);
  await change();
  await untilLeads(cluster, 'beta');
  const before = rows.length;
  await expect.poll(() => rows.length, waiting).toBeGreaterThan(before + 100);
  return rows.filter((row, index) => rows.indexOf(row) !== index);
}

describe('a planned switchover with ha: observe', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 18 });

  test('repeats no row, and the former primary follows without a rewind', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    await cluster().configure({ slots: { orders, ...memberSlots(cluster()) } });
    await cluster().startAgents();
    const repeated = await repeatedIn(cluster(), async () => {
      await alpha.server.query('checkpoint');
      await alpha.server.stop();
      await slotkeeper(beta, 'promote');
    });
    expect(repeated).toEqual([]);
    await alpha.server.rejoin(beta.server, 'plain');
    await untilReady(cluster(), ['orders'], ['alpha'], 'beta');
  });
});

describe('a planned switchover with ha: manage', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 18, ha: 'manage', dynamicConfig: { slots: { orders } } });

  test('repeats no row', async () => {
    await cluster().startAgents('alpha');
    await untilLeads(cluster(), 'alpha');
    await cluster().startAgents('beta');
    const switchOver = () => slotkeeper(cluster().member('alpha'), 'switchover', '--candidate', 'beta', '--force');
    expect(await repeatedIn(cluster(), switchOver)).toEqual([]);
  });
});
