import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { assess } from '../../../src/cluster/assessment.ts';
import { runAsServer } from '../../sandbox/server-user.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { PostgresServer } from '../../sandbox/postgres-server.ts';
import { slotsOn, timeoutMs, untilLeads, untilProblem, untilReady } from '../../support/cluster-state.ts';
import { type ClusterUnderTest, memberSlots, oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { isCiSelection } from '../../support/extent.ts';
import { targetMajor, targetPrograms } from '../../support/major-upgrade.ts';
import { editFile } from '../../support/member-file.ts';
import { describeWhere } from '../../support/where.ts';

const binDir = await targetPrograms();
const waiting = { timeout: timeoutMs, interval: 200 };
const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };

async function consume(server: PostgresServer): Promise<number[]> {
  const rows = await server.query<{ data: string }>(
    `select data from pg_logical_slot_get_changes('orders', null, null) where data like 'table %'`,
  );
  return rows.map(({ data }) => Number(/\d+$/.exec(data)?.[0]));
}

/** An empty cluster of the new version, at the member's address and in its data directory. */
async function newServer(cluster: ClusterUnderTest, name: string): Promise<PostgresServer> {
  const { home, port, dataDir } = cluster.member(name).server;
  await rename(dataDir, `${dataDir}-old`);
  const server = new PostgresServer(cluster.sandbox, home, port, { name, postgres: await findPostgres(targetMajor) });
  await editFile(cluster.member(name), ({ postgresql }) => {
    postgresql['bin_dir'] = server.binDir;
  });
  return server;
}

/** The steps of docs/upgrade-postgresql.md, up to the start of the new primary. */
async function upgraded(cluster: ClusterUnderTest): Promise<PostgresServer> {
  const [alpha, beta] = [cluster.member('alpha'), cluster.member('beta')];
  await cluster.configure({ slots: { orders, ...memberSlots(cluster) }, failover_slots: { restart: 'allow' } });
  await alpha.server.query('create table orders (id int)');
  await cluster.startAgents();
  await untilReady(cluster, ['orders'], ['beta'], 'alpha');
  await alpha.server.query('insert into orders values (1)');
  await beta.server.stop();
  expect(await consume(alpha.server)).toEqual([1]);
  await alpha.server.stop();

  const next = await newServer(cluster, 'alpha');
  await next.initialize();
  await runAsServer(join(next.binDir, 'pg_checksums'), ['--disable', '--no-sync', next.dataDir], next.home);
  const from = ['-b', alpha.server.binDir, '-d', `${next.dataDir}-old`, '-p', String(next.port)];
  const args = [...from, '-D', next.dataDir, '-P', String(next.port), '-U', 'postgres', '--no-sync', '--link'];
  await runAsServer(join(next.binDir, 'pg_upgrade'), args, next.home);
  await next.start();
  return next;
}

async function rebuiltStandby(cluster: ClusterUnderTest, primary: PostgresServer): Promise<PostgresServer> {
  const { agent } = cluster.member('beta');
  await agent.stop();
  const standby = await newServer(cluster, 'beta');
  await standby.cloneFrom(primary);
  await standby.start();
  await agent.start();
  return standby;
}

const gapsOf = async (cluster: ClusterUnderTest) =>
  ((await cluster.read()).slotHistory?.value ?? []).flatMap(({ gaps }) => gaps.map(({ slot }) => slot));

describe('ha: observe, pg_upgrade from 17, which keeps the slots', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 17 });

  test('protection resumes under the running agent, and a failover then loses nothing', async () => {
    const primary = await upgraded(cluster());
    await untilLeads(cluster(), 'alpha');
    const standby = await rebuiltStandby(cluster(), primary);
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await expect.poll(async () => assess(await cluster().read()).concerns, waiting).toEqual([]);

    await primary.query('insert into orders values (2)');
    await primary.stop();
    await slotkeeper(cluster().member('beta'), 'promote');
    await untilLeads(cluster(), 'beta');
    expect(await consume(standby)).toEqual([2]);
    expect(await gapsOf(cluster())).toEqual([]);
  });

  test('another cluster at the address of the last primary is refused until its hint is followed', async () => {
    const beta = cluster().member('beta');
    const before = (await cluster().read()).initialize?.value;
    await runAsServer(join(binDir, 'pg_ctl'), ['stop', '-D', beta.server.dataDir], '/');
    await rename(`${beta.server.dataDir}-old`, `${beta.server.dataDir}-older`);
    const stranger = await newServer(cluster(), 'beta');
    await stranger.initialize();
    await stranger.start();
    const { slotkeeper: own } = await untilProblem(beta, 'system_identifier');
    expect((await cluster().read()).initialize?.value).toBe(before);

    const fix = own.problems.find(({ code }) => code === 'system_identifier')?.fix ?? '';
    await cluster().consul.request('DELETE', `/v1/kv/${/`consul kv delete (\S+)`/.exec(fix)?.[1] ?? ''}`);
    await untilLeads(cluster(), 'beta');
    await expect.poll(() => gapsOf(cluster()), waiting).toEqual(['orders']);
  });
});

describeWhere(!isCiSelection)('ha: observe, pg_upgrade from 15, which drops the slots', () => {
  const cluster = useCluster({ members: oneStandby, major: 15 });

  test('the slot is reported as lost, and is protected again once it is recreated', async () => {
    const alpha = cluster().member('alpha');
    const primary = await upgraded(cluster());
    await alpha.agent.stop();
    await alpha.agent.start();
    await expect.poll(() => gapsOf(cluster()), waiting).toEqual(['orders']);
    expect((await slotsOn(primary)).has('orders')).toBe(false);

    await slotkeeper(alpha, 'recreate-slot', 'orders', '--force');
    await primary.query('insert into orders values (2)');
    const standby = await rebuiltStandby(cluster(), primary);
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await primary.stop();
    await standby.promote();
    expect(await consume(standby)).toEqual([2]);
  });
});
