// The section "Kafka Connect" of docs/consumers.md, with a real broker and worker, in the default mode and with ACLs.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Writer } from '../../../demo/writer.ts';
import { writeOwned } from '../../../sandbox/base-backup.ts';
import type { SandboxMember } from '../../../sandbox/cluster.ts';
import { freePort } from '../../../sandbox/ports.ts';
import type { SandboxProcess } from '../../../sandbox/processes.ts';
import { slotsOn, timeoutMs, untilProblem, untilReady, untilSlots } from '../../../support/cluster-state.ts';
import { logFileOf, memberSlots, oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { startConnectUnit } from '../../../support/consumers/connect-unit.ts';
import { startBroker } from '../../../support/consumers/kafka/broker.ts';
import { Connector } from '../../../support/consumers/kafka/connector.ts';
import { parseProperties, type Properties } from '../../../support/consumers/kafka/properties.ts';
import { type Change, followTopic } from '../../../support/consumers/kafka/topic.ts';
import { startWorker } from '../../../support/consumers/kafka/worker.ts';
import { sample } from '../../../support/consumers/recipe.ts';
import { eventually } from '../../../support/eventually.ts';
import { commandsOfPage, Operator, type Tokens } from '../../../support/firstday/operator.ts';
import { majorsOr } from '../../../support/majors.ts';
import { editFile } from '../../../support/member-file.ts';
import { runCommand, stallReplication, switchOver } from '../../../support/role-commands.ts';

const waiting = { timeout: 2 * timeoutMs, interval: 250 };
const password = 'secret of repl';
/** The rows that the table has before the connector exists. */
const oldRows = [1, 2, 3];

describe.each(majorsOr([15, 18]))('Kafka Connect on PostgreSQL %i', { timeout: 10 * timeoutMs }, (major) => {
  const cluster = useCluster({
    scope: 'shop',
    members: oneStandby,
    major,
    acl: true,
    // As the manual advises for a rewind: the value of max_wal_size.
    settings: { wal_keep_size: '1GB' },
  });
  const writer = new Writer({
    findPrimary,
    table: 'orders',
    rowsPerSecond: 20,
    firstRow: oldRows.length + 1,
    timeoutMs: 5_000,
  });
  let primary: SandboxMember;
  let operator: Operator;
  let tokens: Tokens;
  let proxy: SandboxProcess;
  let settings: Properties;
  let connector: Connector;
  let readTopic: () => Promise<readonly Change[]>;

  const standby = (): SandboxMember => cluster().member(primary.name === 'alpha' ? 'beta' : 'alpha');
  const workerLogFile = (): string => logFileOf(cluster().member('alpha'), 'kafka-connect');
  const slot = async () => (await slotsOn(primary.server)).get('orders');
  const inShop = <Row extends object>(sql: string): Promise<Row[]> => primary.server.query<Row>(sql, [], 'shop');

  beforeAll(async () => {
    primary = cluster().member('alpha');
    operator = await Operator.of(cluster());
    tokens = await operator.createTokens(primary);
    for (const member of cluster().members.values()) {
      await editFile(member, ({ consul }) => (consul['token'] = tokens.agent));
      await requirePassword(member);
    }
    await primary.server.query('create database shop');
    await inShop(
      `create table orders (id bigint primary key); insert into orders values (${oldRows.join('), (')});
       create role repl login replication password '${password}'; grant select on orders to repl`,
    );
    await cluster().configure({ slots: memberSlots(cluster()) });
    await cluster().startAgents();
  });
  afterAll(() => writer.stop());

  /** The writer does not wait for Consul, so the new primary has rows before the connector returns. */
  async function findPrimary(): Promise<string | null> {
    for (const { server } of cluster().members.values())
      if (!(await server.isInRecovery().catch(() => true))) return server.connUrl('shop');
    return null;
  }

  async function requirePassword({ server }: SandboxMember): Promise<void> {
    const file = join(server.configDir, 'pg_hba.conf');
    await writeOwned(file, `host all repl 127.0.0.1/32 md5\n${await readFile(file, 'utf8')}`);
    await server.query('select pg_reload_conf()');
  }

  /** Runs the command of docs/slots.md that matches. */
  async function typeFromManual(pattern: RegExp): Promise<void> {
    const [command = ''] = await commandsOfPage('slots.md', pattern);
    await operator.type(primary, command, tokens.agent);
  }

  function untilProtected(): Promise<void> {
    return untilReady(cluster(), ['orders'], [standby().name], primary.name);
  }

  async function untilMoreRows(): Promise<void> {
    const wanted = writer.acknowledged.size + 20;
    await eventually(() => writer.acknowledged.size >= wanted, { what: '20 more rows', timeoutMs });
  }

  async function rowsOnPrimary(): Promise<readonly number[]> {
    return (await inShop<{ id: number }>('select id::int from orders')).map(({ id }) => id);
  }

  async function missingInTopic(rows: readonly number[]): Promise<readonly number[]> {
    const arrived = new Set((await readTopic()).map(({ row }) => row));
    return rows.filter((row) => !arrived.has(row));
  }

  /** Every row of the primary reaches the topic. No test restarts the task, and a second snapshot would hide a gap. */
  async function expectEveryRow(): Promise<void> {
    await untilMoreRows();
    const rows = await rowsOnPrimary();
    const outcome = async () => ({ failure: await connector.failure(), missing: await missingInTopic(rows) });
    await expect.poll(outcome, waiting).toEqual({ failure: null, missing: [] });
    const snapshot = (await readTopic()).filter(({ isFromSnapshot }) => isFromSnapshot);
    expect(snapshot.map(({ row }) => row)).toEqual(oldRows);
  }

  /** The connector has stored and confirmed a position past the primary's present WAL. */
  async function untilConfirmed(): Promise<void> {
    const [end] = await inShop<{ lsn: string }>('select pg_current_wal_lsn() as lsn');
    const passed = `select from pg_replication_slots where slot_name = 'orders' and confirmed_flush_lsn >= $1`;
    await expect.poll(() => primary.server.query(passed, [end?.lsn]), waiting).toHaveLength(1);
  }

  async function switchRoles(): Promise<void> {
    await untilProtected();
    await switchOver(cluster(), primary.name, standby().name);
    primary = standby();
  }

  async function killPrimary(): Promise<void> {
    await Promise.all([primary.agent.kill(), primary.server.kill()]);
  }

  async function promoteAndRejoin(): Promise<void> {
    const former = primary;
    expect(await slotkeeper(standby(), 'promote')).toContain('Verified');
    primary = standby();
    await expectEveryRow();
    await former.agent.start();
    await slotkeeper(former, 'rejoin', '--force');
    await untilProtected();
  }

  async function stalledConsumers(): Promise<readonly string[]> {
    const printed = await slotkeeper(primary, 'demote', '--dry-run', '--json');
    return (JSON.parse(printed) as { stalled_consumers: readonly string[] }).stalled_consumers;
  }

  test("the manual's steps bring the table's rows and its changes into the topic", async () => {
    const { sandbox } = cluster();
    const port = await freePort();
    proxy = await startConnectUnit(cluster(), { port, token: tokens.reader, logFile: logFileOf(primary, 'connect') });

    await inShop('create publication orders for table orders');
    await typeFromManual(/^consul kv put/);
    await untilProtected();

    const text = await sample('debezium.properties', { 'database.port=6432': `database.port=${port}` });
    const { 'offset.flush.interval.ms': flushMs = '', ...others } = parseProperties(text);
    settings = { ...others, 'database.password': password };
    const broker = await startBroker(sandbox);
    readTopic = await followTopic(sandbox, broker, 'shop.public.orders');
    const worker = { broker, settings: { 'offset.flush.interval.ms': flushMs }, logFile: workerLogFile() };
    connector = new Connector(await startWorker(sandbox, worker), 'orders');
    await connector.request('PUT', '/config', settings);
    await connector.until('RUNNING');

    await expect.poll(() => missingInTopic(oldRows), waiting).toEqual([]);
    writer.start();
    await expectEveryRow();
  });

  test("the slot is confirmed at the worker's interval, not once a minute", async () => {
    const positions = new Set<unknown>();
    const distinct = async (): Promise<number> => positions.add((await slot())?.confirmed).size;
    await expect.poll(distinct, { ...waiting, timeout: 55_000 }).toBeGreaterThan(3);
  });

  test('the heartbeat advances the slot while the table is idle, and needs topics of its own', async () => {
    await writer.betweenRows(async () => {
      await inShop('create table unpublished as select generate_series(1, 1000)');
      await untilConfirmed();
    });
    const topics = async () =>
      (await connector.request<{ orders: { topics: string[] } }>('GET', '/topics')).orders.topics.toSorted();
    await expect.poll(topics, waiting).toEqual(['__debezium-heartbeat.shop', 'shop.message', 'shop.public.orders']);
  });

  test('a switchover by demote, promote and rejoin loses no row', async () => {
    await switchRoles();
    await expectEveryRow();
  });

  test('the task outlasts a killed primary that is replaced only after it has failed to reconnect', async () => {
    const attempts = async (): Promise<number> =>
      [...(await readFile(workerLogFile(), 'utf8')).matchAll(/Attempting to restart task/g)].length;
    await untilProtected();
    const before = await attempts();
    await killPrimary();
    // A second attempt shows that the first has failed.
    await expect.poll(attempts, waiting).toBeGreaterThanOrEqual(before + 2);
    await promoteAndRejoin();
  });

  test('a connector that has read more than the promoted standby has misses none of the later rows', async () => {
    await stallReplication(primary.server);
    await expectEveryRow();
    const lastRead = Math.max(...(await readTopic()).map(({ row }) => row));
    await untilConfirmed();
    await killPrimary();
    await promoteAndRejoin();
    expect(await rowsOnPrimary()).not.toContain(lastRead);
  });

  test('a paused task keeps its connection and is reported, and demote disconnects it', async () => {
    await connector.request('PUT', '/pause');
    await connector.until('PAUSED');
    const status = async (): Promise<string> => (await runCommand(primary, ['status'])).output;
    await expect.poll(status, { timeout: 3 * timeoutMs, interval: 5_000 }).toMatch(/confirming\s+nothing.*orders/s);
    expect(await slot()).toMatchObject({ active: true });
    expect(await stalledConsumers()).toEqual(['orders']);

    await switchRoles();
    await connector.request('PUT', '/resume');
    await connector.until('RUNNING');
    await expectEveryRow();
  });

  test('a paused task holds up a plain shutdown, until the connector is stopped', async () => {
    await untilProtected();
    await connector.request('PUT', '/pause');
    await connector.until('PAUSED');
    await untilMoreRows();
    // This is longer than the heartbeat's interval, and shorter than wal_sender_timeout.
    await expect(primary.server.stop('fast', 25_000)).rejects.toThrow('did not stop');

    await connector.request('PUT', '/stop');
    await connector.until('STOPPED');
    await expect.poll(() => primary.server.postmasterPid(), { ...waiting, timeout: 20_000 }).toBeUndefined();
    await primary.server.start();
    await connector.request('PUT', '/resume');
    await connector.until('RUNNING');
    await expectEveryRow();
  });

  test('a stopped connector has no connection, keeps its offsets, and resumes after a switchover', async () => {
    await connector.request('PUT', '/stop');
    await connector.until('STOPPED');
    await expect.poll(slot, waiting).toMatchObject({ active: false });
    const offsets = await connector.offsets();
    expect(offsets).toHaveLength(1);
    await untilMoreRows();
    expect(await missingInTopic(await rowsOnPrimary())).not.toEqual([]);

    await switchRoles();
    expect(await connector.offsets()).toEqual(offsets);
    await connector.request('PUT', '/resume');
    await connector.until('RUNNING');
    await expectEveryRow();
  });

  test("with the primary's address, the connector continues without the proxy", async () => {
    const { host, port } = primary.server;
    settings = { ...settings, 'database.hostname': host, 'database.port': String(port) };
    await connector.request('PUT', '/config', settings);
    await proxy.stop();
    await expectEveryRow();
  });

  test('a deleted connector leaves its offsets, unless they are deleted first', async () => {
    await connector.request('DELETE', '');
    await expect.poll(slot, waiting).toMatchObject({ active: false });
    await connector.request('PUT', '/config', settings);
    await connector.until('RUNNING');
    await expectEveryRow();

    await connector.request('PUT', '/stop');
    await connector.until('STOPPED');
    await connector.request('DELETE', '/offsets');
    expect(await connector.offsets()).toEqual([]);
    await connector.request('DELETE', '');
    await expect.poll(slot, waiting).toMatchObject({ active: false });
  });

  test('its slot stays until it is removed, and is then dropped on every member', async () => {
    await untilProtected();
    await typeFromManual(/^consul kv delete/);
    await untilProblem(primary, 'slot_retiring', /orders/);
    expect(await slot()).toBeDefined();
    // This ends the grace period of an hour.
    await slotkeeper(primary, 'edit-config', '--set', 'slots.orders=null', '--force');
    for (const { server } of cluster().members.values()) await untilSlots(server, { lacks: ['orders'] });
  });
});
