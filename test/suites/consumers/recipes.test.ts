import { afterAll, describe, expect, test } from 'vitest';
import { longestGapMs, Writer } from '../../demo/writer.ts';
import { freePort } from '../../sandbox/ports.ts';
import { startPrimary } from '../../sandbox/postgres-server.ts';
import { slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { timeoutMs, untilReady } from '../../support/cluster-state.ts';
import { longestQuietMs, type Following } from '../../support/consumers/following.ts';
import { findRecipes, startConnect } from '../../support/consumers/recipes.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { testWhere } from '../../support/where.ts';

const postgres = (await completePostgres())[0]!;
const { recipes, leftOut } = await findRecipes(postgres.major);
const [connectPort, dnsPort, slots] = [await freePort(), await freePort(), recipes.map(({ slot }) => slot)];

/** All consumers read from one cluster at the same time, each with its own slot. */
describe('the recipes of docs/consumers.md', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({
    members: twoStandbys,
    major: postgres.major,
    ha: 'manage',
    settings: Object.assign({}, ...recipes.map(({ settings }) => settings)) as Readonly<Record<string, string>>,
    dynamicConfig: {
      synchronous_mode: true,
      slots: Object.fromEntries(
        recipes.map(({ slot, plugin }) => [slot, { type: 'logical', database: 'postgres', plugin }]),
      ),
    },
    consulConfig: { ports: { dns: dnsPort } },
  });
  const writer = new Writer({ findPrimary: () => cluster().primaryUrl(), table: 'orders', rowsPerSecond: 50 });
  afterAll(() => writer.stop());
  const consumers = new Map<string, Following>();
  let subscriber = '';

  /** Every row that is acknowledged by now, and 100 more, reach every consumer. Resolves to how many that are. */
  async function untilNothingIsMissing(): Promise<number> {
    const wanted = writer.acknowledged.size + 100;
    await eventually(() => writer.acknowledged.size >= wanted, { what: '100 more rows', timeoutMs });
    const rows = [...writer.acknowledged.keys()];
    await eventually(
      async () => {
        const missing = [...consumers].map(async ([title, consumer]) => {
          const arrived = await consumer.rows();
          return { title, rows: rows.filter((row) => !arrived.has(row)).length };
        });
        const lacking = (await Promise.all(missing)).filter((one) => one.rows > 0);
        if (lacking.length === 0) return true;
        throw new Error(lacking.map((one) => `${one.title} lacks ${one.rows} of ${rows.length}`).join(', '));
      },
      { what: 'every acknowledged row to arrive', timeoutMs, intervalMs: 250 },
    );
    return rows.length;
  }

  /** Prints for how long each consumer got nothing. */
  async function measure(what: string, change: () => Promise<unknown>): Promise<void> {
    const [fromMs, state] = [performance.now(), { isOver: false }];
    const quiet = [...consumers].map(async ([title, consumer]) => {
      const seconds = (await longestQuietMs(consumer, () => state.isOver)) / 1_000;
      return `  ${title.padEnd(36)}${seconds.toFixed(1)} s`;
    });
    const rows = await change()
      .then(untilNothingIsMissing)
      .finally(() => (state.isOver = true));
    const writes = (longestGapMs(writer.acknowledged, fromMs) / 1_000).toFixed(1);
    const head = `${what}: 0 of ${rows} rows are missing; ${writes} s without a write, without a row for`;
    console.info([head, ...(await Promise.all(quiet))].join('\n'));
  }

  async function untilSafe(): Promise<string> {
    const leader = await untilWhole(cluster());
    await untilStandbysAreSynchronous(cluster());
    await untilReady(
      cluster(),
      slots,
      [...cluster().members.keys()].filter((name) => name !== leader),
      leader,
    );
    return leader;
  }

  test('every consumer gets every row', async () => {
    await cluster().startAgents();
    const { server: primary } = cluster().member(await untilWhole(cluster()));
    await primary.query(
      `create table orders (id bigint primary key); create publication orders for table orders;
       create role repl login replication; grant select on orders to repl`,
    );
    await untilSafe();
    await startConnect(cluster(), connectPort);
    const workers = { max_worker_processes: 20, max_logical_replication_workers: 12, max_replication_slots: 20 };
    const server = await startPrimary(cluster().sandbox, { name: 'subscriber', postgres, settings: workers });
    subscriber = `host=${server.host} port=${server.port} user=postgres`;
    writer.start();
    for (const { title, start } of recipes)
      consumers.set(title, await start({ cluster: cluster(), subscriber: server, connectPort, dnsPort }));
    for (const [title, { isReady }] of consumers) await eventually(isReady, { what: `${title} to stream`, timeoutMs });
    await untilNothingIsMissing();
  });

  test('a primary that dies: every consumer goes on with the next one, and nothing is missing', async () => {
    const { agent, server } = cluster().member(await untilSafe());
    await measure('Failover', () => Promise.all([agent.kill(), server.kill()]));
    await agent.start();
  });

  testWhere(!isCiSelection)(
    'a switchover: every consumer goes on with the next one, and nothing is missing',
    async () => {
      const old = await untilSafe();
      await measure('Switchover', () => slotkeeper(cluster().member(old), 'switchover', '--force'));
      expect(await untilWhole(cluster())).not.toBe(old);
    },
  );

  test('slotkeeper subscriptions finds nothing to redirect', async () => {
    const [member] = cluster().members.values();
    const said = await slotkeeper(member!, 'subscriptions', subscriber, '--redirect', '--force', '--json');
    const rows = JSON.parse(said) as { slot: string; leads_to: string; ready: boolean }[];
    const goals = Object.fromEntries(rows.map((row) => [row.slot, row.leads_to]));
    expect(goals).toMatchObject({ hosts: 'primary', connect: 'unknown' });
    expect(Object.values(goals)).not.toContain('elsewhere');
  });

  for (const { title, why } of leftOut) {
    console.warn(`NOT TESTED: ${title} (${why})`);
    test(title, ({ skip }) => skip(why));
  }
});
