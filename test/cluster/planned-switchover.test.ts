import process from 'node:process';
import pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import { Writer } from '../demo/writer.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { freePort } from '../sandbox/ports.ts';
import { slotsOn, timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { type ClusterUnderTest, memberSlots, oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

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

  // Debezium closes its stream only after a new connection has failed, and the shutdown waits for that stream.
  test('connect refuses a new connection while the shutdown waits for a consumer', async () => {
    const { server, agent } = cluster().member('beta');
    const port = await freePort();
    await cluster().sandbox.spawn({
      name: 'connect',
      command: process.execPath,
      args: [slotkeeperScript(), 'connect', '--config', agent.configFile, '--listen', `127.0.0.1:${port}`],
      logFile: `${agent.configFile}.connect.log`,
    });
    const connected = async (options = {}): Promise<pg.Client> => {
      const client = new pg.Client({
        host: '127.0.0.1',
        port,
        user: 'postgres',
        connectionTimeoutMillis: 15_000,
        ...options,
      });
      await client.on('error', () => undefined).connect();
      return client;
    };
    const stream = await eventually(() => connected({ replication: 'database' }), { what: 'the proxy', timeoutMs });
    stream
      .query(`START_REPLICATION SLOT orders LOGICAL 0/0 (proto_version '1', publication_names 'orders')`)
      .catch(() => undefined);
    await expect.poll(async () => (await slotsOn(server)).get('orders')?.active, waiting).toBe(true);
    await server.query('insert into orders values (-1)');

    const stopped = server.stop();
    await expect.poll(() => cluster().primaryUrl(), waiting).toBeNull();
    await expect(connected()).rejects.toThrow(/terminated unexpectedly|ECONNRESET|shutting down/);
    expect(await server.postmasterPid()).toBeDefined();
    await stream.end();
    await stopped;
    await server.start();
    await untilLeads(cluster(), 'beta');
  });
});

describe('a planned switchover with ha: manage', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 18, ha: 'manage', dynamicConfig: { slots: { orders } } });

  test('repeats no row, and waits for its scheduled time', async () => {
    await cluster().startAgents('alpha');
    await untilLeads(cluster(), 'alpha');
    await cluster().startAgents('beta');
    const switchOver = async (): Promise<void> => {
      const at = new Date(Date.now() + 8_000);
      await slotkeeper(
        cluster().member('alpha'),
        'switchover',
        '--candidate=beta',
        `--scheduled=${at.toISOString()}`,
        '--force',
      );
      await untilLeads(cluster(), 'beta');
      expect(Date.now()).toBeGreaterThanOrEqual(at.getTime());
    };
    expect(await repeatedIn(cluster(), switchOver)).toEqual([]);
  });
});
