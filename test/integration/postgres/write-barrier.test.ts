import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { formatLsn, type Lsn } from '../../../src/domain/lsn.ts';
import { type Barrier, raiseBarrier } from '../../../src/manage/postgres/promotion/barrier.ts';
import { backendPid } from '../../../src/manage/postgres/sql/promotion.ts';
import { isInRecovery } from '../../../src/manage/postgres/sql/recovery-state.ts';
import { connect, type OpenConnection } from '../../../src/postgres/connection/client.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { findServer } from '../../../src/postgres/files/server-processes.ts';
import { createMonitor } from '../../../src/postgres/monitor/monitor.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { firstCommit } from '../../../src/postgres/wal/first-commit.ts';
import { childrenOf, commandLineOf, processWith } from '../../../src/process/process-table.ts';
import { signal, signalGroup } from '../../../src/process/signals.ts';
import { createLocalServer } from '../../../src/slots/postgres/local-server.ts';
import { startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { clusterMajors, completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, passwords, upstreamOf } from './managed-members.ts';
import { lookUntil, never, settingsFor } from './servers.ts';

const complete = await completePostgres(clusterMajors());
const mebibyte = 2n ** 20n;
const parameters = {
  autovacuum: 'off',
  max_prepared_transactions: '4',
  max_slot_wal_keep_size: '64MB',
  max_standby_streaming_delay: '-1',
  max_standby_archive_delay: '-1',
  wal_keep_size: '16MB',
};
/** Sessions that try to write all the time. */
const writers: Readonly<Record<string, pg.ClientConfig & { replication?: string }>> = {
  session: {},
  'session named slotkeeper': { application_name: 'slotkeeper' },
  'session named Patroni': { application_name: 'Patroni heartbeat' },
  'logical walsender': { replication: 'database' },
};

describe.each(complete)('a promotion with a WAL skip on PostgreSQL $major', (postgres) => {
  let sandbox: Sandbox;
  let next: ManagedMember;
  let local: LocalServer;
  let beyond: Lsn;
  let preparedEndedAt: Lsn | null;
  let idle: pg.Client;
  let inTransaction: pg.Client;
  let busy: Promise<unknown>;
  let parallel: Promise<unknown>;
  const warnings: string[] = [];

  const value = async (sql: string): Promise<string | undefined> =>
    (await next.query<{ value: string }>(`select (${sql})::text as value`))[0]?.value;
  const position = async (): Promise<Lsn> => BigInt((await value(`pg_current_wal_insert_lsn() - '0/0'`)) ?? 0);

  async function open(config: pg.ClientConfig = {}): Promise<pg.Client> {
    const client = new pg.Client({ ...next.settings.address, user: 'admin', password: passwords.superuser, ...config });
    client.on('error', () => undefined);
    await client.connect();
    sandbox.atClose(() => client.end());
    return client;
  }

  /** Repeats the statement until it succeeds, and resolves to the WAL position after that; null = the session was ended. */
  async function insist(client: pg.Client, sql: string): Promise<Lsn | null> {
    const succeeds = (text: string): Promise<boolean> =>
      client.query(text).then(
        () => true,
        () => false,
      );
    await succeeds('set default_transaction_read_only = off');
    while (await succeeds('rollback')) if (await succeeds(sql)) return position();
    return null;
  }

  /** Starts a query that never ends by itself, and waits until that many processes sleep in it. */
  async function report(sql: string, processes: number): Promise<{ readonly failure: Promise<unknown> }> {
    const client = await open({ options: '-c parallel_setup_cost=0 -c min_parallel_table_scan_size=0' });
    const failure = client.query(sql).catch((error: unknown) => error);
    const sleeping = `select count(*) from pg_stat_activity where wait_event = 'PgSleep' and query = '${sql}'`;
    await eventually(async () => Number(await value(sleeping)) >= processes, { what: 'the report' });
    return { failure };
  }

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    const old = await managedMember(sandbox, postgres, 'old');
    next = await managedMember(sandbox, postgres, 'next');
    const source = await startPrimary(sandbox, { name: 'source', postgres });
    await source.query('create table t (who text); create publication up for table t');
    await old.server.bootstrap(old.plan(undefined, parameters), allowed, never);
    await old.query('create table t (who text, at pg_lsn default pg_current_wal_insert_lsn())');
    await old.query(`create subscription up connection '${source.connUrl()}' publication up with (copy_data = false)`);
    await old.query(`begin; create table prepared (); prepare transaction 'left'`);
    await old.query('create table big as select generate_series(1, 5000) id; analyze big');
    await old.query('create database dropped');
    await next.server.clone(upstreamOf(old), old.url, never);
    await next.server.start(next.plan(old, parameters), null, never);
    await next.query(`select pg_create_physical_replication_slot('behind', true)`);
    await next.query(`alter system set wal_keep_size = '32MB'`);
    await next.query(
      `alter system set recovery_end_command = $$${postgres.binDir}/pg_isready -t 0 -p ${next.port} -h 127.0.0.1 && touch connected$$`,
    );
    // The promotion ends the pause, so this WAL is replayed behind the barrier. It needs a lock, and every backend's answer.
    await next.query('select pg_wal_replay_pause()');
    ({ failure: parallel } = await report('select count(*) from big where pg_sleep(600) is null', 2));
    await old.query('alter table big add column note text');
    await old.query('drop database dropped');
    const [end] = await old.query<{ lsn: string }>('select pg_current_wal_flush_lsn() as lsn');
    await eventually(async () => (await value(`pg_last_wal_receive_lsn() >= '${end!.lsn}'`)) === 'true', {
      what: 'the WAL',
    });
    await old.server.stop('immediate', never);
    await source.query(`insert into t values ('apply worker')`);
    const { address, credentials } = next.settings;
    local = createLocalServer(settingsFor(source, { address, credentials, dataDir: next.dataDir }));
    sandbox.atClose(() => local.close());

    beyond = ((await local.look(never)).receivedLsn ?? 0n) + 160n * mebibyte;
    idle = await open();
    inTransaction = await open();
    await inTransaction.query('begin; select from t');
    busy = (await open())
      .query('do $$ begin while pg_is_in_recovery() loop end loop; end $$')
      .then(({ command }) => command, String);
    const writing = [];
    for (const [who, config] of Object.entries(writers))
      writing.push(insist(await open(config), `begin read write; insert into t values ('${who}'); commit`));
    const prepared = insist(await open(), `commit prepared 'left'`);
    await next.server.promote(2, 1, { beyond }, never, (text) => void warnings.push(text));
    [preparedEndedAt] = await Promise.all([prepared, ...writing]);
    await next.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
  }, 120_000);
  afterAll(() => sandbox.close());

  test.each([...Object.keys(writers), 'apply worker'])('lets the %s write only after the skip', async (who) => {
    const isAfter = await eventually(() => value(`select at >= '${formatLsn(beyond)}' from t where who = '${who}'`), {
      what: `the row of the ${who}`,
    });
    expect(isAfter).toBe('true');
  });

  test('lets nothing commit before the skip, not even a prepared transaction', async () => {
    expect(preparedEndedAt).toBeGreaterThan(beyond);
    expect((await local.look(never)).skipWindow).toMatchObject({ beyond, commits: 'none' });
  });

  test('holds although recovery waits for a parallel query, and for a command that connects', async () => {
    expect(await parallel).toBeInstanceOf(Error);
    expect(existsSync(join(next.dataDir, 'connected'))).toBe(true);
    expect(warnings).toEqual([]);
  });

  test('ends no session that does not block replay', async () => {
    expect(await busy).toBe('DO');
    expect((await inTransaction.query('commit')).command).toBe('COMMIT');
    const isWritten = (): Promise<unknown> => idle.query(`insert into t values ('idle')`);
    expect(await eventually(isWritten, { what: 'a write' })).toMatchObject({ rowCount: 1 });
  });

  test('keeps a slot although the skip exceeds max_slot_wal_keep_size', async () => {
    await next.query('checkpoint');
    expect(await value(`select restart_lsn is not null from pg_replication_slots where slot_name = 'behind'`)).toBe(
      'true',
    );
  });

  test.each([
    ['restores the former wal_keep_size', null, '32MB'],
    ['keeps a wal_keep_size that was set meanwhile', '48MB', '48MB'],
  ])('the end of the reserve %s', async (_, meanwhile, expected) => {
    await local.reserveWal({ until: beyond, bytes: 200n * mebibyte }, never);
    await lookUntil(local, ({ settings }) => settings.walReserve?.bytes === 200n * mebibyte);
    expect(await value(`current_setting('wal_keep_size')`)).toBe('264MB');
    if (meanwhile !== null) await next.query(`alter system set wal_keep_size = '${meanwhile}'`);
    await local.reserveWal(null, never);
    await lookUntil(local, ({ settings }) => settings.walReserve === undefined);
    expect(await value(`current_setting('wal_keep_size')`)).toBe(expected);
  });

  test('logs no missing configuration file', async () => {
    const log = await readFile(join(next.dataDir, 'slotkeeper.postgresql.log'), 'utf8');
    expect(log).toContain('reloading configuration files');
    expect(log).not.toContain('skipping missing configuration file');
  });

  test('tells the padding of a WAL switch from written bytes', async () => {
    const written = async (): Promise<bigint> => {
      const { currentLsn, paddingBytes } = await local.look(never);
      return (currentLsn ?? 0n) - (paddingBytes ?? 0n);
    };
    const before = await written();
    await next.query(`select pg_logical_emit_message(true, 'test', repeat('x', 20 * 1024 * 1024)), pg_switch_wal()`);
    expect(((await written()) - before) / mebibyte).toBe(20n);
  });

  test.each([
    [`insert into t values ('late')`],
    [`begin; insert into t values ('late'); prepare transaction 'late'`],
    [`commit prepared 'late'`],
    [`select pg_logical_emit_message(false, 'test', '')`],
  ])('the check of the WAL passes over aborted work and switches, and finds: %s', async (sql) => {
    const files = { folder: join(next.dataDir, 'pg_wal'), timeline: 2, segmentBytes: 2 ** 24 };
    const from = await position();
    await next.query(
      `begin; insert into t select repeat('x', n % 900) from generate_series(1, 5000) n; rollback; select pg_switch_wal()`,
    );
    const clean = await position();
    await next.query(sql);
    await next.query('select pg_switch_wal()');
    expect(await firstCommit(files, from, clean)).toBeNull();
    expect(await firstCommit(files, from, await position())).toBeGreaterThanOrEqual(clean);
    await expect(firstCommit({ ...files, timeline: 9 }, from, clean)).rejects.toThrow();
  });
});

