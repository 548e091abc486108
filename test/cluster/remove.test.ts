import { spawnSync } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { describe, expect, onTestFinished, test } from 'vitest';
import { cleanUpScript, handBackScript } from '../../src/commands/maintenance/leaving-steps.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import type { PostgresServer } from '../sandbox/postgres-server.ts';
import { runAsServer } from '../sandbox/server-user.ts';
import { slotsOn, timeoutMs, untilAllRun, untilLeads, untilReady } from '../support/cluster-state.ts';
import { type ClusterUnderTest, oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { editFile } from '../support/member-file.ts';

const waiting = { timeout: timeoutMs, interval: 200 };

function runOn({ dataDir, binDir, port, home }: PostgresServer, script: string): Promise<unknown> {
  const variables = [`PGDATA=${dataDir}`, `PATH=${binDir}:/usr/bin:/bin`, `PGPORT=${port}`, 'PGHOST=127.0.0.1'];
  return runAsServer('/usr/bin/env', [...variables, 'PGUSER=postgres', 'sh', '-c', script], home);
}

async function stateOf(cluster: ClusterUnderTest) {
  const servers = [...cluster.members.values()].map(async ({ server }) => ({
    slots: [...(await slotsOn(server)).keys()].sort(),
    settings: await server.query(`select name, setting, applied from pg_file_settings order by 1, 2`),
    files: [...(await readdir(server.dataDir)), ...(await readdir(server.home))].sort(),
  }));
  const read = async (path: string): Promise<unknown> => JSON.parse(await cluster.consul.request('GET', path));
  return {
    servers: await Promise.all(servers),
    keys: (await cluster.client.readPrefix('', { index: 0, waitMs: 0, signal: AbortSignal.timeout(5_000) })).entries,
    nodes: await cluster.client.nodeNames(AbortSignal.timeout(5_000)),
    services: await read('/v1/catalog/services'),
  };
}

const stateFile = ({ dataDir }: PostgresServer) => join(dataDir, 'slotkeeper.state.json');
const stateIn = async (server: PostgresServer) =>
  JSON.parse(await readFile(stateFile(server), 'utf8')) as { slots: object[] };

/** The agent records a copy's identity after its next poll, which can be after the copy is ready. */
async function untilIdentified(server: PostgresServer, slot: string): Promise<void> {
  await expect
    .poll(async () => (await stateIn(server)).slots, waiting)
    .toContainEqual(expect.objectContaining({ name: slot, identity: expect.any(String) as unknown }));
}

/** Stops the agents, runs `slotkeeper remove`, and runs the script that it prints on each host. */
async function removeAsPrinted(cluster: ClusterUnderTest, meanwhile?: () => Promise<void>): Promise<void> {
  await untilIdentified(cluster.member('beta').server, 'orders');
  for (const { agent } of cluster.members.values()) await agent.stop();
  await meanwhile?.();
  const args = [slotkeeperScript(), 'remove', '--config', cluster.member('alpha').agent.configFile];
  const removed = spawnSync(process.execPath, args, { input: 'test\nYes I am aware\n', encoding: 'utf8' });
  expect(removed).toMatchObject({ status: 0, stderr: '' });
  const script = /as a superuser\.\n\n(.*)\n\nIt lists/s.exec(removed.stdout)?.[1] ?? 'false';
  for (const { server } of cluster.members.values()) await runOn(server, script);
}

/** Restarts both servers, and expects a new row to reach the standby and the slot. */
async function expectWorkingAfterRestarts(cluster: ClusterUnderTest): Promise<void> {
  const [alpha, beta] = [cluster.member('alpha').server, cluster.member('beta').server];
  for (const server of [alpha, beta]) await runOn(server, 'pg_ctl restart -l log/restart.log');
  await alpha.query('insert into orders values (7)');
  await expect.poll(() => beta.query('select id from orders'), waiting).toEqual([{ id: 7 }]);
  const changes = await alpha.query(`select from pg_logical_slot_get_changes('orders', null, null) where data ~ ':7$'`);
  expect(changes).toHaveLength(1);
}

test('the manual has the scripts that the command prints', async () => {
  const page = (await readFile(new URL('../../docs/remove.md', import.meta.url), 'utf8')).replaceAll(/^ +/gm, '');
  for (const script of [handBackScript, cleanUpScript()]) expect(page).toContain(script.replaceAll(/^ +/gm, ''));
});

test.each(['sh', 'bash'])('in %s, a script changes nothing if psql fails', async (shell) => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-leaving-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const files = ['patroni.dynamic.json', 'slotkeeper.state.json', 'slotkeeper.upstream.conf', 'standby.signal'];
  for (const name of files) await writeFile(join(folder, name), '');
  const scripts = `psql() { return 2; }\n${handBackScript}\n${cleanUpScript(files)}\necho still here`;
  const env = { PATH: process.env['PATH'], PGDATA: folder };
  expect(spawnSync(shell, ['-c', scripts], { cwd: folder, env, encoding: 'utf8' }).stdout).toBe('still here\n');
  expect((await readdir(folder)).sort()).toEqual(files);
});

