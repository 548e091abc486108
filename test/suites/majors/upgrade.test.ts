import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, describe, expect, test } from 'vitest';
import { progressInCluster } from '../../../src/cluster/rebuilding-members.ts';
import { nativeSince } from '../../../src/slots/view/method.ts';
import { Consumer } from '../../demo/consumer.ts';
import { longestGapMs, Writer } from '../../demo/writer.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { untilReady } from '../../support/cluster-state.ts';
import { listedProblems, slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { countEvent } from '../../support/event-cost.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import {
  copyOptions,
  heldPrograms,
  nameNewServer,
  newDataOf,
  targetMajor,
  targetPrograms,
  upgradableMajors,
} from '../../support/major-upgrade.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { rowsThrough } from '../../support/rows-through.ts';

const asked = (process.env['SLOTKEEPER_TEST_PG_MAJORS'] ?? (isCiSelection ? '15' : '13,15,16,17'))
  .split(',')
  .map(Number);
const older = asked.filter((major) => major < targetMajor);
const binDir = await targetPrograms();

/** What docs/upgrade-postgresql.md tells people to do, with a writer and three kinds of consumers all the time. */
describe.each(await upgradableMajors(older))('from PostgreSQL %i to 18', { timeout: 300_000 }, (major) => {
  const cluster = useCluster({
    verdict: { lostRows: 0, withoutWritesMs: 300_000 },
    members: twoStandbys,
    ha: 'manage',
    major,
    dynamicConfig: {
      postgresql: { parameters: { work_mem: '13MB', max_replication_slots: 14 } },
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
      // PostgreSQL has its own say then in what consumers get, and when.
      failover_slots: major < nativeSince ? {} : { method: 'native', standby_slot_names: 'all' },
    },
  });
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 50 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary, remembers: true });
  const rows = rowsThrough(writer, consumer);
  let leader = '';
  let subscriber: PostgresServer;
  let reader: SandboxProcess;
  let readerFile = '';
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  const member = () => cluster().member(leader);
  const upgrade = (programs: string, ...words: readonly string[]): Promise<string> =>
    slotkeeper(member(), 'upgrade', '--to=18', `--bin-dir=${programs}`, `--data-dir=${newDataOf(member())}`, ...words);

  /** What each consumer has, by the numbers of the rows. */
  async function arrived(): Promise<Readonly<Record<string, ReadonlySet<number>>>> {
    const subscribed = await subscriber.query<{ id: string }>('select id::text from orders');
    const read = [...(await readFile(readerFile, 'utf8')).matchAll(/INSERT: id\[bigint\]:(\d+)/g)];
    return {
      ...{ 'a consumer that remembers its position': consumer.rows },
      'a subscription': new Set(subscribed.map(({ id }) => Number(id))),
      pg_recvlogical: new Set(read.map(([, id]) => Number(id))),
    };
  }

  async function untilNobodyLacksARow(): Promise<void> {
    const acknowledged = [...writer.acknowledged.keys()];
    await eventually(
      async () => {
        const missing = Object.entries(await arrived()).map(([who, has]) => {
          return `${who} lacks ${acknowledged.filter((row) => !has.has(row)).length} of ${acknowledged.length}`;
        });
        if (missing.every((text) => text.includes(' lacks 0 of '))) return true;
        throw new Error(missing.join('; '));
      },
      { what: 'every acknowledged row to arrive', timeoutMs: 60_000, intervalMs: 250 },
    );
  }

  test('a cluster with consumers', async () => {
    await cluster().startAgents();
    const first = cluster().member(await untilWhole(cluster()));
    const standbys = [...cluster().members.keys()].filter((name) => name !== first.name);
    await untilReady(cluster(), ['orders'], standbys, first.name);
    // So that the old cluster has a timeline 2 as well.
    await first.agent.stop();
    await untilWhole(cluster(), standbys);
    await first.agent.start();
    leader = await untilWhole(cluster());
    const { server } = member();
    await server.query('create table orders (id bigint primary key)');
    await server.query('create publication orders for table orders');
    await server.query(`select pg_create_logical_replication_slot('audit', 'test_decoding')`);
    await server.query("select pg_replication_origin_create('site' || n) from generate_series(0, 12) as n");
    await server.query("select pg_replication_origin_advance('site' || n, '5/A0') from generate_series(1, 12) as n");
    const { sandbox } = cluster();
    const postgres = await findPostgres(major);
    subscriber = await startPrimary(sandbox, { name: 'warehouse', postgres, settings: {}, layout: 'own' });
    await subscriber.query('create table orders (id bigint primary key)');
    const source = `host=127.0.0.1 port=${server.port} user=postgres dbname=postgres`;
    const marked = major < nativeSince ? '' : ' with (failover = true)';
    await subscriber.query(`create subscription shipped connection '${source}' publication orders${marked}`);
    readerFile = join(subscriber.home, 'read');
    reader = await sandbox.spawn({
      name: 'reader',
      user: 'server',
      command: join(server.binDir, 'pg_recvlogical'),
      args: [
        ...['--slot=audit', '--start', `--file=${readerFile}`, '--fsync-interval=1', '--status-interval=1'],
        ...['--host=127.0.0.1', `--port=${server.port}`, '--username=postgres', '--dbname=postgres'],
      ],
      logFile: join(sandbox.folder, 'reader.log'),
    });
    writer.start();
    consumer.start();
    await rows.untilMore(100);
    await untilNobodyLacksARow();
  });

  test('a dry run changes nothing', async () => {
    const { home } = member().server;
    const before = (await readdir(home)).sort();
    const elsewhere = [`--data-dir=${join(home, 'new', '18')}`, `--wal-dir=${join(home, 'wal', '18')}`];
    expect(await upgrade(binDir, '--dry-run')).toContain('Success');
    expect(
      await slotkeeper(member(), 'upgrade', '--to=18', `--bin-dir=${binDir}`, ...elsewhere, '--dry-run'),
    ).toContain('Success');
    expect((await readdir(home)).sort()).toEqual(before);
    await rows.untilMore(10);
  });

  test('the leader is upgraded, and no consumer lacks a row', async ({ task }) => {
    const beganAt = performance.now();
    const count = countEvent(writer, consumer);
    await slotkeeper(member(), 'pause', '--wait');
    await member().agent.stop();
    const how = await copyOptions(member());
    const isShown = async (): Promise<boolean> =>
      progressInCluster(await cluster().read()).some((one) => one.member === leader && one.doneBytes > 0);
    // The command does not wait for a measurement, so pg_upgrade could otherwise end before the first one.
    const held = await heldPrograms(member(), binDir);
    const [said] = await Promise.all([
      upgrade(held.binDir, '--force', ...how),
      eventually(isShown, { what: 'the progress of the upgrade', timeoutMs: 120_000 }).finally(held.release),
    ]);
    expect((await cluster().read()).upgradeProgress).toBeNull();
    expect(said).toContain('Success');
    await nameNewServer(member(), binDir);
    await member().agent.start();
    await slotkeeper(member(), 'resume');
    await rows.untilMore(100);
    await untilNobodyLacksARow();
    // From 17 on pg_upgrade itself brings slots over; before, the command makes them in the new cluster.
    const method = major < nativeSince ? 'made anew' : 'pg_upgrade';
    const { missing } = await count.end(task, { event: 'major upgrade', postgres: `${major} to 18`, method });
    expect(missing).toBe(0);
    const seconds = (longestGapMs(writer.acknowledged, beganAt) / 1_000).toFixed(1);
    console.info(`${seconds} s without writes${how.map((option) => `, with ${option}`).join('')}`);
  });

  test('replication origins keep their positions, and a removed parameter returns to its default', async () => {
    const { server } = member();
    const origins = await server.query(
      'select pg_replication_origin_progress(roname, false)::text as at, count(*)::int from pg_replication_origin group by 1 order by 1',
    );
    expect.soft(origins).toEqual([
      { at: '5/A0', count: 12 },
      { at: null, count: 1 },
    ]);
    expect(await server.query('show work_mem')).toEqual([{ work_mem: '13MB' }]);
    await slotkeeper(member(), 'edit-config', '--force', '--set', 'postgresql.parameters.work_mem=null');
    await expect.poll(() => server.query('show work_mem'), { timeout: 30_000 }).toEqual([{ work_mem: '4MB' }]);
  });

  test('the standbys copy it, and have its slots', async () => {
    const others = [...cluster().members.keys()].filter((name) => name !== leader);
    for (const name of others) {
      await cluster().member(name).agent.stop();
      await nameNewServer(cluster().member(name), binDir);
      await cluster().member(name).agent.start();
    }
    await untilWhole(cluster());
    await untilReady(cluster(), ['orders', 'shipped', 'audit'], others, leader);
    await eventually(
      async () => {
        const problems = await listedProblems(member());
        if (problems.length > 0) throw new Error(problems.join('; '));
        return true;
      },
      { what: 'no problem to be listed', timeoutMs: 30_000, intervalMs: 500 },
    );
  });

  test('the next switchover works, too', async () => {
    await untilNobodyLacksARow();
    await reader.stop();
    await slotkeeper(member(), 'switchover', '--force');
    expect(await untilWhole(cluster())).not.toBe(leader);
    await rows.untilMore(100);
    await rows.untilAllArrived();
  });

  test('the history has each change once with its cause, although timeline 2 began twice', async () => {
    const changes = async (): Promise<unknown> =>
      (JSON.parse(await slotkeeper(member(), 'status', '--json')) as { leader_changes: unknown }).leader_changes;
    const survived = expect.arrayContaining([{ slot: 'orders', effect: 'survived' }]) as unknown;
    await expect.poll(changes, { timeout: 30_000 }).toMatchObject([
      { timeline: 2, former_leader: leader, cause: 'operator', detail: 'switchover', slots: survived },
      { timeline: 1, leader, cause: 'operator', detail: 'upgrade' },
      { timeline: 2, leader, cause: 'operator', detail: 'shutdown' },
    ]);
  });
});