describe.each(complete)('the write barrier on a standby of PostgreSQL $major', (postgres) => {
  let sandbox: Sandbox;
  let standby: ManagedMember;
  const session = async (applicationName: string): Promise<OpenConnection> => {
    const { address, credentials } = standby.settings;
    const options = { connectTimeoutMs: 30_000, statementTimeoutMs: 0, applicationName };
    const connection = await connect(address, credentials, options, never);
    onTestFinished(() => connection.close());
    return connection;
  };
  const raise = async (hasPatroni = false): Promise<Barrier> => {
    const directory = dataDirectory(standby.dataDir);
    const connection = await session('slotkeeper');
    const barrier = await raiseBarrier({ directory, clock: standby.settings.clock, connection, hasPatroni }, never);
    onTestFinished(barrier.lift);
    return barrier;
  };
  const lock = { verb: 'lock', text: 'select pg_advisory_lock(1)', values: [], read: () => 'locked' };

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    standby = await managedMember(sandbox, postgres, 'standby');
    await standby.server.bootstrap(standby.plan(), allowed, never);
    await standby.server.stop('fast', never);
    await standby.server.start(standby.plan(), null, never);
    expect(await standby.query('select pg_is_in_recovery() as is')).toEqual([{ is: true }]);
  }, 120_000);
  afterAll(() => sandbox.close());

  test('leaves the sessions of this process running, and those of a Patroni that promotes', async () => {
    const sessions = [await session('slotkeeper'), await session('Patroni heartbeat')];
    const barrier = await raise(true);
    for (const each of sessions) expect(await each.run(isInRecovery(), never)).toBe(true);
    expect(barrier.isUp()).toBe(true);
  });

  test('terminates suspended sessions when they block its own', async () => {
    const holder = await session('client');
    await holder.run(lock, never);
    const barrier = await raise();
    expect(await barrier.connection.run(lock, never)).toBe('locked');
    await expect(holder.run(lock, never)).rejects.toThrow();
    expect(barrier.isUp()).toBe(true);
  });

  test('is raised once at a time, and a second attempt does not lift it', async () => {
    const connection = await session('slotkeeper');
    const barrier = await raise();
    const second = { directory: dataDirectory(standby.dataDir), clock: standby.settings.clock, connection };
    await expect(raiseBarrier(second, never)).rejects.toThrow('another promotion');
    expect(barrier.isUp()).toBe(true);
    expect(existsSync(join(standby.dataDir, 'slotkeeper.barrier'))).toBe(true);
  });

  test('is reported as ended when somebody resumes a session', async () => {
    const client = await session('client');
    const backend = processWith(await client.run(backendPid(), never))!;
    const barrier = await raise();
    signal(backend, 'SIGCONT');
    await eventually(() => !barrier.isUp(), { what: 'the end of the barrier' });
    expect(await client.run(isInRecovery(), never)).toBe(true);
  });

  test('the monitor resumes what a killed guard has left suspended, although the postmaster runs', async () => {
    const client = await session('client');
    await raise();
    for (const child of childrenOf({ pid: process.pid }))
      if (commandLineOf(child.pid).includes(join(standby.dataDir, 'slotkeeper.barrier'))) signalGroup(child, 'SIGKILL');
    signal((await findServer(standby.dataDir)).postmaster!, 'SIGCONT');
    const monitor = createMonitor(standby.dataDir, standby.settings);
    await eventually(
      async () => {
        await monitor.vitals({ testsStorage: false, isSilent: false });
        return !existsSync(join(standby.dataDir, 'slotkeeper.barrier'));
      },
      { what: 'the monitor' },
    );
    expect(await client.run(isInRecovery(), never)).toBe(true);
  });
});
