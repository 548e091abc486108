import { readdir, readFile, rename, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { throwawayPort } from '../../../src/commands/drill/postgres/throwaway-conf.ts';
import { readLockFile } from '../../../src/postgres/files/lock-file.ts';
import { isAlive, processesOf, type ProcessIdentity, processWith } from '../../../src/process/process-table.ts';
import { signal } from '../../../src/process/signals.ts';
import { Consumer } from '../../demo/consumer.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { slotsOn, timeoutMs, untilReady } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { drill, type DrillPlace, type RunningDrill, startDrill } from '../../support/drill/command.ts';
import { expectFailureInEveryView } from '../../support/drill/verdict-views.ts';
import { eventually } from '../../support/eventually.ts';
import { overlappingTransactions, type Transactions } from '../../support/transactions.ts';

/** In a table that nothing writes to, and so in no WAL that the drill copies. */
const coldRow = 'only in the files of the real servers';

describe('the drill beside running agents, with a tablespace, a linked pg_wal and the layout of Debian', () => {
  const cluster = useCluster({
    major: 18,
    members: oneStandby,
    layout: 'debian',
    settings: { allow_in_place_tablespaces: true, archive_mode: 'always', archive_command: 'true' },
  });
  let primary: PostgresServer;
  let standby: PostgresServer;
  let place: DrillPlace;
  let writers: Transactions;
  let consumer: Consumer;

  beforeAll(async () => {
    [primary, standby] = [cluster().member('alpha').server, cluster().member('beta').server];
    const { sandbox, primaryUrl } = cluster();
    place = { member: cluster().member('beta'), workDir: await sandbox.makeFolder('work', 'server') };
    await primary.query(`create tablespace fast location ''`);
    await primary.query('create database shop tablespace fast');
    await primary.query('create table orders (id bigint primary key); create publication orders for table orders');
    await primary.query(
      `create table cold with (autovacuum_enabled = off) as select '${coldRow}' as note from generate_series(1, 20000);
       create table lookup (note text primary key) with (user_catalog_table);
       insert into lookup values ('kept');
       create table filler (note text)`,
      [],
      'shop',
    );
    await primary.query('vacuum freeze cold', [], 'shop');
    await primary.query('checkpoint');
    await standby.untilReplayed(primary);
    await standby.stop();
    const volumes = await sandbox.makeFolder('volumes', 'server');
    const [oid = ''] = await readdir(join(standby.dataDir, 'pg_tblspc'));
    for (const [name, path] of Object.entries({ wal: 'pg_wal', fast: join('pg_tblspc', oid) })) {
      await rename(join(standby.dataDir, path), join(volumes, name));
      await symlink(join(volumes, name), join(standby.dataDir, path));
    }
    await standby.start();
    await cluster().configure({
      slots: {
        orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' },
        audit: { type: 'logical', database: 'shop', plugin: 'test_decoding' },
      },
    });
    await cluster().startAgents();
    await untilReady(cluster(), ['orders', 'audit'], ['beta'], 'alpha');
    writers = overlappingTransactions({ findPrimary: primaryUrl, table: 'orders', writers: 2 });
    consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary: primaryUrl });
  }, 240_000);

  afterAll(async () => {
    await Promise.all([writers.stop(), consumer.stop()]);
  });

  const drillSlots = async (): Promise<readonly string[]> =>
    [...(await slotsOn(primary)).keys()].filter((name) => name.startsWith('slotkeeper_drill_'));
  const untilNoDrillSlot = (): Promise<true> =>
    eventually(async () => (await drillSlots()).length === 0, { what: 'the end of the temporary slots', timeoutMs });
  const helpers = (): readonly ProcessIdentity[] =>
    processesOf(new Set(['sh', 'postgres']), (line) => line.includes(place.workDir));

  interface HeldDrill extends RunningDrill {
    readonly data: string;
    readonly postmaster: ProcessIdentity;
    readonly release: () => void;
  }

  /** A drill with a promoted copy, which waits for the primary's answer until it is released. */
  async function heldDrill(): Promise<HeldDrill> {
    await untilNoDrillSlot();
    // With the slot at the end of the WAL, the drill waits for more.
    await primary.query(`select pg_replication_slot_advance('audit', pg_current_wal_lsn())`, [], 'shop');
    const running = startDrill(place, '--slot', 'audit', '--wait', '600');
    await eventually(() => running.stderr().includes('Waiting for WAL'), { what: 'the wait for WAL', timeoutMs });
    const [row] = await primary.query<{ pid: number }>(
      `select active_pid as pid from pg_replication_slots where slot_name like 'slotkeeper_drill_%'`,
    );
    const backend = processWith(row?.pid ?? 0);
    if (backend === null) throw new Error('the drill has no slot on the primary');
    signal(backend, 'SIGSTOP');
    const release = (): void => void signal(backend, 'SIGCONT');
    cluster().sandbox.atClose(() => Promise.resolve().then(release));
    await eventually(
      async () => {
        if (running.stderr().includes('Replaying')) return true;
        await primary.query(`insert into filler select repeat('x', 1000) from generate_series(1, 400)`, [], 'shop');
        return false;
      },
      { what: 'enough WAL', timeoutMs, intervalMs: 200 },
    );
    await eventually(() => running.stderr().includes('Decoding audit'), { what: 'the promotion', timeoutMs });
    const [folder = ''] = await readdir(place.workDir);
    const data = join(place.workDir, folder, 'data');
    const postmaster = processWith((await readLockFile(data))?.pid ?? 0);
    if (postmaster === null) throw new Error(`no server runs on ${data}`);
    return { ...running, data, postmaster, release };
  }

  async function askCopy(data: string, sql: string): Promise<readonly unknown[]> {
    const client = new pg.Client({ host: data, port: throwawayPort, user: 'postgres', database: 'shop' });
    await client.connect();
    const { rows } = await client.query<Record<string, unknown>>(sql).finally(() => client.end());
    return rows.flatMap((row) => Object.values(row));
  }

  test('a failed drill shows in all views, outlasts its agent, and ends with a drill that passes', async () => {
    await expectFailureInEveryView(cluster(), place);
  }, 300_000);

  test('the copy has the catalogs and no user data, and is isolated; kill -9 leaves nothing behind', async () => {
    const { pid, data, postmaster, release } = await heldDrill();
    const entries = await readdir(data, { recursive: true, withFileTypes: true });
    expect(entries.filter((entry) => entry.isSymbolicLink())).toEqual([]);
    const [cold, size] = await askCopy(data, `select pg_relation_filepath('cold'), pg_relation_size('cold')::int`);
    expect(cold).toMatch(/^pg_tblspc/);
    expect(await stat(join(data, String(cold)))).toMatchObject({ size, blocks: 0, nlink: 1 });
    expect(await readFile(join(standby.dataDir, String(cold)), 'latin1')).toContain(coldRow);
    expect(await askCopy(data, `select note from lookup where note = 'kept'`)).toEqual(['kept']);
    const outward = `'listen_addresses', 'primary_conninfo', 'restore_command', 'shared_preload_libraries', 'external_pid_file'`;
    expect(await askCopy(data, `select name from pg_settings where name in (${outward}) and setting <> ''`)).toEqual(
      [],
    );
    expect(await askCopy(data, `select name from pg_settings where setting like '%${standby.home}%'`)).toEqual([]);
    const workers = `backend_type ~ 'archiver|launcher|walreceiver|logical|slotsync'`;
    expect(await askCopy(data, `select backend_type from pg_stat_activity where ${workers}`)).toEqual([]);

    process.kill(pid, 'SIGKILL');
    release();
    await eventually(async () => (await readdir(place.workDir)).length === 0 && helpers().length === 0, {
      what: 'the guards to clean up',
      timeoutMs,
    });
    expect(isAlive(postmaster)).toBe(false);
    await untilNoDrillSlot();
  });

  test('with traffic and a connected consumer both slots are identical, and what a killed drill has left is removed', async () => {
    const { pid, postmaster, release, ended } = await heldDrill();
    const guards = helpers().filter((helper) => helper.pid !== postmaster.pid);
    for (const guard of guards) signal(guard, 'SIGSTOP');
    process.kill(pid, 'SIGKILL');
    for (const guard of guards) signal(guard, 'SIGKILL');
    release();
    await ended;
    expect(isAlive(postmaster)).toBe(true);

    consumer.start();
    writers.start();
    await writers.untilMore(20);
    await primary.query(`alter table filler add column extra int; insert into lookup values ('new')`, [], 'shop');
    await standby.untilReplayed(primary);
    const { code, slots } = await drill(place, '--wait', '4');
    expect(slots).toMatchObject([
      { slot: 'audit', outcome: 'identical', plugin: 'test_decoding' },
      { slot: 'orders', outcome: 'identical', plugin: 'pgoutput' },
    ]);
    for (const { transactions } of slots) expect(transactions).toBeGreaterThan(0);
    expect(code).toBe(0);
    expect(isAlive(postmaster)).toBe(false);
    await Promise.all([writers.stop(), consumer.stop()]);
    for (const { agent } of cluster().members.values())
      expect(await agent.log()).not.toMatch(/slotkeeper[_-]drill[_-]/);
  });

  test("the hint gives the line of pg_hba.conf that the slot's database lacks", async () => {
    const file = join(primary.configDir, 'pg_hba.conf');
    const usual = await readFile(file, 'utf8');
    const use = async (text: string): Promise<void> => {
      await writeFile(file, text);
      await primary.query('select pg_reload_conf()');
    };
    await use(`host shop all 127.0.0.1/32 reject\n${usual}`);
    const { slots } = await drill(place, '--slot', 'audit').finally(() => use(usual));
    expect(slots[0]?.remedy).toContain('add "host shop postgres 127.0.0.1/32 scram-sha-256" to pg_hba.conf');
  });

  test('a failover during a drill succeeds, and the drill does not call the slot broken', async () => {
    const { ended, release } = await heldDrill();
    await primary.kill();
    release();
    await standby.promote();
    const { code, stdout } = await ended;
    expect(stdout).toMatch(/^audit: not checked \(on the primary: /);
    expect(code).toBe(5);
    expect(await readdir(place.workDir)).toEqual([]);
    expect([...(await slotsOn(standby)).keys()]).toEqual(expect.arrayContaining(['audit', 'orders']));
  });
});