describe('leaving ha: observe', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 17 });

  test('slots, settings, files and Consul are as before the installation', async () => {
    const alpha = cluster().member('alpha').server;
    await alpha.query('create table orders (id int)');
    await alpha.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    const before = await stateOf(cluster());
    await cluster().configure({ slots: { alpha: { type: 'physical' }, beta: { type: 'physical' } } });
    await cluster().startAgents();
    const copied = async () => {
      await alpha.query(
        `select pg_log_standby_snapshot(), pg_replication_slot_advance('orders', pg_current_wal_lsn())`,
      );
      return [...(await slotsOn(cluster().member('beta').server)).keys()];
    };
    await expect.poll(copied, waiting).toEqual(expect.arrayContaining(['orders', 'slotkeeper_template_postgres']));
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');

    await removeAsPrinted(cluster());
    await expect.poll(() => stateOf(cluster()), { ...waiting, timeout: 10_000 }).toEqual(before);
    await expectWorkingAfterRestarts(cluster());
  });

  test("a later slot of a copy's name stays, as do a slot without an identity and another scope's node", async () => {
    const [alpha, beta] = [cluster().member('alpha').server, cluster().member('beta').server];
    await cluster().configure({ slots: { alpha: { type: 'physical' }, beta: { type: 'physical' } } });
    await cluster().startAgents();
    const hasCopy = async () => {
      await alpha.query(
        `select pg_log_standby_snapshot(), pg_replication_slot_advance('orders', pg_current_wal_lsn())`,
      );
      return (await slotsOn(beta)).has('orders');
    };
    await expect.poll(hasCopy, waiting).toBe(true);
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const { consul, client } = cluster();
    const nodes = ['slotkeeper-test-alpha', 'slotkeeper-test-beta'];
    for (const Node of nodes)
      await consul.request('PUT', '/v1/catalog/register', JSON.stringify({ Node, Address: '127.0.0.1' }));
    await consul.request('PUT', '/v1/session/create', JSON.stringify({ Node: nodes[1], Checks: [], NodeChecks: [] }));

    await removeAsPrinted(cluster(), async () => {
      await beta.query(
        `select pg_copy_logical_replication_slot('orders', 'aside'), pg_drop_replication_slot('orders')`,
      );
      await beta.query(`select pg_copy_logical_replication_slot('aside', 'orders'), pg_drop_replication_slot('aside')`);
      await beta.query(`select pg_copy_logical_replication_slot('orders', 'unidentified')`);
      const state = await stateIn(beta);
      state.slots.push({ name: 'unidentified', made: true, identity: null });
      await writeFile(stateFile(beta), JSON.stringify(state));
    });
    expect([...(await slotsOn(beta)).keys()].sort()).toEqual(['orders', 'unidentified']);
    expect((await client.nodeNames(AbortSignal.timeout(5_000))).filter((name) => nodes.includes(name))).toEqual([
      nodes[1],
    ]);
  });
});

describe('leaving ha: manage', { timeout: 3 * timeoutMs }, () => {
  const slots = { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } };
  const cluster = useCluster({ members: oneStandby, major: 17, ha: 'manage', dynamicConfig: { slots } });

  test('the cluster returns to ha: observe', async () => {
    const alpha = cluster().member('alpha');
    for (const member of cluster().members.values())
      await editFile(member, ({ postgresql }) => {
        delete postgresql['pgpass'];
        postgresql['pg_hba'] = [
          'host all all 127.0.0.1/32 trust',
          'local all all trust',
          'host replication all 127.0.0.1/32 md5',
        ];
        postgresql.authentication['replication'] = { username: 'repl', password: 'x' };
      });
    await alpha.agent.start();
    await untilLeads(cluster(), 'alpha');
    await cluster().startAgents('beta');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await alpha.server.query('create table orders (id int)');

    await slotkeeper(alpha, 'pause', '--wait');
    for (const member of cluster().members.values()) {
      await member.agent.stop();
      if (member !== alpha)
        await expect(runOn(member.server, cleanUpScript())).rejects.toThrow('hand-back script first');
      await runOn(member.server, handBackScript);
      await editFile(member, (file) => {
        delete file.ha;
      });
    }
    await slotkeeper(
      alpha,
      'edit-config',
      '--set',
      'slots.alpha.type=physical',
      '--set',
      'slots.beta.type=physical',
      '--force',
    );
    for (const key of ['slotkeeper/terms', 'slotkeeper/lease', 'sync', 'failsafe'])
      await cluster().consul.request('DELETE', `/v1/kv/service/test/${key}`);
    await cluster().startAgents();
    await slotkeeper(alpha, 'resume', '--wait');
    await untilAllRun(cluster());
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await expect.poll(() => slotkeeper(alpha, 'status'), waiting).toContain('Health: OK');
  });

  test('and to a plain cluster, which needs no file of slotkeeper', async () => {
    await removeAsPrinted(cluster());
    const { servers, keys, nodes } = await stateOf(cluster());
    expect(
      [...servers.flatMap(({ files }) => files), ...nodes].filter((name) =>
        /slotkeeper(?!\.postgresql\.log)|patroni/.test(name),
      ),
    ).toEqual([]);
    expect([keys, ...servers.map(({ slots: left }) => left)]).toEqual([[], ['beta', 'orders'], []]);
    await expectWorkingAfterRestarts(cluster());
  });
});
