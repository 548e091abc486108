import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { Consumer } from '../../demo/consumer.ts';
import { type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { missingToManage } from '../../sandbox/binaries.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { slotkeeper } from '../../support/cluster.ts';
import { startedAt } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { MixedCluster } from '../../support/patroni/mixed.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

/** The first major on which a slot gets onto a running standby of Patroni's. */
const major = 17;
const missing = missingToManage((await findPostgres(major)).binDir);
const isComplete = missing.length === 0;
if (!isComplete)
  console.warn(`NOT TESTED: beside Patroni (PG_BIN_DIR_${major} names no PostgreSQL with ${missing.join()})`);

/** Patroni leads with its own file; the agents get the same one, and find out by themselves that they only look after slots. */
describe.runIf(isComplete)('beside Patroni', { timeout: 240_000 }, () => {
  let mixed: MixedCluster;
  let consumer: Consumer;
  /** The consumer gets the rows after it. */
  let lastBeforeSlot = 0;
  const agents = new Map<string, SandboxProcess>();

  const memberOf = (name: string): SandboxMember => mixed.cluster.member(name);

  beforeAll(async () => {
    const dynamicConfig = {
      ...{ ttl: 20, loop_wait: 1, retry_timeout: 3 },
      synchronous_mode: true,
      postgresql: { use_pg_rewind: true, use_slots: true, parameters: { wal_level: 'logical' } },
    };
    mixed = await MixedCluster.open(dynamicConfig, major);
    consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary: () => mixed.cluster.primaryUrl() });
    for (const { agent } of mixed.cluster.members.values()) {
      const file = parseDocument(await readFile(agent.configFile, 'utf8'));
      const hook = [process.execPath, slotkeeperScript(), 'promote', '--prepare', agent.configFile];
      file.setIn(['postgresql', 'pre_promote'], `sh -c '${hook.map((word) => `"${word}"`).join(' ')} || true'`);
      await writeFile(agent.configFile, file.toString());
    }
    await mixed.startAll(['patroni', 'patroni', 'patroni']);
    await mixed.beginTraffic();
  }, 240_000);
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    const logs = await Promise.all(
      [...agents].map(async ([name, agent]) => `--- beside ${name}\n${await agent.logTail(40)}`),
    );
    console.error([...logs, await mixed.describe(30)].join('\n'));
  });
  afterAll(async () => {
    await consumer.stop();
    await mixed.close();
  });

  test('a new slot is on every standby within seconds, and no server is restarted', async () => {
    const leader = await mixed.untilWhole();
    const startsBefore = await Promise.all(mixed.names.map((name) => startedAt(memberOf(name).server)));
    for (const name of mixed.names)
      agents.set(name, await startBeside(mixed.sandbox, memberOf(name), '--ha', 'observe'));
    await memberOf(leader).server.query('create publication orders for table orders');
    await slotkeeper(memberOf(leader), 'edit-config', '--force', '--set', 'ignore_slots=[{type: logical}]');
    await memberOf(leader).server.query(`select pg_create_logical_replication_slot('orders', 'pgoutput')`);
    lastBeforeSlot = Math.max(...mixed.writer.acknowledged.keys());
    consumer.start();
    const fromMs = performance.now();
    await eventually(async () => (await readyMembers(memberOf(leader), 'orders')).length === mixed.names.length - 1, {
      what: 'the slot to be ready on both standbys',
      timeoutMs: 60_000,
    });
    console.info(`ready on both standbys after ${Math.round(performance.now() - fromMs)} ms`);
    expect(await Promise.all(mixed.names.map((name) => startedAt(memberOf(name).server)))).toEqual(startsBefore);
  });

  test('all that the agents write is below <scope>/slotkeeper/', async () => {
    const { client, keys } = mixed.cluster;
    const found = await client.readPrefix(keys.prefix, { index: 0, waitMs: 0, signal: AbortSignal.timeout(5_000) });
    const own = found.entries.filter(({ value }) => value !== null && value.includes('slotkeeper'));
    expect(own.length).toBeGreaterThan(0);
    expect(own.filter(({ key }) => !key.startsWith(`${keys.prefix}slotkeeper/`)).map(({ key }) => key)).toEqual([]);
  });

  test('the primary dies: Patroni promotes, and the consumer goes on without a gap', async () => {
    const leader = await mixed.untilWhole();
    await mixed.untilSynchronous();
    await agents.get(leader)?.kill();
    await mixed.killHost(leader);
    const next = await mixed.untilWhole(...mixed.names.filter((name) => name !== leader));
    expect(next).not.toBe(leader);
    await mixed.untilMoreRows(100);
    // The barrier of pre_promote has kept the writer out until the WAL was skipped.
    const note = join(memberOf(next).server.dataDir, 'slotkeeper.skip');
    const checked = await eventually(
      async () => (JSON.parse(await readFile(note, 'utf8')) as { checked?: object }).checked,
      { what: 'the check of the WAL skip' },
    );
    expect(checked).toMatchObject({ commits: 'none' });
    const expected = [...mixed.writer.acknowledged.keys()].filter((row) => row > lastBeforeSlot);
    expect(expected.length).toBeGreaterThan(100);
    await eventually(() => expected.every((row) => consumer.rows.has(row)), {
      what: 'every acknowledged row to arrive',
      timeoutMs: 60_000,
    });
    refereeOf(mixed.cluster).expect({ required: ['oneWritable', 'rowsKept'] });
  });
});
