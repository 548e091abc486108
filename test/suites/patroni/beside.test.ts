import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Consumer } from '../../demo/consumer.ts';
import type { Writer } from '../../demo/writer.ts';
import { type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { missingToManage } from '../../sandbox/binaries.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { startedAt } from '../../support/cluster-state.ts';
import { listedProblems, logFileOf, slotkeeper, useCluster } from '../../support/cluster.ts';
import { isCiSelection } from '../../support/extent.ts';
import { doctorFindings, waiting, whileArchiving } from '../../support/next-primary.ts';
import { eventually } from '../../support/eventually.ts';
import { membersExcept, untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { editFile } from '../../support/member-file.ts';
import { startConsumer, startWriter, untilMoreRows } from '../../support/orders.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { forBothManagers, killHost, startManagers } from '../../support/patroni/managers.ts';
import { refereeOf } from '../../support/verdict/referee.ts';
import { testWhere } from '../../support/where.ts';

/** The first major on which a slot gets onto a running standby of Patroni's. */
const major = 17;
const missing = missingToManage((await findPostgres(major)).binDir);
const isComplete = missing.length === 0;
if (!isComplete)
  console.warn(`NOT TESTED: beside Patroni (PG_BIN_DIR_${major} names no PostgreSQL with ${missing.join()})`);

/** Patroni leads with its own file; the agents get the same one, and find out by themselves that they only look after slots. */
describe.runIf(isComplete)('beside Patroni', { timeout: 240_000 }, () => {
  const dynamicConfig = {
    ...{ ttl: 20, loop_wait: 1, retry_timeout: 3 },
    synchronous_mode: true,
    postgresql: { use_pg_rewind: true, use_slots: true, parameters: { wal_level: 'logical' } },
  };
  const cluster = useCluster(forBothManagers(dynamicConfig, major));
  let writer: Writer;
  let consumer: Consumer;
  /** The consumer gets the rows after it. */
  let lastBeforeSlot = 0;
  const agents = new Map<string, SandboxProcess>();

  const memberOf = (name: string): SandboxMember => cluster().member(name);

  const starts = (): Promise<string[]> =>
    Promise.all([...cluster().members.values()].map(({ server }) => startedAt(server)));

  beforeAll(async () => {
    for (const member of cluster().members.values()) {
      const hook = [process.execPath, slotkeeperScript(), 'promote', '--prepare', member.agent.configFile];
      const command = `sh -c '${hook.map((word) => `"${word}"`).join(' ')} || true'`;
      await editFile(member, ({ postgresql }) => (postgresql['pre_promote'] = command));
    }
    await startManagers(cluster(), ['patroni', 'patroni', 'patroni']);
    // `--ha observe` must override this.
    for (const member of cluster().members.values()) await editFile(member, (file) => (file.ha = 'manage'));
    writer = await startWriter(cluster(), 'alpha');
  }, 240_000);

  test('a new slot is on every standby within seconds, and no server is restarted', async () => {
    const leader = await untilWhole(cluster());
    const startsBefore = await starts();
    for (const name of cluster().members.keys())
      agents.set(name, await startBeside(cluster().sandbox, memberOf(name), '--ha', 'observe'));
    await slotkeeper(memberOf(leader), 'edit-config', '--force', '--set', 'ignore_slots=[{type: logical}]');
    await memberOf(leader).server.query(`select pg_create_logical_replication_slot('orders', 'pgoutput')`);
    lastBeforeSlot = writer.lastBegun;
    consumer = startConsumer(cluster(), { findPrimary: cluster().primaryUrl });
    const fromMs = performance.now();
    await eventually(
      async () => (await readyMembers(memberOf(leader), 'orders')).length === cluster().members.size - 1,
      {
        what: 'the slot to be ready on both standbys',
        timeoutMs: 60_000,
      },
    );
    console.info(`ready on both standbys after ${Math.round(performance.now() - fromMs)} ms`);
    expect(await starts()).toEqual(startsBefore);
  });

  test('slotkeeper ready finds the copy on a standby, and permits its promotion', async () => {
    const [standby] = membersExcept(cluster(), await untilWhole(cluster()));
    const ask = () => slotkeeper(memberOf(standby!), 'ready', '--ha', 'observe');
    await expect.poll(ask, { timeout: 60_000, interval: 1_000 }).toContain('every protected slot is ready here');
  });

  test("doctor finds Patroni's hook with a file of the agent's own, and warns if the hook is missing", async () => {
    const member = memberOf(await untilWhole(cluster()));
    const original = await readFile(member.agent.configFile, 'utf8');
    const own = join(member.server.home, 'own.yml');
    await writeFile(own, original.replace('pre_promote', 'before_stop'));
    const about = (file: string) => doctorFindings(file, 'pre_promote', '--ha', 'beside');
    expect(await about(own)).toMatchObject([{ state: 'ok' }]);
    onTestFinished(() => writeFile(member.agent.configFile, original));
    await editFile(member, ({ postgresql }) => delete postgresql['pre_promote']);
    const hook = `sh -c 'slotkeeper promote --prepare ${own} || true'`;
    expect(await about(own)).toMatchObject([{ state: 'warning', advice: expect.stringContaining(hook) as unknown }]);
    expect(await readFile(logFileOf(member, 'beside'), 'utf8')).not.toMatch(/no effect.*pre_promote/);
  });

  testWhere(!isCiSelection)("doctor reports an archiver's slot until Patroni keeps it", async () => {
    const member = memberOf(await untilWhole(cluster()));
    const about = () => doctorFindings(member.agent.configFile, 'next primary', '--ha', 'beside');
    await whileArchiving(member, async () => {
      await expect.poll(about, waiting).toMatchObject([{ found: expect.stringMatching(/: archiver$/) as unknown }]);
      await slotkeeper(member, 'edit-config', '--force', '--set', 'slots.archiver.type=physical');
      expect(await about()).toEqual([]);
    });
    await slotkeeper(member, 'edit-config', '--force', '--set', 'slots.archiver=null');
  });

  test("status reports Patroni's pause", async () => {
    const member = memberOf(await untilWhole(cluster()));
    await slotkeeper(member, 'pause', '--wait');
    expect(await listedProblems(member)).toContainEqual(expect.stringContaining('Patroni is paused'));
    await slotkeeper(member, 'resume', '--wait');
  });

  test('all that the agents write is below <scope>/slotkeeper/', async () => {
    const { client, keys } = cluster();
    const found = await client.readPrefix(keys.prefix, { index: 0, waitMs: 0, signal: AbortSignal.timeout(5_000) });
    const own = found.entries.filter(({ value }) => value !== null && value.includes('slotkeeper'));
    expect(own.length).toBeGreaterThan(0);
    expect(own.filter(({ key }) => !key.startsWith(`${keys.prefix}slotkeeper/`)).map(({ key }) => key)).toEqual([]);
  });

  test('the primary dies: Patroni promotes, and the consumer goes on without a gap', async () => {
    const leader = await untilWhole(cluster());
    await untilStandbysAreSynchronous(cluster());
    await agents.get(leader)?.kill();
    await killHost(cluster().member(leader));
    const next = await untilWhole(cluster(), membersExcept(cluster(), leader));
    expect(next).not.toBe(leader);
    await untilMoreRows(writer, 100);
    // The barrier of pre_promote has kept the writer out until the WAL was skipped.
    const note = join(memberOf(next).server.dataDir, 'slotkeeper.skip');
    const checked = await eventually(
      async () => (JSON.parse(await readFile(note, 'utf8')) as { checked?: object }).checked,
      { what: 'the check of the WAL skip' },
    );
    expect(checked).toMatchObject({ commits: 'none' });
    const expected = [...writer.acknowledged.keys()].filter((row) => row > lastBeforeSlot);
    expect(expected.length).toBeGreaterThan(100);
    await eventually(() => expected.every((row) => consumer.rows.has(row)), {
      what: 'every acknowledged row to arrive',
      timeoutMs: 60_000,
    });
    refereeOf(cluster()).expect({ required: ['oneWritable', 'rowsKept'] });
  });
});
