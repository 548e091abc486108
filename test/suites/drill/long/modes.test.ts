import { readFile, writeFile } from 'node:fs/promises';
import { exhaustMap, interval } from 'rxjs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseDocument } from 'yaml';
import type { Method } from '../../../../src/domain/slot.ts';
import { Consumer } from '../../../demo/consumer.ts';
import type { SandboxCluster } from '../../../sandbox/cluster.ts';
import { timeoutMs, untilReady } from '../../../support/cluster-state.ts';
import { cascade, clusterForTest, oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { drill, type DrillPlace } from '../../../support/drill/command.ts';
import { eventually } from '../../../support/eventually.ts';
import { untilWhole } from '../../../support/managed-cluster.ts';
import { startWriter } from '../../../support/orders.ts';
import { readyMembers, startBeside } from '../../../support/patroni/beside.ts';
import { forBothManagers, startManagers } from '../../../support/patroni/managers.ts';
import { overlappingTransactions } from '../../../support/transactions.ts';

const orders = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };
/** Not named after the slot, so the drill has to learn it from the consumer. */
const schema = 'create table orders (id bigint primary key); create publication feed for table orders';

function startConsumer({ primaryUrl: findPrimary }: SandboxCluster): void {
  const consumer = new Consumer({ slot: 'orders', publication: 'feed', findPrimary });
  onTestFinished(() => consumer.stop());
  consumer.start();
}

async function startTraffic(cluster: SandboxCluster): Promise<void> {
  const writers = overlappingTransactions({ findPrimary: cluster.primaryUrl, table: 'orders', writers: 2 });
  onTestFinished(() => writers.stop());
  startConsumer(cluster);
  writers.start();
  await writers.untilMore(20);
}

/** PostgreSQL can leave a synchronized copy behind until a catalog changes (FACTS 3), and the drill waits for the copy. */
function startCatalogChanges(cluster: SandboxCluster): void {
  const changes = interval(1_000)
    .pipe(exhaustMap(() => cluster.member('alpha').server.query('analyze orders; select pg_log_standby_snapshot()')))
    .subscribe();
  onTestFinished(() => changes.unsubscribe());
}

async function expectIdentical(cluster: SandboxCluster, leader: string, place: DrillPlace): Promise<void> {
  const streaming = `select from pg_stat_activity where query like 'START_REPLICATION%publication_names%' and pid <> pg_backend_pid()`;
  await eventually(async () => (await cluster.member(leader).server.query(streaming)).length > 0, {
    what: 'the consumer',
    timeoutMs,
  });
  const { code, slots, reason } = await drill(place);
  expect(slots, reason).toMatchObject([{ slot: 'orders', outcome: 'identical', plugin: 'pgoutput', reason: null }]);
  expect(slots[0]?.transactions).toBeGreaterThan(0);
  expect(code).toBe(0);
}

describe.each<[number, Method]>([
  [14, 'file_copy'],
  [16, 'template'],
  [17, 'native'],
  [18, 'native'],
])('ha: observe on PostgreSQL %i with %s', (major, method) => {
  const cluster = useCluster({ major, members: oneStandby, agentUser: 'server' });

  test("is identical, drilled by the server's user", async () => {
    await cluster().member('alpha').server.query(schema);
    await cluster().configure({ slots: { orders }, failover_slots: { method, restart: 'allow' } });
    await cluster().startAgents();
    await startTraffic(cluster());
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const member = cluster().member('beta');
    const synced = await member.server.query(
      `select from pg_replication_slots s where to_jsonb(s) ->> 'synced' = 'true'`,
    );
    expect(synced).toHaveLength(method === 'native' ? 1 : 0);
    if (method === 'native') startCatalogChanges(cluster());
    const workDir = await cluster().sandbox.makeFolder('work', 'server');
    await expectIdentical(cluster(), 'alpha', { member, workDir, user: 'server' });
  });
});

describe('the end of a cascade, without full-page writes', () => {
  const cluster = useCluster({ major: 17, members: cascade });

  test('is identical, with a role that is no superuser', async () => {
    const member = cluster().member('gamma');
    // Only now, because a standby cannot be cloned from another without them.
    for (const { server } of cluster().members.values()) await server.alterSystem({ full_page_writes: false });
    await cluster().member('alpha').server.query(`${schema}; create role keeper login replication in role pg_monitor`);
    await cluster().configure({ slots: { orders } });
    await cluster().startAgents();
    await startTraffic(cluster());
    await untilReady(cluster(), ['orders'], ['beta', 'gamma'], 'alpha');
    await cluster().member('alpha').server.query('checkpoint');
    await member.server.untilReplayed(cluster().member('alpha').server);
    await member.server.query('checkpoint');
    const file = parseDocument(await readFile(member.agent.configFile, 'utf8'));
    file.setIn(['postgresql', 'authentication', 'superuser', 'username'], 'keeper');
    const configFile = `${member.agent.configFile}.keeper`;
    await writeFile(configFile, file.toString(), { mode: 0o600 });
    await expectIdentical(cluster(), 'alpha', {
      member: { ...member, agent: { ...member.agent, configFile } },
      workDir: await cluster().sandbox.makeFolder('work', 'server'),
    });
  });
});

describe('ha: manage', () => {
  const cluster = useCluster({ major: 18, ha: 'manage', members: oneStandby });

  test('is identical on the former primary after a switchover', async () => {
    await cluster().startAgents();
    const first = await untilWhole(cluster());
    const second = first === 'alpha' ? 'beta' : 'alpha';
    const member = cluster().member(first);
    await member.server.query(schema);
    await slotkeeper(member, 'edit-config', '--force', '--set', `slots.orders=${JSON.stringify(orders)}`);
    await untilReady(cluster(), ['orders'], [second], first);
    await startTraffic(cluster());
    await slotkeeper(member, 'switchover', '--force', '--candidate', second);
    await untilReady(cluster(), ['orders'], [first], second);
    await expectIdentical(cluster(), second, { member, workDir: await cluster().sandbox.makeFolder('work', 'server') });
  });
});

test('beside Patroni it is identical', { timeout: 300_000 }, async () => {
  const postgresql = { use_slots: true, parameters: { wal_level: 'logical' } };
  const cluster = await clusterForTest(
    forBothManagers({ loop_wait: 1, ignore_slots: [{ type: 'logical' }], postgresql }, 17),
  );
  const { sandbox } = cluster;
  await startManagers(cluster, ['patroni', 'patroni', 'patroni']);
  await startWriter(cluster, 'alpha');
  const leader = cluster.member(await untilWhole(cluster));
  for (const member of cluster.members.values()) await startBeside(sandbox, member, '--ha', 'observe');
  await leader.server.query('alter publication orders rename to feed');
  await leader.server.query(`select pg_create_logical_replication_slot('orders', 'pgoutput')`);
  startConsumer(cluster);
  const standby = await eventually(async () => (await readyMembers(leader, 'orders'))[0], {
    what: 'a ready copy',
    timeoutMs,
  });
  const workDir = await sandbox.makeFolder('work', 'server');
  await expectIdentical(cluster, leader.name, { member: cluster.member(standby), workDir });
});
