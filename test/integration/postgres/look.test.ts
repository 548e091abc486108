import { mkdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { upkeep } from '../../../src/commands/doctor/postgres/upkeep.ts';
import { connect as connectTo } from '../../../src/postgres/connection/client.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { look as lookStatement } from '../../../src/postgres/sql/look.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { eachPostgres, localServer, logicalSlot, lookUntil, never, superuser } from './servers.ts';

describe.each(await eachPostgres())('a look at PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let standby: PostgresServer;
  let cascade: PostgresServer;
  const open: LocalServer[] = [];
  const connect = (...args: Parameters<typeof localServer>): LocalServer => {
    const server = localServer(...args);
    open.push(server);
    return server;
  };

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    const settings = {
      'pg_failover_slots.standby_slot_names': 'two',
      archive_mode: 'on',
      archive_command: 'false',
    };
    primary = await startPrimary(sandbox, { name: 'one', postgres, settings });
    standby = await startStandby(sandbox, { name: 'two', postgres, upstream: primary });
    cascade = await startStandby(sandbox, { name: 'three', postgres, upstream: standby });
    await primary.query(`select pg_create_logical_replication_slot('seen', 'test_decoding')`);
  });
  afterAll(async () => {
    await Promise.all(open.map((server) => server.close()));
    await sandbox.close();
  });

  test('leaves to doctor what the server keeps for idle slots, and what it cannot archive', async () => {
    await primary.query(`select pg_create_physical_replication_slot('idle', true)`);
    await primary.query(`select pg_switch_wal()`);
    const keptBy = async ({ host, port }: PostgresServer) => {
      const timeouts = { connectTimeoutMs: 5_000, statementTimeoutMs: 5_000 };
      const connection = await connectTo({ host, port, database: 'postgres' }, superuser, timeouts, never);
      return connection.run(upkeep(), never).finally(() => connection.close());
    };
    const seen = await eventually(
      async () => {
        const kept = await keptBy(primary);
        return kept.archive?.failed != null && kept;
      },
      { what: 'a failure to archive' },
    );
    expect(seen).toMatchObject({
      dataDir: primary.dataDir,
      archive: { failed: expect.stringMatching(/^0{7}1/) as string },
    });
    expect(seen.idleSlots).toContainEqual({ name: 'idle', bytes: expect.any(Number) as number, transactions: null });
    expect(await keptBy(standby)).toEqual({ dataDir: standby.dataDir, idleSlots: [], archive: null });
    await primary.query(`select pg_drop_replication_slot('idle')`);
  });

  test('can wait until the server writes, on a standby, too', async () => {
    const heard: string[] = [];
    const listen = (server: PostgresServer, over: Parameters<typeof connect>[1] = {}) =>
      connect(server, over).listenToWrites({
        onWal: () => heard.push(`${server.name} writes`),
        onSlots: () => heard.push(`${server.name} has other slots`),
      });
    const ends = [primary, standby].map((server) => listen(server));
    expect(heard).toEqual([]);
    await primary.query(`select pg_logical_emit_message(true, 'slotkeeper', 'written')`);
    await eventually(() => heard.length === 2, { what: 'both to be heard' });
    expect([...heard].sort()).toEqual(['one writes', 'two writes']);
    await primary.query(`select pg_create_physical_replication_slot('made')`);
    await eventually(() => heard.includes('one has other slots'), { what: 'the new slot to be heard' });
    for (const end of ends) end?.();
    await primary.query(`select pg_drop_replication_slot('made')`);
    expect(heard).toHaveLength(3);
    expect(listen(primary, { dataDir: primary.home })).toBeNull();
  });

  test('tells in between how far a primary and its consumers are', async () => {
    const server = connect(primary);
    const before = await server.glance(AbortSignal.timeout(5_000));
    await primary.query(`select pg_create_logical_replication_slot('asked', 'test_decoding')`);
    const after = await server.glance(AbortSignal.timeout(5_000));
    const { slots } = await server.look(AbortSignal.timeout(5_000));
    const positions = slots.flatMap((slot) => (slot.type === 'logical' ? (slot.confirmedFlushLsn ?? []) : []));
    expect(after).toMatchObject({
      readableSlots: before.readableSlots + 1,
      confirmed: positions.reduce((sum, position) => sum + position, 0n),
    });
    expect(after.currentLsn).toBeGreaterThan(before.currentLsn);
    await expect(connect(standby).glance(AbortSignal.timeout(5_000))).rejects.toThrow(/recovery is in progress/);
    await primary.query(`select pg_drop_replication_slot('asked')`);
  });

  test('between two looks, shows the walsenders and a standby that has WAL to confirm', async () => {
    const server = connect(primary);
    const senders = async () => (await server.glance(AbortSignal.timeout(5_000))).senders;
    const steady = { all: 1, streaming: 1, synchronous: 0, behind: 0 };
    await expect.poll(senders, { timeout: 30_000 }).toEqual(steady);
    const [receiver] = await standby.query<{ pid: number }>('select pid from pg_stat_wal_receiver');
    process.kill(receiver!.pid, 'SIGSTOP');
    try {
      await primary.query('checkpoint');
      await expect.poll(senders, { timeout: 30_000 }).toEqual({ ...steady, behind: 1 });
    } finally {
      process.kill(receiver!.pid, 'SIGCONT');
    }
  });

  test('shows a primary with its slots, its clients and what the role may', async () => {
    const look = await lookUntil(connect(primary), (seen) => seen.replication.length === 1 && seen);
    expect(look).toMatchObject({
      role: 'primary',
      timeline: 1,
      receivedLsn: null,
      replayedLsn: null,
      receiver: null,
      settings: { walLevel: 'logical', maxReplicationSlots: 20, maxWalSenders: 20, upstreamHost: null },
      privileges: {
        superuser: true,
        replication: true,
        readBinaryFile: true,
        monitor: true,
        logStandbySnapshot: postgres.major >= 16,
        switchWal: true,
        checkFiles: true,
      },
      replication: [{ applicationName: 'two', state: 'streaming', slotName: 'two', clientAddress: '127.0.0.1' }],
    });
    expect(look.currentLsn).toBeGreaterThan(0n);
    expect(Math.floor(look.versionNum / 10_000)).toBe(postgres.major);
    expect(Math.abs(look.startedAtWallMs - Date.now())).toBeLessThan(600_000);
    expect(look.databases).toContain('postgres');
    expect(look.databases).not.toContain('template0');
    expect(look.slots.find(({ name }) => name === 'two')).toMatchObject({
      type: 'physical',
      active: true,
      temporary: false,
    });
    expect(logicalSlot(look.slots, 'seen')).toMatchObject({
      database: 'postgres',
      plugin: 'test_decoding',
      active: false,
      temporary: false,
      twoPhase: false,
      walStatus: 'reserved',
      invalidation: null,
      failover: false,
      synced: false,
      walOnDisk: true,
      // A slot that nobody has read from starts without one.
      snapshotOnDisk: false,
    });
  });

  test('reads the end of the WAL before the slots, whatever the planner does', async () => {
    const { versionNum } = await connect(primary).look(never);
    const rows = await primary.query<{ 'QUERY PLAN': string }>(`explain (costs off) ${lookStatement(versionNum).text}`);
    // PostgreSQL 19 gives its plans names instead of numbers.
    const lines = rows.map((row) => row['QUERY PLAN'].trim().replace(/Plan \w*_(\d+)/, 'Plan $1'));
    const condition = lines.findIndex(
      (line) => line.startsWith('One-Time Filter') && line.includes('server.current_lsn'),
    );
    const listing = lines.findIndex((line, at) => at > condition && line.includes('pg_get_replication_slots'));
    // A part of its own that is begun for the row of `server`, whose condition is looked at before anything is listed.
    expect(lines.slice(0, condition).findLast((line) => /Plan \d/.test(line))).toMatch(/^SubPlan/);
    expect(listing).toBeGreaterThan(condition);
    expect(lines.slice(condition, listing).filter((line) => /Plan \d/.test(line))).toEqual([]);
  });

  test('shows the settings that slotkeeper changes', async () => {
    const server = connect(primary);
    const newer = postgres.major >= 17;
    const before = (await server.look(never)).settings;
    expect(before).toMatchObject({
      syncReplicationSlots: newer ? false : null,
      synchronizedStandbySlots: newer ? [] : null,
      failoverSlotsExtension: null,
      maxSlotWalKeepBytes: null,
      upstreamDatabase: null,
    });
    await primary.alterSystem({ max_slot_wal_keep_size: '3GB' });
    if (newer) await primary.alterSystem({ synchronized_standby_slots: 'two, "other",x' });
    const wanted = { maxSlotWalKeepBytes: 3n << 30n, synchronizedStandbySlots: newer ? ['two', 'other', 'x'] : null };
    await lookUntil(server, ({ settings }) => settings.maxSlotWalKeepBytes !== null);
    expect((await server.look(never)).settings).toMatchObject(wanted);
    await primary.alterSystem({ max_slot_wal_keep_size: null });
    if (newer) await primary.alterSystem({ synchronized_standby_slots: null });
    await lookUntil(server, ({ settings }) => settings.maxSlotWalKeepBytes === null);
  });

  test('shows which output plugins a consumer could have, and which are not there', async () => {
    const { missingPlugins, settings } = await connect(primary).look(never);
    expect(missingPlugins).toEqual([]);
    expect(settings.outputPlugins ?? ['pgoutput', 'test_decoding']).toEqual(['pgoutput', 'test_decoding']);
    await primary.alterSystem({ dynamic_library_path: '/nowhere' });
    await lookUntil(connect(primary), (look) => look.missingPlugins.includes('test_decoding'));
    // A role that may not look there does not take them for missing.
    await primary.query('create role reader login');
    const seen = await connect(primary, { credentials: { ...superuser, user: 'reader' } }).look(never);
    expect(seen).toMatchObject({ missingPlugins: [], settings: { outputPlugins: null } });
    expect(seen.unmadeChecks).toMatchObject([{ subject: 'output plugins', cause: 'not_possible' }]);
    // A folder that the server itself may not read is no lack of a right.
    const closed = join(primary.home, 'closed');
    await mkdir(closed, { mode: 0 });
    await primary.alterSystem({ dynamic_library_path: closed });
    const hasFailed = async (): Promise<boolean> =>
      (await connect(primary).look(never)).unmadeChecks?.[0]?.cause === 'failed';
    await eventually(hasFailed, { what: 'the failed check' });
    await rmdir(closed);
    await primary.alterSystem({ dynamic_library_path: null });
    await expect.poll(() => primary.query('show dynamic_library_path')).toEqual([{ dynamic_library_path: '$libdir' }]);
  });

  test('shows what acknowledged commits rest on, as the whole server has it', async () => {
    const server = connect(primary);
    const seen = async () => (await server.look(never)).settings;
    const usual = { synchronousStandbyNames: '', synchronousCommit: 'on', fsync: false, fullPageWrites: true };
    expect(await seen()).toMatchObject({ ...usual, logsHints: true });
    await primary.alterSystem({ synchronous_commit: 'local', full_page_writes: false });
    await lookUntil(server, ({ settings }) => !settings.fullPageWrites);
    expect(await seen()).toMatchObject({ ...usual, synchronousCommit: 'local', fullPageWrites: false });
    await primary.alterSystem({ synchronous_commit: null, full_page_writes: null });
    await lookUntil(server, ({ settings }) => settings.fullPageWrites);
    // What a role has for itself says nothing of the others.
    await primary.query('alter role postgres set synchronous_commit = off');
    try {
      expect((await connect(primary).look(never)).settings.synchronousCommit).toBeNull();
    } finally {
      await primary.query('alter role postgres reset synchronous_commit');
    }
  });

  test('does not take settings of pg_failover_slots for the extension', async () => {
    const [shown] = await primary.query(`select current_setting('pg_failover_slots.standby_slot_names') as names`);
    expect(shown).toEqual({ names: 'two' });
    expect((await connect(primary).look(never)).settings.failoverSlotsExtension).toBeNull();
  });

  test('finds the snapshot of a restart position as soon as it is written', async () => {
    const server = connect(primary);
    await primary.query(`select pg_create_logical_replication_slot('read', 'test_decoding')`);
    const before = logicalSlot((await server.look(never)).slots, 'read').restartLsn;
    for (let round = 0; round < 3; round += 1) {
      await primary.query('checkpoint');
      await primary.query(`select * from pg_logical_slot_get_changes('read', null, null)`);
    }
    const after = logicalSlot((await server.look(never)).slots, 'read');
    await primary.query(`select pg_drop_replication_slot('read')`);
    expect(after.restartLsn).toBeGreaterThan(before ?? 0n);
    expect(after).toMatchObject({ snapshotOnDisk: true, walOnDisk: true });
  });

  test('shows a standby and a cascade, with where they stream from', async () => {
    await standby.untilReplayed(primary);
    await cascade.untilReplayed(primary);
    const look = await lookUntil(connect(standby), (seen) => seen.receiver?.status === 'streaming' && seen);
    expect(look).toMatchObject({
      role: 'standby',
      timeline: 1,
      currentLsn: null,
      replayPaused: false,
      receiver: { slotName: 'two', receivedTimeline: 1, senderHost: '127.0.0.1', senderPort: primary.port },
      settings: { primarySlotName: 'two', upstreamHost: '127.0.0.1', upstreamPort: primary.port },
    });
    expect(look.replayedLsn).toBeLessThanOrEqual(look.receivedLsn ?? 0n);
    const below = await lookUntil(connect(cascade), (seen) => seen.receiver?.status === 'streaming' && seen);
    expect(below.settings).toMatchObject({ primarySlotName: 'three', upstreamPort: standby.port });
  });

  test('says when replay is paused', async () => {
    await standby.query('select pg_wal_replay_pause()');
    try {
      await lookUntil(connect(standby), (seen) => seen.replayPaused);
    } finally {
      await standby.query('select pg_wal_replay_resume()');
    }
  });

  test('is possible for a role that may do nothing but connect', async () => {
    await primary.query('create role plain login');
    const look = await connect(primary, { credentials: { ...superuser, user: 'plain' } }).look(never);
    expect(look.privileges).toEqual({
      role: 'plain',
      superuser: false,
      replication: false,
      readBinaryFile: false,
      monitor: false,
      logStandbySnapshot: false,
      switchWal: false,
      checkFiles: false,
    });
    expect(look.slots.length).toBeGreaterThan(0);
    await standby.untilReplayed(primary);
    const below = await connect(standby, { credentials: { ...superuser, user: 'plain' } }).look(never);
    expect(below).toMatchObject({ role: 'standby', timeline: 1, receiver: null, settings: { upstreamHost: null } });
  });

  test('shows grants as they are made', async () => {
    await primary.query('create role agent login replication');
    await primary.query('grant pg_monitor to agent');
    await primary.query('grant execute on function pg_read_binary_file(text) to agent');
    const logs = postgres.major >= 16;
    if (logs) await primary.query('grant execute on function pg_log_standby_snapshot() to agent');
    const look = await connect(primary, { credentials: { ...superuser, user: 'agent' } }).look(never);
    expect(look.privileges).toEqual({
      role: 'agent',
      superuser: false,
      replication: true,
      readBinaryFile: true,
      monitor: true,
      logStandbySnapshot: logs,
      switchWal: false,
      checkFiles: false,
    });
    expect(look.replication[0]).toMatchObject({ applicationName: 'two', state: 'streaming' });
  });

  test('knows nothing of files without the data directory', async () => {
    const look = await connect(primary, { dataDir: null }).look(never);
    expect(logicalSlot(look.slots, 'seen')).toMatchObject({ identity: null, snapshotOnDisk: null, walOnDisk: null });
  });

  test('follows the timeline over a promotion, also where nothing is received', async () => {
    // These servers end here, so they are not the shared ones.
    const primary = await startPrimary(sandbox, { name: 'four', postgres });
    const standby = await startStandby(sandbox, { name: 'five', postgres, upstream: primary });
    const cascade = await startStandby(sandbox, { name: 'six', postgres, upstream: standby });
    const [first, second, third] = [connect(primary), connect(standby), connect(cascade)];
    await second.look(never);
    await primary.kill();
    await expect(first.look(never)).rejects.toMatchObject({ name: 'ServerError' });
    await expect(first.look(never)).rejects.toMatchObject({ trouble: 'not_running', sqlstate: null });
    const alone = await lookUntil(second, (seen) => seen.receiver === null && seen);
    expect(alone.timeline).toBe(1);
    await standby.promote();
    const promoted = await second.look(never);
    expect(promoted).toMatchObject({ role: 'primary', timeline: 2, receiver: null });
    const switches = await second.timelineHistory(2, never);
    expect(switches).toMatchObject([{ timeline: 1, reason: expect.stringMatching(/./) as string }]);
    expect(switches[0]?.lsn).toBeLessThanOrEqual(promoted.currentLsn ?? 0n);
    expect(await second.timelineHistory(1, never)).toEqual([]);
    // A role that may only stream, as with a `replication` line in pg_hba.conf, and one that is not admitted at all.
    await standby.query('create role streamer login replication; revoke connect on database postgres from public');
    const [streamer, unknown] = [
      { ...superuser, user: 'streamer' },
      { ...superuser, user: 'unknown' },
    ];
    for (const roles of [{ credentials: streamer }, { replicationCredentials: unknown }])
      expect(await connect(standby, roles).timelineHistory(2, never)).toEqual(switches);
    await lookUntil(third, (seen) => seen.timeline === 2);
    // Without a receiver, the cascade has to be asked for its timeline, and answers with the new one.
    await standby.kill();
    const orphan = await lookUntil(third, (seen) => seen.receiver === null && seen);
    expect(orphan.timeline).toBe(2);
  });
});
