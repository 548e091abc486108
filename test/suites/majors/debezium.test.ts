import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { Writer } from '../../demo/writer.ts';
import { freePort } from '../../sandbox/ports.ts';
import { timeoutMs } from '../../support/cluster-state.ts';
import { slotkeeper, useCluster } from '../../support/cluster.ts';
import { debezium } from '../../support/consumers/debezium.ts';
import { startConnect } from '../../support/consumers/recipes.ts';
import { eventually } from '../../support/eventually.ts';
import { nameNewServer, newDataOf, targetPrograms } from '../../support/major-upgrade.ts';
import { untilWhole } from '../../support/managed-cluster.ts';

const binDir = await targetPrograms();
// Its own position is one of the old cluster's WAL.
const recipe = await debezium('offset.mismatch.strategy=trust_slot');
const connectPort = await freePort();

const cluster = useCluster({
  verdict: { lostRows: 0, withoutWritesMs: 300_000 },
  members: [{ name: 'alpha', upstream: null }],
  ha: 'manage',
  major: 15,
  dynamicConfig: { slots: { [recipe.slot]: { type: 'logical', database: 'postgres', plugin: recipe.plugin } } },
});
const writer = new Writer({ findPrimary: () => cluster().primaryUrl(), table: 'orders', rowsPerSecond: 50 });
afterAll(() => writer.stop());

/** Through `slotkeeper connect`, which leads nobody to a server whose agent is stopped. */
test('Debezium goes on after an upgrade from 15 to 18, and misses nothing', { timeout: 5 * timeoutMs }, async () => {
  await cluster().startAgents();
  const member = cluster().member(await untilWhole(cluster()));
  const { server, agent } = member;
  await server.query('create role repl login superuser; create table orders (id bigint primary key)');
  await server.query('create publication orders for table orders');
  await startConnect(cluster(), connectPort);
  const reader = await recipe.start({ cluster: cluster(), subscriber: server, connectPort, dnsPort: 0 });
  writer.start();
  const untilNothingIsMissing = async (): Promise<number> => {
    const wanted = writer.acknowledged.size + 200;
    await eventually(() => writer.acknowledged.size >= wanted, { what: '200 more rows', timeoutMs });
    const rows = [...writer.acknowledged.keys()];
    await eventually(
      async () => {
        const arrived = await reader.rows();
        const missing = rows.filter((row) => !arrived.has(row));
        if (missing.length === 0) return true;
        throw new Error(`${missing.length} of ${rows.length} are missing, first ${missing[0]}`);
      },
      { what: 'every acknowledged row to arrive', timeoutMs: 2 * timeoutMs, intervalMs: 250 },
    );
    return rows.length;
  };
  await untilNothingIsMissing();

  await slotkeeper(member, 'pause', '--wait');
  await agent.stop();
  const upgrade = ['upgrade', '--to=18', `--bin-dir=${binDir}`, `--data-dir=${newDataOf(member)}`, '--force'];
  expect(await slotkeeper(member, ...upgrade)).toContain('Success');
  await nameNewServer(member, binDir);
  await agent.start();
  await slotkeeper(member, 'resume');
  const rows = await untilNothingIsMissing();
  // Where it takes its own position for lost, it copies the whole table anew.
  const received = await readFile(join(cluster().sandbox.folder, recipe.slot, 'log'), 'utf8');
  const [first = 0] = writer.acknowledged.keys();
  expect(received.match(new RegExp(`"after":{"id":${first}}`, 'g'))).toHaveLength(1);
  console.info(`Debezium has all of ${rows} rows`);
});
