import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Difference } from '../../../src/commands/doctor/takeover/difference.ts';
import type { Consumer } from '../../demo/consumer.ts';
import type { Writer } from '../../demo/writer.ts';
import { missingToManage } from '../../sandbox/binaries.ts';
import { type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { run } from '../../sandbox/run.ts';
import { slotkeeper, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { membersExcept, untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { doctorFindings, waiting } from '../../support/next-primary.ts';
import { ordersSlot, startConsumer, startWriter, untilMoreRows } from '../../support/orders.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { forBothManagers, startManagers } from '../../support/patroni/managers.ts';

/** The first major with `synchronized_standby_slots`. */
const major = 17;
const missing = missingToManage((await findPostgres(major)).binDir);
if (missing.length > 0)
  console.warn(`NOT TESTED: Patroni's gate (PG_BIN_DIR_${major} names no PostgreSQL with ${missing.join()})`);

const setting = 'synchronized_standby_slots';

describe.runIf(missing.length === 0)("Patroni's manage_synchronized_standby_slots", { timeout: 240_000 }, () => {
  const dynamicConfig = {
    ttl: 20,
    loop_wait: 1,
    retry_timeout: 3,
    synchronous_mode: true,
    manage_synchronized_standby_slots: true,
    ignore_slots: [{ type: 'logical' }],
    postgresql: { use_pg_rewind: true, parameters: { wal_level: 'logical' } },
  };
  const cluster = useCluster(forBothManagers(dynamicConfig, major));
  let writer: Writer;
  let consumer: Consumer;

  const leader = async (): Promise<SandboxMember> => cluster().member(await untilWhole(cluster()));

  const findings = ({ agent }: SandboxMember, subject: string): ReturnType<typeof doctorFindings> =>
    doctorFindings(agent.configFile, subject, '--ha', 'beside');

  /** The list is Patroni's on every member, the slot is ready on both standbys, and its consumer receives changes. */
  async function expectGateOfPatroni(primary: SandboxMember): Promise<void> {
    const synchronous = await untilStandbysAreSynchronous(cluster());
    await expect
      .poll(async () => (await readyMembers(primary, 'orders')).toSorted(), { ...waiting, timeout: 120_000 })
      .toEqual(membersExcept(cluster(), primary.name).toSorted());
    expect(await primary.server.query(`select setting, sourcefile from pg_settings where name = '${setting}'`)).toEqual(
      [{ setting: synchronous.join(), sourcefile: join(primary.server.dataDir, 'postgresql.conf') }],
    );
    for (const { server } of cluster().members.values())
      expect(await readFile(join(server.dataDir, 'postgresql.auto.conf'), 'utf8')).not.toContain(setting);
    await untilMoreRows(writer, 20);
    const last = Math.max(...writer.acknowledged.keys());
    await expect.poll(() => consumer.rows.has(last), waiting).toBe(true);
  }

  beforeAll(async () => {
    await startManagers(cluster(), ['patroni', 'patroni', 'patroni']);
    writer = await startWriter(cluster(), 'alpha');
    for (const member of cluster().members.values()) await startBeside(cluster().sandbox, member);
    const alpha = cluster().member('alpha');
    const declaration = JSON.stringify({ ...ordersSlot, failover: true });
    await slotkeeper(alpha, 'edit-config', '--force', '--set', `failover_slots.slots.orders=${declaration}`);
    const isCreated = async (): Promise<boolean> =>
      (await alpha.server.query('select 1 from pg_replication_slots where failover and not active')).length > 0;
    await eventually(isCreated, { what: 'the slot on the primary', timeoutMs: waiting.timeout });
    consumer = startConsumer(cluster(), { findPrimary: cluster().primaryUrl });
  }, 240_000);

  test('the agents leave the list to Patroni, and doctor finds it effective', async () => {
    const primary = await leader();
    await expectGateOfPatroni(primary);
    const synchronous = await untilStandbysAreSynchronous(cluster());
    expect(await findings(primary, setting)).toMatchObject([{ state: 'ok', found: synchronous.join() }]);
    expect(await findings(primary, 'gate')).toMatchObject([
      { state: 'ok', found: expect.stringMatching(/^left to Patroni/) as unknown },
    ]);
    expect(await findings(primary, 'configuration')).toMatchObject([{ state: 'ok' }]);
  });

  test('the health is WARNING while ALTER SYSTEM overrides the list', async () => {
    const primary = await leader();
    const status = (): Promise<string> => slotkeeper(primary, 'status').catch(String);
    const alter = async (change: string): Promise<void> => {
      await primary.server.query(`alter system ${change}`);
      await primary.server.query('select pg_reload_conf()');
    };
    await alter(`set ${setting} = ''`);
    await expect.poll(status, waiting).toMatch(/WARNING.*do not wait for these synchronous standbys/s);
    await alter(`reset ${setting}`);
    await expect.poll(status, waiting).toContain('Health: OK');
  });

  test('the takeover preview shows that the list would be lost, and names the replacement', async () => {
    const { agent } = await leader();
    const [synchronous] = await untilStandbysAreSynchronous(cluster());
    const printed = await run(process.execPath, [slotkeeperScript(), 'doctor', '--json', agent.configFile]);
    const { takeover } = JSON.parse(printed) as { readonly takeover: readonly Difference[] };
    expect(takeover).toContainEqual(
      expect.objectContaining({ kind: 'setting', name: setting, from: synchronous, to: '' }),
    );
    expect(await doctorFindings(agent.configFile, 'takeover')).toMatchObject([
      {
        state: 'warning',
        found: expect.stringMatching(/manage_synchronized_standby_slots.*a failover loses/) as unknown,
      },
    ]);
  });

  test("after a switchover the list is the new primary's, and the former one gets the slot back", async () => {
    const former = await leader();
    const [next = ''] = await untilStandbysAreSynchronous(cluster());
    const body = JSON.stringify({ leader: former.name, candidate: next });
    const answer = await fetch(`${former.agent.restUrl}/switchover`, { method: 'POST', body });
    expect(answer.status, await answer.text()).toBe(200);
    await expect.poll(() => untilWhole(cluster()), waiting).toBe(next);
    await expectGateOfPatroni(cluster().member(next));
  });
});
