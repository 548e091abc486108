import { appendFile, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { SlotPosition } from '../../../src/domain/slot.ts';
import { unless } from '../../../src/postgres/connection/expected-error.ts';
import { sqlstate } from '../../../src/postgres/connection/sqlstate.ts';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { defaultTimeouts, type LocalServerSettings } from '../../../src/postgres/settings.ts';
import { logicalSlots } from '../../../src/turn/select.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { oneInCi } from '../../support/extent.ts';
import { slotNames } from '../../support/many-slots.ts';
import { testWhere } from '../../support/where.ts';
import { eachPostgres, localServer, never, superuser } from './servers.ts';

const databases = ['postgres', 'other'];
const slots = [...slotNames(39), 'null'].map((name, index) => ({
  name,
  database: databases[index % 2]!,
  plugin: 'pgoutput',
}));

const tested = oneInCi('last', await eachPostgres());

describe.each(tested)('40 slots and 12 connections on PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let standby: PostgresServer;

  const agentOn = async (server: PostgresServer, changed: Partial<LocalServerSettings> = {}): Promise<LocalServer> => {
    const agent = localServer(server, changed);
    onTestFinished(() => agent.close());
    await agent.look(never);
    return agent;
  };
  const write = async (megabytes = 0): Promise<bigint> => {
    await primary.query(
      `select pg_logical_emit_message(true, 'test', repeat('x', least(n, 1) << 20)) from generate_series(0, ${megabytes}) n`,
    );
    const [row] = await primary.query<{ end: string }>(`select pg_current_wal_flush_lsn() - '0/0' as end`);
    await standby.untilReplayed(primary);
    return BigInt(row!.end);
  };
  const advanceAll = (agent: LocalServer, target: bigint): Promise<readonly SlotPosition[]> =>
    Promise.all(slots.map((slot) => agent.advanceLogicalSlot({ ...slot, target }, never)));
  /** The standby's log, with everything that was sent to its collector before. */
  const wholeLog = async (): Promise<string> => {
    const mark = `mark ${performance.now()}`;
    const read = (): Promise<string> => readFile(join(standby.home, 'log', 'postgres.log'), 'utf8');
    await standby.query(`do $$ begin raise log '${mark}'; end $$`);
    await eventually(async () => (await read()).includes(mark), { what: 'the mark in the log' });
    return read();
  };

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    const settings = { max_connections: 12, max_replication_slots: 50, hot_standby_feedback: true };
    primary = await startPrimary(sandbox, { name: 'one', postgres, settings });
    await primary.query('create database other');
    standby = await startStandby(sandbox, { name: 'two', postgres, settings, upstream: primary });
  });
  afterAll(() => sandbox.close());

  test('are all created and copied', async () => {
    const agent = await agentOn(primary);
    const starts = await Promise.all(slots.map((slot) => agent.createLogicalSlot(slot, never)));
    expect(starts).not.toContain(null);
    // PostgreSQL 11 cannot copy slots.
    expect(new Set(starts).size).toBeLessThanOrEqual(postgres.major < 12 ? slots.length : databases.length);
    await write();
    const { copied } = await (
      await agentOn(standby)
    ).copySlots({ primaryUrl: primary.connUrl(), slots, replace: [] }, never);
    expect(copied).toHaveLength(slots.length);
  });

  test('created together, each has its own result, and delivers its changes', async () => {
    const agent = await agentOn(primary);
    const extra = `from pg_replication_slots where slot_name like 'extra%'`;
    onTestFinished(async () => {
      await primary.query(`select pg_drop_replication_slot(slot_name) ${extra}`);
    });
    const room = 50 - (await primary.query('select from pg_replication_slots')).length;
    const names = slotNames(room + 2)
      .map((name) => `extra_${name}`)
      .toSpliced(2, 0, 'slot_0000');
    const results = await Promise.allSettled(
      names.map((name) => agent.createLogicalSlot({ name, database: 'postgres', plugin: 'test_decoding' }, never)),
    );
    expect(results[2]).toEqual({ status: 'fulfilled', value: null });
    expect(results.filter((result) => result.status === 'fulfilled' && result.value !== null)).toHaveLength(room);
    expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(2);
    await write();
    const delivered = await primary.query(
      `select from (select slot_name ${extra} offset 0) s, pg_logical_slot_peek_changes(slot_name, null, null)
       where data like 'message:%'`,
    );
    expect(delivered).toHaveLength(room);
  });

  test('advance without a line in the server log, and report where they are afterwards', async () => {
    const agent = await agentOn(standby);
    await primary.query('checkpoint');
    const target = await write();
    const reached = await advanceAll(agent, target);
    const seen = new Map(
      logicalSlots(await agent.look(never)).map(({ name, restartLsn, catalogXmin }) => [
        name,
        { restartLsn, catalogXmin },
      ]),
    );
    expect(reached).toEqual(slots.map(({ name }) => ({ position: target, ...seen.get(name) })));
    expect(await wholeLog()).not.toContain('logical decoding');
  });

  testWhere(postgres.major >= 15)(
    'a role that may set log_min_messages is silent too, with one statement per database',
    async () => {
      await primary.query(`create role agent login replication; grant set on parameter log_min_messages to agent;
      alter role agent set log_statement = 'all'`);
      const target = await write();
      await advanceAll(await agentOn(standby, { credentials: { ...superuser, user: 'agent' } }), target);
      const log = await wholeLog();
      expect(log).not.toContain('logical decoding');
      // On a slow machine a statement postpones some slots.
      expect(log.match(/pg_replication_slot_advance/g)?.length).toBeLessThan(slots.length / 4);
    },
  );

  test('a slot that fails does not fail the others in its statement', async () => {
    const agent = await agentOn(standby);
    const advance = (name: string): Promise<bigint | null> =>
      agent
        .advancePhysicalSlot({ name, target }, never)
        .then(({ position }) => position, unless(sqlstate.objectInUse, null));
    for (const name of ['first', 'last']) await agent.createPhysicalSlot({ name }, never);
    const target = await write();
    await standby.withClient(async (client) => {
      await client.query(`select pg_create_physical_replication_slot('busy', true, true)`);
      expect(await Promise.all(['first', 'busy', 'last'].map(advance))).toEqual([target, null, target]);
    });
  });

  test('a transaction that takes longer than the timeout is passed in steps', async () => {
    const agent = localServer(standby, { timeouts: { ...defaultTimeouts, advanceMs: 3 } });
    onTestFinished(() => agent.close());
    const target = await write(140);
    const slot = { ...slots[0]!, target };
    const observer = await agentOn(standby);
    const positions = new Set<bigint>();
    await expect(agent.advanceLogicalSlot(slot, never)).rejects.toMatchObject({ sqlstate: sqlstate.queryCanceled });
    for (let attempt = 0; attempt < 10 && !positions.has(target); attempt += 1) {
      // Read from the server, because a statement can time out after it has moved the slot.
      positions.add(
        logicalSlots(await observer.look(never)).find(({ name }) => name === slot.name)!.confirmedFlushLsn!,
      );
      if (!positions.has(target))
        await agent.advanceLogicalSlot(slot, never).catch(unless(sqlstate.queryCanceled, null));
    }
    const [start = 0n] = positions;
    expect([...positions]).toEqual([start, start + (128n << 20n), target]);
  });

  test('the log file in the data directory is rotated', async () => {
    const log = join(standby.dataDir, 'slotkeeper.postgresql.log');
    await appendFile(log, Buffer.alloc(17 << 20));
    await agentOn(standby);
    await eventually(async () => (await stat(log)).size === 0, { what: 'an empty log' });
    expect((await stat(`${log}.1`)).uid).toBe((await stat(log)).uid);
  });

  test('after a promotion, only the catch-up moves a slot, and only for some seconds', async () => {
    const [first, second, third] = slots.slice(1).map((slot) => ({ ...slot, catchUp: 'promoted' as const }));
    const target = await write();
    const agent = await agentOn(standby);
    await standby.promote();
    const positionAfter = async (slot: Omit<Parameters<LocalServer['advanceLogicalSlot']>[0], 'target'>) =>
      (await agent.advanceLogicalSlot({ ...slot, target }, never)).position;
    expect(await positionAfter(first!)).toBeLessThan(target);
    await agent.look(never);
    expect(await positionAfter(first!)).toBe(target);
    expect(await positionAfter({ ...second!, catchUp: undefined })).toBeLessThan(target);
    expect(await positionAfter({ ...second!, catchUp: 'standby' })).toBeLessThan(target);
    if (postgres.major < 17) return;

    // An advance of a slot with `failover` holds that slot while it waits for a standby that never comes.
    await standby.query(`select pg_create_physical_replication_slot('absent', true)`);
    await standby.query(`select pg_create_logical_replication_slot('held', 'pgoutput', false, false, true)`);
    await standby.alterSystem({ synchronized_standby_slots: 'absent' });
    await standby.query(`select pg_logical_emit_message(true, 'test', 'x')`);
    const held = { name: 'held', database: 'postgres', target: 1n << 60n, catchUp: 'promoted' } as const;
    await expect(agent.advanceLogicalSlot(held, never)).rejects.toThrow(/user request/);
    expect(await positionAfter(third!)).toBeLessThan(target);
  });
});
