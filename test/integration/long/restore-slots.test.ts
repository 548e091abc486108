import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test, type TestContext } from 'vitest';
import { parseLsn } from '../../../src/domain/lsn.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { readSlotBackup } from '../../../src/slots/postgres/backup/slot-backup.ts';
import { Consumer } from '../../demo/consumer.ts';
import { makeOwned, takeBaseBackup, writeOwned } from '../../sandbox/base-backup.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { archiveAll, copyOwned, restoreSlots, unpackBackup } from '../../support/backups/restored-server.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres, postgresMajors } from '../../support/majors.ts';
import { localServer, never } from '../postgres/servers.ts';

const withSlot = [expect.objectContaining({ slot: 'orders', why: null })];
const newRow = 1_000_000;

/**
 * A consumer reads, tables change and catalog rows go, a backup is taken, and all of that goes on. Then the backup is restored to
 * some moment, with its slots, and the consumer goes on there: it has every row that is in the restored data.
 */
const tested = await completePostgres(postgresMajors());

describe.each(tested)('a restore of PostgreSQL $version', { timeout: 300_000 }, (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let agent: LocalServer;
  let archive: string;
  /** As it was when the agent ended. */
  let whileWatched: string;
  let backup: string;
  let rows = 0;
  let isOver = false;
  const background: Promise<unknown>[] = [];
  /** What the consumer had when it was away at the restore point, when the agent ended, and at the end. */
  let atPoint = 0;
  let atEnd = 0;
  let atLast = 0;
  let rowsWatched = 0;

  const insert = async (count: number): Promise<void> => {
    for (let row = 0; row < count; row += 1) await primary.query('insert into orders values ($1)', [(rows += 1)]);
  };
  /** Old positions are of no use after it: rows of the catalog that they need are gone. */
  const changeTables = async (name: string): Promise<void> => {
    await primary.query(`create table ${name} (a int); alter table orders add column ${name} int; drop table ${name}`);
    await insert(20);
    await primary.query('checkpoint');
  };
  const consume = async (
    server: PostgresServer,
    until: (consumer: Consumer) => boolean,
    consumer = new Consumer({
      slot: 'orders',
      publication: 'orders',
      findPrimary: () => Promise.resolve(server.connUrl()),
    }),
  ): Promise<Consumer> => {
    consumer.start();
    try {
      await eventually(() => until(consumer), { what: 'rows to arrive', timeoutMs: 30_000 });
      return consumer;
    } catch (error) {
      throw new Error(`${consumer.distinct} rows arrived; ${consumer.lastTrouble ?? ''}`, { cause: error });
    } finally {
      await consumer.stop();
    }
  };
  /** What the agent has written down is as new as the slot. */
  const untilSaved = async (): Promise<void> => {
    await eventually(
      async () => {
        const [slot] = await primary.query<{ xmin: string }>(
          'select catalog_xmin::text xmin from pg_replication_slots',
        );
        const saved = await readSlotBackup(dataDirectory(primary.dataDir));
        return saved?.slots[0]?.state.catalogXmin === Number(slot?.xmin);
      },
      { what: 'the agent to write the slot down', timeoutMs: 20_000 },
    );
  };
  const copyArchive = async (name: string): Promise<string> => {
    const copy = join(await sandbox.makeFolder(name, 'server'), 'wal');
    await copyOwned(archive, copy);
    return copy;
  };

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    archive = join(await sandbox.makeFolder('archive', 'server'), 'wal');
    await makeOwned(archive);
    const archiving = { archive_mode: true, archive_command: `cp %p ${archive}/%f` };
    const settings = { ...archiving, autovacuum: false, ...placesOf(postgres.major) };
    primary = await startPrimary(sandbox, { name: 'original', postgres, settings });
    await primary.query('create table orders (id bigint primary key); create table busy (i int)');
    await primary.query('create publication orders for table orders');
    await primary.query("select pg_create_logical_replication_slot('orders', 'pgoutput')");
    // As of many subscriptions.
    await primary.query("select pg_replication_origin_create('o' || i) from generate_series(1, 30) i");
    await primary.query("select pg_replication_origin_advance('o' || i, '0/1') from generate_series(1, 30) i");
    agent = localServer(primary);
    const until = (work: () => Promise<unknown>) => async () => {
      while (!isOver) await work();
    };
    background.push(
      until(async () => {
        await agent.look(never);
        await delay(200);
      })(),
      // Some transaction always runs, so that decoding needs a snapshot.
      ...[0, 40, 80].map(async (offset) => {
        await delay(offset);
        await until(() =>
          primary.withClient(async (client) => {
            await client.query('begin; insert into busy values (1)');
            await delay(120);
            await client.query('commit');
          }),
        )();
      }),
    );

    await insert(50);
    expect((await consume(primary, (consumer) => consumer.distinct === 50)).duplicated).toBe(0);
    await untilSaved();
    backup = join(await sandbox.makeFolder('backup', 'server'), 'data');
    await primary.withClient((client) => takeBaseBackup(client, postgres.major, primary.dataDir, backup));
    for (const name of ['x1', 'x2', 'x3']) {
      await changeTables(name);
      await consume(primary, (consumer) => consumer.rows.has(rows));
    }
    await primary.query('vacuum pg_class, pg_attribute, pg_type, pg_depend');
    await changeTables('x4');
    await consume(primary, (consumer) => consumer.rows.has(rows));
    await untilSaved();
    atPoint = rows;
    await insert(30);
    await primary.query("select pg_create_restore_point('mistake')");
    await insert(30);
    await changeTables('x5');
    await consume(primary, (consumer) => consumer.rows.has(rows));
    await untilSaved();
    atEnd = rows;
    await insert(30);
    rowsWatched = rows;
    isOver = true;
    await Promise.all(background);
    await agent.close();
    await archiveAll(primary);
    whileWatched = await copyArchive('watched');

    // From here on nobody writes anything down.
    for (const name of ['x6', 'x7']) {
      await changeTables(name);
      await consume(primary, (consumer) => consumer.rows.has(rows));
    }
    await primary.query('alter table orders add column y int default random() * 100; checkpoint');
    await insert(20);
    await consume(primary, (consumer) => consumer.rows.has(rows));
    await primary.query('vacuum pg_class, pg_attribute, pg_type, pg_depend');
    atLast = rows;
    await insert(30);
    await archiveAll(primary);
    await primary.stop();
  });
  afterAll(async () => {
    isOver = true;
    await Promise.allSettled(background);
    await sandbox.close();
  });

  let unpackedAtMs = 0;
  const unpack = async (name: string, settings: Readonly<Record<string, string>>): Promise<PostgresServer> => {
    const all = { ...placesOf(postgres.major), ...settings };
    const server = await unpackBackup(sandbox, backup, { name, postgres, settings: all });
    unpackedAtMs = performance.now();
    return server;
  };

  /** The consumer, which had all rows up to `had`, goes on at the restored server. */
  async function goOn(server: PostgresServer, had: number, event: string, { meta }: TestContext['task']) {
    await server.query('insert into orders values ($1)', [newRow]);
    const { rows: got } = await consume(server, (consumer) => consumer.rows.has(newRow));
    const data = (await server.query<{ id: string }>('select id from orders')).map(({ id }) => Number(id));
    const missing = data.filter((row) => row > had && !got.has(row));
    const again = [...got].filter((row) => row <= had).length;
    const counts = { acknowledged: data.length - 1, missing: missing.length, repeated: again };
    const what = { event: `a restore ${event}`, postgres: `${postgres.major}`, method: 'notes in the WAL' };
    meta.event = { ...what, ...counts, silentMs: performance.now() - unpackedAtMs };
    console.info(JSON.stringify(meta.event));
    return { inData: data.length - 1, missing };
  }

  test('to a point in time loses no row for the consumer', async ({ task }) => {
    const server = await unpack('point', { restore_command: from(archive), recovery_target_name: 'mistake' });
    expect((await restoreSlots(server)).slots).toEqual(withSlot);
    expect(await goOn(server, atPoint, 'to a point', task)).toEqual({ inData: atPoint + 30, missing: [] });
    await server.stop();
  });

  test('to the end of the WAL loses none either', async ({ task }) => {
    // Nobody reads the slots while they are brought back.
    const impatient = postgres.major >= 18 ? { idle_replication_slot_timeout: '1s' } : {};
    const server = await unpack('end', { restore_command: from(whileWatched), ...impatient });
    expect((await restoreSlots(server)).slots).toEqual(withSlot);
    expect(await goOn(server, atEnd, 'to the end', task)).toEqual({ inData: rowsWatched, missing: [] });
    await server.stop();
  });

  test('to a moment of which no agent has told has the slot with all rows, or the loss on record', async ({ task }) => {
    const server = await unpack('unwatched', { restore_command: from(archive) });
    const { slots, end } = await restoreSlots(server);
    if (slots[0]?.why === null) {
      expect(await goOn(server, atLast, 'unwatched', task)).toEqual({ inData: rows, missing: [] });
    } else {
      expect(slots).toEqual([expect.objectContaining({ slot: 'orders' })]);
      expect(parseLsn(slots[0]?.position ?? '')).toBeLessThan(parseLsn(end) ?? 0n);
      expect(await server.query('select from pg_replication_slots')).toEqual([]);
      console.info(`PostgreSQL ${postgres.version}, unwatched: ${slots[0]?.why ?? ''}`);
    }
    await server.stop();
  });

  test('to the end of the backup brings the slot as it was then, at the third attempt, too', async ({ task }) => {
    const faults = { max_slot_wal_keep_size: '300MB', dynamic_library_path: '/nowhere' };
    const server = await unpack('moment', {
      restore_command: from(archive),
      recovery_target: 'immediate',
      ...faults,
    });
    await expect(restoreSlots(server)).rejects.toThrow(/max_slot_wal_keep_size = 300 MB would invalidate them/);
    // `pg_ctl restart` would take what the server was started with for the moment.
    expect(await readdir(server.dataDir)).not.toContain('postmaster.opts');
    await expect(restoreSlots(server, '--beyond', '0/9000000')).rejects.toThrow(
      /load the contrib module test_decoding/,
    );
    expect(await readdir(join(server.dataDir, 'pg_replslot'))).toEqual([]);
    await writeOwned(join(server.dataDir, 'postgresql.auto.conf'), "dynamic_library_path = '$libdir'\n");
    expect((await restoreSlots(server, '--beyond', '0/9000000')).slots).toEqual(withSlot);
    const [at] = await server.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
    expect(parseLsn(at?.lsn ?? '')).toBeGreaterThan(0x900_0000n);
    expect(await goOn(server, 50, 'to the end of the backup', task)).toMatchObject({ missing: [] });
    await server.stop();
  });

  test('without the WAL that the slot needs it is lost, and the first agent hears from where', async () => {
    // The archive has nothing from before the backup.
    const restore_command = `[ %f != 000000010000000000000001 ] && ${from(archive)}`;
    const server = await unpack('lacking', { restore_command, recovery_target: 'immediate' });
    const { slots } = await restoreSlots(server, '--beyond', '0/9000000');
    const why = expect.stringMatching(/^the WAL from 0\/1000000 on is neither/) as string;
    expect(slots).toEqual([expect.objectContaining({ slot: 'orders', why })]);
    const position = parseLsn(slots[0]?.position ?? '');
    expect(position).toBeLessThan(0x200_0000n);
    expect(await server.query('select from pg_replication_slots')).toEqual([]);
    const first = localServer(server);
    await first.look(never);
    expect((await first.readLedger()).slots.get('orders')).toMatchObject({ incarnation: position });
    await first.close();
    await server.stop();
  });

  test('after a failover of the original no consumer skips what is written next', async () => {
    // Another server has become the primary, and archives to the same place.
    const shared = await copyArchive('shared');
    const archiving = { archive_mode: 'on', archive_command: `cp %p ${shared}/%f` };
    const successor = await unpack('successor', { restore_command: from(shared), ...archiving });
    await successor.start();
    await eventually(async () => (await successor.query('select where pg_is_in_recovery()')).length === 0, {
      what: 'the successor to be a primary',
    });
    await successor.query("select pg_create_logical_replication_slot('orders', 'pgoutput')");
    for (let file = 0; file < 40; file += 1)
      await successor.query("select pg_create_restore_point('on'), pg_switch_wal()");
    await successor.query('insert into orders values ($1)', [newRow + 1]);
    let url = successor.connUrl();
    const findPrimary = (): Promise<string> => Promise.resolve(url);
    const consumer = new Consumer({ slot: 'orders', publication: 'orders', remembers: true, findPrimary });
    consumer.start();
    await eventually(() => consumer.rows.has(newRow + 1), { what: 'the row of the successor', timeoutMs: 30_000 });
    await archiveAll(successor);
    const [at] = await successor.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
    expect((await readdir(shared)).filter((name) => name.startsWith('00000002')).length).toBeGreaterThan(40);

    const server = await unpack('beside', { restore_command: from(shared), recovery_target_name: 'mistake' });
    const { slots, consumersAt } = await restoreSlots(server);
    expect(slots).toEqual(withSlot);
    expect(parseLsn(consumersAt)).toBeGreaterThan(parseLsn(at?.lsn ?? '') ?? 0n);
    url = server.connUrl();
    await successor.stop();
    await server.query('insert into orders values ($1)', [newRow]);
    await eventually(() => consumer.rows.has(newRow), { what: 'the row of the restored server', timeoutMs: 30_000 });
    await consumer.stop();
    await server.stop();
  });

  test('without an archive somebody has to say how far consumers are', async ({ task }) => {
    const server = await unpack('alone', {});
    await copyOwned(whileWatched, join(server.dataDir, 'pg_wal'));
    await expect(restoreSlots(server)).rejects.toThrow(
      /could not determine where the WAL of the original server ends.*--beyond/s,
    );
    expect((await restoreSlots(server, '--beyond', '0/9000000')).slots).toEqual(withSlot);
    expect(await goOn(server, atEnd, 'to the end, without an archive', task)).toEqual({
      inData: rowsWatched,
      missing: [],
    });
    await server.stop();
  });
});

function placesOf(major: number): Readonly<Record<string, string>> {
  return { max_replication_slots: '40', ...(major >= 18 ? { max_active_replication_origins: '40' } : {}) };
}

function from(archive: string): string {
  return `cp ${archive}/%f %p`;
}
