import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { formatLsn, type Lsn } from '../../../src/domain/lsn.ts';
import { createLocalServer } from '../../../src/postgres/local-server.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { firstCommit } from '../../../src/postgres/wal/first-commit.ts';
import { startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { allowed, type ManagedMember, managedMember, passwords, upstreamOf } from './managed-members.ts';
import { lookUntil, never, postgresUnderTest, settingsFor } from './servers.ts';

const mebibyte = 2n ** 20n;
const parameters = {
  autovacuum: 'off',
  max_prepared_transactions: '4',
  max_slot_wal_keep_size: '64MB',
  wal_keep_size: '16MB',
};

describe.each(await postgresUnderTest())('a promotion with a WAL skip on PostgreSQL $major', (postgres) => {
  let sandbox: Sandbox;
  let next: ManagedMember;
  let local: LocalServer;
  let beyond: Lsn;
  let preparedEndedAt: Lsn;

  const value = async (sql: string): Promise<string | undefined> =>
    (await next.query<{ value: string }>(`select (${sql})::text as value`))[0]?.value;
  const position = async (): Promise<Lsn> => BigInt((await value(`pg_current_wal_insert_lsn() - '0/0'`)) ?? 0);

  /** Opens a session now, and repeats the statement until it succeeds; in new sessions once that one is terminated. */
  async function insist(sql: string): Promise<{ readonly endedAt: Promise<Lsn> }> {
    const client = new pg.Client({ ...next.settings.address, user: 'admin', password: passwords.superuser });
    client.on('error', () => undefined);
    await client.connect();
    const repeat = async (): Promise<Lsn> => {
      while (
        await client.query('rollback').then(
          () => true,
          () => false,
        )
      ) {
        await client.query('set default_transaction_read_only = off').catch(() => undefined);
        if (
          await client.query(sql).then(
            () => true,
            () => false,
          )
        )
          return position();
      }
      await eventually(() => next.query(sql).then(() => true), { what: sql, timeoutMs: 30_000 });
      return position();
    };
    return { endedAt: repeat().finally(() => client.end()) };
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
    await next.server.clone(upstreamOf(old), old.url, never);
    await next.server.start(next.plan(old, parameters), null, never);
    await next.query(`select pg_create_physical_replication_slot('behind', true)`);
    await next.query(`alter system set wal_keep_size = '32MB'`);
    await old.server.stop('immediate', never);
    await source.query(`insert into t values ('apply worker')`);
    const { address, credentials } = next.settings;
    local = createLocalServer(settingsFor(source, { address, credentials, dataDir: next.dataDir }));
    sandbox.atClose(() => local.close());

    beyond = ((await local.look(never)).receivedLsn ?? 0n) + 160n * mebibyte;
    const session = await insist(`begin read write; insert into t values ('session'); commit`);
    const prepared = await insist(`commit prepared 'left'`);
    await next.server.promote(2, 1, beyond, never);
    [preparedEndedAt] = await Promise.all([prepared.endedAt, session.endedAt]);
    await next.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
  }, 120_000);
  afterAll(() => sandbox.close());

  test.each(['session', 'apply worker'])('lets no %s write before the skip', async (who) => {
    const isAfter = await eventually(() => value(`select at >= '${formatLsn(beyond)}' from t where who = '${who}'`), {
      what: `the row of the ${who}`,
    });
    expect(isAfter).toBe('true');
  });

  test('lets nothing commit before the skip, not even a prepared transaction', async () => {
    expect(preparedEndedAt).toBeGreaterThan(beyond);
    expect((await local.look(never)).skipWindow).toMatchObject({ beyond, commits: 'none' });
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
