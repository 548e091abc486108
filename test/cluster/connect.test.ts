import process from 'node:process';
import { afterAll, describe, expect, test } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import { longestGapMs, Writer } from '../demo/writer.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { freePort } from '../sandbox/ports.ts';
import { timeoutMs, untilReady } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';
import { rowsThrough } from '../support/rows-through.ts';
import { refereeOf } from '../support/verdict/referee.ts';

/** Clients that know one address, and never learn which member is the primary. */
describe('slotkeeper connect', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    dynamicConfig: {
      synchronous_mode: true,
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  let address = '';
  const findPrimary = (): Promise<string | null> => Promise.resolve(`postgres://postgres@${address}/postgres`);
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 100 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  const rows = rowsThrough(writer, consumer);
  async function untilMoreArrive(count: number): Promise<void> {
    await rows.untilMore(count);
    await rows.untilAllArrived();
  }

  const other = (name: string): string => (name === 'alpha' ? 'beta' : 'alpha');

  test('leads a writer and a consumer to the primary', async () => {
    await cluster().startAgents();
    const leader = await untilWhole(cluster());
    const { server, agent } = cluster().member(leader);
    await server.query('create table orders (id bigint primary key)');
    await server.query('create publication orders for table orders');
    address = `127.0.0.1:${await freePort()}`;
    await cluster().sandbox.spawn({
      name: 'connect',
      command: process.execPath,
      args: [slotkeeperScript(), 'connect', '--config', agent.configFile, '--listen', address],
      logFile: `${agent.configFile}.connect.log`,
    });
    writer.start();
    consumer.start();
    await untilMoreArrive(100);
  });

  test('a switchover: both go on with the new primary, and nothing is missing', async () => {
    const old = await untilWhole(cluster());
    await untilStandbysAreSynchronous(cluster());
    await untilReady(cluster(), ['orders'], [other(old)], old);
    const fromMs = performance.now();
    await slotkeeper(cluster().member(old), 'switchover', '--force');
    expect(await untilWhole(cluster())).toBe(other(old));
    await untilMoreArrive(100);
    console.info(`no row for ${Math.round(longestGapMs(writer.acknowledged, fromMs))} ms at a switchover`);
  });

  test('a primary that dies: both wait, go on with the next one, and nothing is missing', async () => {
    const old = await untilWhole(cluster());
    await untilStandbysAreSynchronous(cluster());
    await untilReady(cluster(), ['orders'], [other(old)], old);
    const fromMs = performance.now();
    await refereeOf(cluster()).killPrimary(old);
    await untilMoreArrive(100);
    console.info(`no row for ${Math.round(longestGapMs(writer.acknowledged, fromMs))} ms at a failover`);
    expect(await cluster().primaryUrl()).toContain(`:${cluster().member(other(old)).server.port}/`);
  });
});
