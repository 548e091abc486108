import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { restorePointsIn } from '../../../src/commands/backup/postgres/last-note.ts';
import { formatLsn, parseLsn } from '../../../src/domain/lsn.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { lastText } from '../../../src/slots/postgres/backup/restore-points.ts';
import { decodeSlotBackup } from '../../../src/slots/postgres/backup/slot-backup.ts';
import { Consumer } from '../../demo/consumer.ts';
import { makeOwned } from '../../sandbox/base-backup.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eachPostgres, localServer, never } from '../postgres/servers.ts';

/** What an agent writes into the WAL about slots: often where something happens, and nothing where nothing does. */
describe.each(await eachPostgres())('notes of slots in the WAL of PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  const servers: PostgresServer[] = [];
  const consumers: Consumer[] = [];
  let agent: LocalServer;
  let isOver = false;
  let looking: Promise<unknown>;
  /** The last WAL file of each server's setup. */
  let setUpIn: readonly string[];
  const archiveOf = ({ home }: PostgresServer): string => join(home, 'archive');

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    for (const name of ['watched', 'alone']) {
      const server = await startPrimary(sandbox, {
        name,
        postgres,
        settings: { archive_mode: true, archive_timeout: '10s', checkpoint_timeout: '30s', autovacuum: false },
      });
      servers.push(server);
      await makeOwned(archiveOf(server));
      await server.alterSystem({ archive_command: `cp %p ${archiveOf(server)}/%f` });
      await server.query('create table orders (id bigint primary key); create publication orders for table orders');
      await server.query("select pg_create_logical_replication_slot('orders', 'pgoutput')");
      const findPrimary = (): Promise<string> => Promise.resolve(server.connUrl());
      const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
      consumer.start();
      consumers.push(consumer);
    }
    // The first server has run for longer. This restarts the timers for checkpoints and for archiving on both at once.
    await Promise.all(servers.map((server) => server.query('checkpoint')));
    setUpIn = await Promise.all(
      servers.map(async (server) => {
        // PostgreSQL 13 cannot subtract a number from a position.
        const [end] = await server.query<{ lsn: string }>('select pg_switch_wal()::text as lsn');
        const lastByte = formatLsn((parseLsn(end?.lsn ?? '') ?? 0n) - 1n);
        const [last] = await server.query<{ file: string }>('select pg_walfile_name($1) as file', [lastByte]);
        return last?.file ?? '';
      }),
    );
    const [watched] = servers;
    if (watched === undefined) throw new Error('no server');
    agent = localServer(watched);
    looking = (async () => {
      while (!isOver) {
        await agent.look(never);
        await delay(500);
      }
    })();
  });
  afterAll(async () => {
    isOver = true;
    await looking;
    await agent.close();
    for (const consumer of consumers) await consumer.stop();
    await sandbox.close();
  });

  test('are seconds old while something is written', async () => {
    const [watched] = servers as [PostgresServer];
    const ends: bigint[] = [];
    for (let row = 0; row < 30; row += 1) {
      for (const server of servers) await server.query('insert into orders values ($1)', [row]);
      const [at] = await watched.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
      ends.push(parseLsn(at?.lsn ?? '') ?? 0n);
      await delay(500);
    }
    const files = (await readdir(join(watched.dataDir, 'pg_wal'))).filter((name) => /^[0-9A-F]{24}$/.test(name)).sort();
    const names: string[] = [];
    for (const file of files) {
      const bytes = await readFile(join(watched.dataDir, 'pg_wal', file));
      const start = BigInt(Number.parseInt(file.slice(16), 16)) * 16n * 1024n * 1024n;
      names.push(...(restorePointsIn(bytes, start, postgres.major, null, new Uint8Array())?.names ?? []));
    }
    const note = lastText(names, decodeSlotBackup);
    expect(note?.slots.map(({ name }) => name)).toEqual(['orders']);
    // Where the WAL was eight seconds ago.
    expect(note?.lsn).toBeGreaterThanOrEqual(ends.at(-16) ?? 0n);
  });

  test('bring no file into the archive of a server on which nothing happens', async () => {
    const counts = async (): Promise<readonly number[]> =>
      Promise.all(
        servers.map(
          async (server, at) => (await readdir(archiveOf(server))).filter((file) => file > (setUpIn[at] ?? '')).length,
        ),
      );
    // The last of it is settled: a record of what runs, a checkpoint, and a file for both.
    await delay(45_000);
    const before = await counts();
    await delay(40_000);
    const after = await counts();
    console.info(
      `PostgreSQL ${postgres.version}, files with and without an agent: ${before.join(', ')}; later ${after.join(', ')}`,
    );
    expect(after).toEqual(before);
    expect(before[0]).toBeLessThanOrEqual((before[1] ?? 0) + 1);
  }, 120_000);
});
