import { chmod, open, readdir, rename, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { readDrillRecords } from '../../../src/postgres/files/drill-records.ts';
import { freeBytesAt } from '../../../src/postgres/files/free-space.ts';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { runAsServer } from '../../sandbox/server-user.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { type ClusterUnderTest, oneStandby, useCluster } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { drill, type DrillPlace, startDrill } from './command.ts';

/** In every row, and in no output. */
const rowData = 'confidential';

/** Drills of slots that are copied to a standby, and broken, by hand. No agent runs, so nothing repairs them. */
export function handMadeSlots(
  major: number,
  extent: 'ci' | 'short' | 'long',
  settings: Readonly<Record<string, string>> = {},
): () => ClusterUnderTest {
  const cluster = useCluster({
    major,
    members: oneStandby,
    settings: {
      wal_keep_size: 0,
      autovacuum: false,
      max_prepared_transactions: 2,
      checkpoint_timeout: '1h',
      ...settings,
    },
  });
  let primary: PostgresServer;
  let standby: PostgresServer;
  let place: DrillPlace;

  const write = (): Promise<unknown> => primary.query(`insert into notes (note) values ('${rowData}')`);
  const valueOf = async (server: PostgresServer, sql: string): Promise<string> =>
    (await server.query<{ value: string }>(`select (${sql})::text as value`))[0]?.value ?? '';
  const ofSlot = (server: PostgresServer, column: string): Promise<string> =>
    valueOf(server, `select ${column} from pg_replication_slots where slot_name = 'orders'`);
  const advance = (server: PostgresServer, to: string): Promise<unknown> =>
    server.query(`select pg_replication_slot_advance('orders', $1)`, [to]);
  const flushed = (): Promise<string> => valueOf(primary, 'pg_current_wal_flush_lsn()');
  const create = (plugin = 'test_decoding'): Promise<unknown> =>
    primary.query(`select pg_create_logical_replication_slot('orders', $1)`, [plugin]);

  async function fillSegments(count: number): Promise<void> {
    for (let done = 0; done < count; done += 1) {
      await write();
      await primary.query('select pg_switch_wal()');
    }
  }

  async function restartpoint(): Promise<void> {
    await primary.query('checkpoint');
    await standby.untilReplayed(primary);
    await standby.query('checkpoint');
  }

  async function copyToStandby(): Promise<void> {
    await restartpoint();
    await standby.stop();
    const from = join(primary.dataDir, 'pg_replslot', 'orders');
    await runAsServer('cp', ['-r', from, join(standby.dataDir, 'pg_replslot')], standby.home);
    await standby.start();
  }

  async function drilled(...words: readonly string[]): Promise<Record<string, unknown>> {
    await standby.untilReplayed(primary);
    const { code, slots, ...whole } = await drill(place, '--wait', '0', ...words);
    expect(JSON.stringify([slots, whole])).not.toContain(rowData);
    expect(slots).toHaveLength(1);
    return { code, ...slots[0] };
  }

  const text = (pattern: RegExp): unknown => expect.stringMatching(pattern);

  /** The reason of the stored failure; null = there is none. */
  async function storedFailure(): Promise<string | null> {
    const records = await readDrillRecords(dataDirectory(standby.dataDir));
    return (records?.kind === 'read' ? records.slots.get('orders')?.reason : null) ?? null;
  }

  beforeAll(async () => {
    [primary, standby] = [cluster().member('alpha').server, cluster().member('beta').server];
    place = { member: cluster().member('beta'), workDir: await cluster().sandbox.makeFolder('work', 'server') };
    await primary.query('create table notes (id serial primary key, note text)');
  });

  afterEach(async () => {
    await rm(join(standby.dataDir, 'slotkeeper.drills.json'), { force: true });
    for (const server of [primary, standby])
      await server.query(
        `select pg_drop_replication_slot(slot_name) from pg_replication_slots where not temporary and database is not null`,
      );
  });

  test('a sound copy is identical, and neither slot moves', async () => {
    await create();
    await copyToStandby();
    for (let count = 0; count < 3; count += 1) await write();
    // Its lock would block VACUUM and decoding on the promoted copy.
    await primary.query(`begin; alter table notes add column extra int; prepare transaction 'pending'`);
    await standby.untilReplayed(primary);
    const positions = (): Promise<readonly string[]> =>
      Promise.all(
        [primary, standby].map((server) => ofSlot(server, '(restart_lsn, confirmed_flush_lsn, catalog_xmin)')),
      );
    const before = await positions();
    const running = startDrill(place, '--wait', '0');
    // The primary's decoding may wait for that lock, too.
    await eventually(() => running.stderr().includes('Decoding orders'), { what: 'decoding', timeoutMs: 60_000 });
    await primary.query(`rollback prepared 'pending'`);
    const { code, stdout } = await running.ended;
    expect(stdout).toMatch(/^orders: identical \(3 transactions\)\n {2}Range: .* with test_decoding\n\nPassed: orders/);
    expect(stdout).toContain("\nNot tested: consumers' logins");
    expect(code).toBe(0);
    expect(await positions()).toEqual(before);
  });

  test('a slot that the standby lacks is not usable, and one that the primary lacks is not checked', async () => {
    await create();
    expect(await drilled()).toMatchObject({ code: 1, outcome: 'not_usable', reason: text(/no copy/) });
    expect(await drilled('--slot', 'other')).toMatchObject({ code: 5, outcome: 'not_checked' });
  });

  test('an unreadable WAL file, and a removed one', async () => {
    await create();
    await copyToStandby();
    await fillSegments(1);
    await write();
    const file = await valueOf(primary, 'pg_walfile_name(pg_current_wal_lsn())');
    await fillSegments(1);
    await restartpoint();
    await chmod(join(standby.dataDir, 'pg_wal', file), 0o200);
    expect(await drilled()).toMatchObject({
      code: 1,
      reason: `the server's user lacks a permission for pg_wal/${file}`,
      remedy: text(/chown/),
    });
    await chmod(join(standby.dataDir, 'pg_wal', file), 0o600);
    const snapshots = join(standby.dataDir, 'pg_logical', 'snapshots');
    await chmod(snapshots, 0o500);
    expect(await drilled()).toMatchObject({ code: 1, reason: text(/permission for pg_logical.snapshots$/) });
    await chmod(snapshots, 0o700);
    await rm(join(standby.dataDir, 'pg_wal', file));
    expect(await drilled()).toMatchObject({
      code: 1,
      outcome: 'not_usable',
      reason: text(new RegExp(`${file} has already been removed`)),
    });
  });

  test('a damaged WAL record that the consumer has not read, after the last restartpoint and before it', async () => {
    await create();
    await copyToStandby();
    const [record] = await primary.query<{ file_name: string; file_offset: number }>(
      `select * from pg_walfile_name_offset(pg_logical_emit_message(true, 'test', repeat('x', 200)) - 100)`,
    );
    await fillSegments(1);
    await write();
    await standby.untilReplayed(primary);
    const file = await open(join(standby.dataDir, 'pg_wal', record!.file_name), 'r+');
    await file.write('damage', record!.file_offset).finally(() => file.close());
    expect(await drilled()).toMatchObject({ code: 1, reason: text(/^the WAL at .* invalid$/) });
    // No agent has called this copy ready, but damage does not end by itself.
    expect(await storedFailure()).toMatch(/^the WAL at/);
    await restartpoint();
    expect(await drilled()).toMatchObject({ code: 1, reason: text(/checksum|invalid/), remedy: text(/^restore/) });
  });

  test('files of the standby that no slot owns fail the drill, and are not stored against the copy', async () => {
    await create();
    await copyToStandby();
    const catalog = await valueOf(standby, `pg_relation_filepath('pg_depend')`);
    const without = async (path: string): Promise<unknown> => {
      const [real, aside] = [join(standby.dataDir, path), join(standby.dataDir, 'aside')];
      await rename(real, aside);
      return drilled().finally(() => rename(aside, real));
    };
    expect(await without('pg_twophase')).toMatchObject({ code: 1, reason: text(/exited .FATAL: .*pg_twophase/) });
    expect(await without(catalog)).toMatchObject({ code: 1, reason: text(/^after the promotion: .*could not open/) });
    await chmod(join(standby.dataDir, 'pg_subtrans'), 0o500);
    const denied = await drilled().finally(() => chmod(join(standby.dataDir, 'pg_subtrans'), 0o700));
    expect(denied).toMatchObject({ code: 1, reason: text(/permission for pg_subtrans$/) });
    expect(await storedFailure()).toBeNull();
  });

  test("a limit that is lower than the primary's fails the drill until it is raised", async () => {
    await create();
    await copyToStandby();
    const raise = async (server: PostgresServer): Promise<void> => {
      await server.alterSystem({ max_locks_per_transaction: 200 });
      await server.stop();
      await server.start();
    };
    await raise(primary);
    await expect.poll(() => valueOf(standby, 'pg_is_wal_replay_paused()'), { timeout: 60_000 }).toBe('true');
    const { code, slots } = await drill(place, '--wait', '0');
    await raise(standby);
    expect([code, slots[0]?.reason]).toEqual([1, text(/insufficient parameter.*max_locks_per_transaction = \d+ is/)]);
    expect(await storedFailure()).toBeNull();
  });

  test('vacuumed catalog rows', async () => {
    await primary.query('create table gone (id int)');
    await create();
    await copyToStandby();
    await primary.query('insert into gone values (1)');
    const [dropped] = await primary.query<{ xid: string }>('drop table gone; select txid_current() as xid');
    await write();
    await eventually(
      async () => {
        await primary.query('checkpoint');
        await advance(primary, await flushed());
        return Number(await ofSlot(primary, 'catalog_xmin')) > Number(dropped?.xid);
      },
      { what: "the primary's slot to release the rows of the table" },
    );
    await primary.query('vacuum pg_class, pg_attribute, pg_type');
    await write();
    expect(await drilled()).toMatchObject({
      code: 1,
      outcome: 'not_usable',
      reason: text(major < 16 ? /could not map filenode|crashes/ : /invalidated/),
    });
  });

  if (extent === 'ci') return cluster;

  test('a missing plugin', async () => {
    const folder = await cluster().sandbox.makeFolder('plugins', 'server');
    const library = await valueOf(primary, `select setting from pg_config where name = 'PKGLIBDIR'`);
    await runAsServer('cp', [join(library, 'test_decoding.so'), join(folder, 'elsewhere.so')], folder);
    const isListed =
      (await valueOf(primary, `current_setting('output_plugin_libraries', true) is not null`)) === 'true';
    const allow = async (server: PostgresServer): Promise<void> => {
      if (isListed) await server.query('alter system set output_plugin_libraries = pgoutput, test_decoding, elsewhere');
      await server.alterSystem({ dynamic_library_path: `$libdir:${folder}` });
      await eventually(
        async () => (await valueOf(server, `current_setting('dynamic_library_path')`)).includes(folder),
        {
          what: 'the reload',
        },
      );
    };
    await allow(primary);
    await create('elsewhere');
    await copyToStandby();
    await write();
    expect(await drilled()).toMatchObject({
      code: 1,
      outcome: 'not_usable',
      reason: text(/elsewhere/),
      remedy: text(/^install elsewhere/),
    });
    await allow(standby);
    expect(await drilled()).toMatchObject({ code: 0, transactions: 1, plugin: 'test_decoding' });
  });

  test('a missing publication, even without a change to decode', async () => {
    await primary.query('create publication other for table notes');
    const orders = { type: 'logical', database: 'postgres', plugin: 'pgoutput', publications: ['absent'] };
    await cluster().configure({ slots: { orders } });
    await create('pgoutput');
    await copyToStandby();
    expect(await drilled()).toMatchObject({
      code: 1,
      outcome: 'not_usable',
      reason: 'publication "absent" does not exist',
    });
    await cluster().configure({});
  });

  test('a copy that is ahead of the consumer', async () => {
    await create();
    await copyToStandby();
    await write();
    await standby.untilReplayed(primary);
    await advance(standby, await flushed());
    await write();
    expect(await drilled()).toMatchObject({
      code: 1,
      outcome: 'different',
      reason: text(/^the copy skips transaction \d+ at \w+\/\w+, which has 1 change$/),
      // No agent has recorded it as a copy, and from 16 on a consumer could have created it.
      remedy: text(major < 16 ? /pg_drop_replication_slot/ : /^run slotkeeper slots, .* its own$/),
    });
    // It was not ready, and is sound once the consumer has passed it.
    expect(await storedFailure()).toBeNull();
  });

  test('a copy without its snapshot, which skips changes without an error', async () => {
    await create();
    const start = await ofSlot(primary, 'restart_lsn');
    await primary.withClient(async (client) => {
      await client.query(`begin; insert into notes (note) values ('${rowData}')`);
      const open = await valueOf(primary, 'pg_current_wal_insert_lsn()');
      // The slot restarts at a record that lists this transaction, once a later one is the oldest.
      await primary.query('checkpoint');
      await primary.withClient(async (later) => {
        await later.query(`begin; insert into notes (note) values ('${rowData}')`);
        await client.query('commit');
        await eventually(
          async () => {
            await primary.query('checkpoint');
            await advance(primary, await flushed());
            return (await ofSlot(primary, `restart_lsn >= '${open}' and restart_lsn > '${start}'`)) === 'true';
          },
          { what: 'the slot to restart inside a transaction' },
        );
        await write();
        await copyToStandby();
        await later.query('commit');
      });
    });
    const snapshots = join(standby.dataDir, 'pg_logical', 'snapshots');
    for (const name of await readdir(snapshots)) await rm(join(snapshots, name));
    const { code, reason } = await drilled();
    expect({ code, reason }).toEqual({ code: 1, reason: text(/^the copy skips/) });
  });

  test("a two-phase copy without the primary's two_phase_at is not vouched for", async () => {
    await primary.query(`select pg_create_logical_replication_slot('orders', 'test_decoding', false, true)`);
    await copyToStandby();
    await primary.query(`begin; insert into notes (note) values ('${rowData}'); prepare transaction 'late'`);
    await primary.query(`commit prepared 'late'`);
    expect(await drilled()).toMatchObject({ code: 0, transactions: 1 });
    // A later slot of that name has a later value.
    await primary.query(`select pg_drop_replication_slot('orders')`);
    await primary.query(`select pg_create_logical_replication_slot('orders', 'test_decoding', false, true)`);
    expect(await drilled()).toMatchObject({ code: 5, outcome: 'not_checked', reason: text(/two_phase_at/) });
  });

  test('--max-wal bounds the range, and a limit of the drill is no failure', async () => {
    await create();
    await copyToStandby();
    await write();
    await primary.query(`insert into notes (note) select repeat('x', 1000) from generate_series(1, 3000)`);
    const bounded = await drilled('--max-wal', '1MB');
    expect(bounded).toMatchObject({ code: 0, transactions: 1 });
    expect(bounded['skipped_bytes']).toBeGreaterThan(2_000_000);

    await primary.withClient(async (client) => {
      await client.query(`
        select pg_create_physical_replication_slot('taken_' || n, false, true)
        from generate_series(1, current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots where not temporary)) n`);
      expect(await drilled()).toMatchObject({ code: 5, outcome: 'not_checked', remedy: text(/max_replication_slots/) });
    });
  });

  test('a tablespace that was created since the restartpoint is not replayed', async () => {
    await create();
    await copyToStandby();
    // Both servers are on one host, and share its folder. It stays empty.
    await primary.query(`create tablespace late location '${await cluster().sandbox.makeFolder('late', 'server')}'`);
    await write();
    expect(await drilled()).toMatchObject({ code: 5, outcome: 'not_checked', reason: text(/tablespace was created/) });
    await restartpoint();
    expect(await drilled()).toMatchObject({ code: 0, transactions: 1 });
  });

  test('a copy that is left from an earlier slot of that name', async () => {
    await create();
    await write();
    await copyToStandby();
    await primary.query(`select pg_drop_replication_slot('orders')`);
    await standby.alterSystem({ max_slot_wal_keep_size: '16MB' });
    await fillSegments(3);
    await create();
    await standby.untilReplayed(primary);
    // As an agent does that takes it for a copy of the new slot. The restart position moves by one step only.
    await advance(standby, await ofSlot(primary, 'confirmed_flush_lsn'));
    await eventually(async () => (await valueOf(standby, `current_setting('max_slot_wal_keep_size')`)) === '16MB', {
      what: 'the reload',
    });
    expect(Number(await ofSlot(standby, 'confirmed_flush_lsn - restart_lsn'))).toBeGreaterThan(2 ** 25);
    expect(await drilled()).toMatchObject({
      code: 1,
      outcome: 'not_usable',
      reason: text(/invalidates the copy after the promotion \(wal_removed\): can no longer/),
    });
    // A restartpoint would have invalidated it.
    expect(await ofSlot(standby, 'wal_status')).not.toBe('lost');
    await standby.alterSystem({ max_slot_wal_keep_size: null });
  });

  test('too little disk space is noticed before the copy', async () => {
    await create();
    // It takes no space here, but its copy would.
    const huge = join(standby.dataDir, 'global', 'huge');
    await writeOwned(huge, '');
    onTestFinished(() => rm(huge));
    await truncate(huge, 2 * (await freeBytesAt(place.workDir)));
    expect(await drilled('--timeout', '30')).toMatchObject({
      code: 5,
      reason: text(/^the drill needs about .* has only/),
      remedy: text(/--work-dir/),
    });
  });

  test('on the primary nothing is checked', async () => {
    const result = await drill({ ...place, member: cluster().member('alpha') });
    expect(result).toMatchObject({ code: 5, outcome: 'not_checked', reason: 'this server is the primary' });
  });

  if (extent === 'short') return cluster;

  test('a copy that stays behind a recreated slot is not vouched for, until it has caught up', async () => {
    await create();
    await copyToStandby();
    await primary.query(`select pg_drop_replication_slot('orders')`);
    await write();
    await create();
    await write();
    expect(await drilled()).toMatchObject({ code: 5, reason: text(/earlier slot of that name/) });
    const running = startDrill(place, '--wait', '0');
    await eventually(() => running.stderr().includes('Waiting for the copies'), {
      what: 'the wait',
      timeoutMs: 60_000,
    });
    await advance(standby, await ofSlot(primary, 'confirmed_flush_lsn'));
    expect(await running.ended).toMatchObject({ code: 0 });
  });

  test('a database that was made by a file copy since the restartpoint', async () => {
    await create();
    await copyToStandby();
    await primary.query(`create database copied ${major < 15 ? '' : 'strategy file_copy'}`);
    await write();
    expect(await drilled()).toMatchObject({ code: 0, transactions: 1 });

    // No restartpoint may follow, so the standby cannot be stopped for a copy of the slot.
    if (major < 16) return;
    await primary.query(`select pg_drop_replication_slot('orders')`);
    await standby.query(`select pg_drop_replication_slot('orders')`);
    const createThere = `select pg_create_logical_replication_slot('orders', 'test_decoding')`;
    let isCreated = false;
    const creating = standby.query(createThere, [], 'copied').finally(() => (isCreated = true));
    await eventually(() => primary.query('select pg_log_standby_snapshot()').then(() => isCreated), {
      what: 'the slot',
    });
    await creating;
    await primary.query(createThere, [], 'copied');
    await standby.untilReplayed(primary);
    const position = await ofSlot(primary, 'confirmed_flush_lsn');
    await standby.query(`select pg_replication_slot_advance('orders', $1)`, [position], 'copied');
    expect(await drilled()).toMatchObject({ code: 5, reason: text(/by a file copy/), remedy: text(/CHECKPOINT/) });
    await restartpoint();
    expect(await drilled()).toMatchObject({ code: 0 });
  });

  if (major >= 17)
    test("a standby list with the standby's own slot, but not one with the slot of another", async () => {
      await primary.query(`select pg_create_logical_replication_slot('orders', 'test_decoding', false, false, true)`);
      await copyToStandby();
      const list = async (names: string): Promise<void> => {
        await standby.alterSystem({ synchronized_standby_slots: names });
        const shown = (): Promise<string> => valueOf(standby, `current_setting('synchronized_standby_slots')`);
        await eventually(async () => (await shown()) === names, { what: 'the reload' });
      };
      await list(await valueOf(standby, `current_setting('primary_slot_name')`));
      expect(await drilled()).toMatchObject({
        code: 1,
        reason: text(/would stall/),
        remedy: text(/SET synchronized_standby_slots = ''/),
      });
      await list('alpha');
      expect(await drilled()).toMatchObject({ code: 0 });
      await list('');
    });

  test('a step that crashes the throw-away server is not tried on the primary', async () => {
    // Its output function takes the value for an address.
    await primary.query(`
      create type fatal;
      create function fatal_in(cstring) returns fatal language internal strict as 'int4in';
      create function fatal_out(fatal) returns cstring language internal strict as 'textout';
      create type fatal (input = fatal_in, output = fatal_out, like = int);
      create table hazard (value fatal)`);
    // With a stand-in for the plugin, an ordinary error is tried there.
    await create('pgoutput');
    await copyToStandby();
    await primary.query(`insert into hazard values ('1')`);
    await primary.withClient(async (client) => {
      expect(await drilled()).toMatchObject({ code: 1, reason: 'decoding the copy crashes the promoted server' });
      // A crash would have ended every session.
      await client.query('drop table hazard');
    });
  });

  test('the primary does not decode a long way from restart_lsn', async () => {
    await create();
    await primary.withClient(async (client) => {
      await client.query(`begin; insert into notes (note) select repeat('x', 1000) from generate_series(1, 3000)`);
      await write();
      await advance(primary, await flushed());
      await copyToStandby();
      await client.query('rollback');
    });
    await write();
    const refused = await drilled('--max-wal', '1MB');
    expect(refused).toMatchObject({ code: 5, reason: text(/from the slot's restart_lsn/) });
    const [advised = ''] = /\d+MB/.exec(String(refused['remedy'])) ?? [];
    expect(await drilled('--max-wal', advised)).toMatchObject({ code: 0, transactions: 1 });
  });

  test('output that is far larger than its WAL stops the drill before the primary decodes it', async () => {
    await create();
    await copyToStandby();
    await primary.query(`insert into notes (note) select repeat('x', 1000000) from generate_series(1, 12)`);
    expect(await drilled('--max-wal', '1MB')).toMatchObject({
      code: 5,
      reason: text(/^on the throw-away server, .* temporary files/),
    });
    // A copy that is past it cannot warn the primary.
    await advance(standby, await flushed());
    expect(await drilled('--max-wal', '1MB')).toMatchObject({ code: 5, reason: text(/^on the primary, .* temporary/) });
  });

  test('a value that test_decoding cannot print on either server does not fail a slot with another plugin', async () => {
    await primary.query(`
      create type unprintable;
      create function unprintable_in(cstring) returns unprintable language internal strict as 'int4in';
      create function unprintable_out(unprintable) returns cstring language internal strict as 'shell_out';
      create type unprintable (input = unprintable_in, output = unprintable_out, like = int);
      create table unpublished (value unprintable)`);
    await create('pgoutput');
    await copyToStandby();
    await primary.query(`insert into unpublished values ('1')`);
    expect(await drilled()).toMatchObject({ code: 5, reason: text(/^test_decoding fails here as on the primary: /) });
  });

  return cluster;
}
