// Patroni 5.0 drops a standby's slots that have `failover` but are not `synced`, whatever `ignore_slots` says.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { describe, expect, test } from 'vitest';
import type { Consumer } from '../../demo/consumer.ts';
import type { Writer } from '../../demo/writer.ts';
import { missingToManage } from '../../sandbox/binaries.ts';
import { type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { clusterForTest, type ClusterUnderTest, oneStandby, slotkeeper } from '../../support/cluster.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { editFile } from '../../support/member-file.ts';
import { waiting } from '../../support/next-primary.ts';
import { ordersSlot, startConsumer, startWriter, untilMoreRows } from '../../support/orders.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { forBothManagers, managerOf, startManagers } from '../../support/patroni/managers.ts';

const major = 17;
const missing = missingToManage((await findPostgres(major)).binDir);
if (missing.length > 0)
  console.warn(`NOT TESTED: failover slots (PG_BIN_DIR_${major} names no PostgreSQL with ${missing.join()})`);

async function startCluster(
  failoverSlots: object,
  hookOf?: (member: SandboxMember) => string,
): Promise<{ cluster: ClusterUnderTest; writer: Writer }> {
  const dynamicConfig = {
    ttl: 20,
    loop_wait: 1,
    retry_timeout: 3,
    ignore_slots: [{ type: 'logical' }],
    failover_slots: { template_databases: ['postgres'], ...failoverSlots },
    postgresql: { use_pg_rewind: true, parameters: { wal_level: 'logical' } },
  };
  const cluster = await clusterForTest({ ...forBothManagers(dynamicConfig, major), members: oneStandby });
  if (hookOf !== undefined)
    for (const member of cluster.members.values())
      await editFile(member, ({ postgresql }) => (postgresql['pre_promote'] = hookOf(member)));
  await startManagers(cluster, ['patroni', 'patroni']);
  const writer = await startWriter(cluster, 'alpha');
  for (const member of cluster.members.values()) await startBeside(cluster.sandbox, member);
  // No consumer reads yet, so a slot that is older than the template would not reach the standby.
  const templates = () =>
    cluster.member('beta').server.query('select 1 from pg_replication_slots where confirmed_flush_lsn is not null');
  if (!('method' in failoverSlots)) await expect.poll(templates, waiting).toHaveLength(1);
  const declaration = JSON.stringify({ ...ordersSlot, failover: true });
  await editConfig(cluster.member('alpha'), `failover_slots.slots.orders=${declaration}`);
  await untilReadyOn(cluster.member('beta'));
  return { cluster, writer };
}

const editConfig = (member: SandboxMember, setting: string) =>
  slotkeeper(member, 'edit-config', '--force', '--set', setting);

const untilReadyOn = (member: SandboxMember) =>
  expect.poll(() => readyMembers(member, 'orders'), { ...waiting, timeout: 120_000 }).toContain(member.name);

const marksOn = ({ server }: SandboxMember) =>
  server.query(`select failover, synced from pg_replication_slots where slot_name = 'orders'`);

/** Each run of Patroni's loop examines the slots, and changes the member's position while rows are written. */
async function untilPatroniHasLooked(cluster: ClusterUnderTest, { name }: SandboxMember): Promise<void> {
  const seen = new Set<string>();
  const key = () => cluster.consul.request('GET', `/v1/kv/service/test/members/${name}?raw`);
  await expect.poll(async () => seen.add(await key()).size, waiting).toBeGreaterThan(4);
}

async function switchOver(cluster: ClusterUnderTest): Promise<void> {
  const body = JSON.stringify({ leader: 'alpha', candidate: 'beta' });
  const answer = await fetch(`${cluster.member('alpha').agent.restUrl}/switchover`, { method: 'POST', body });
  expect(answer.status, await answer.text()).toBe(200);
  await expect.poll(() => untilWhole(cluster), waiting).toBe('beta');
}

async function expectEveryRow(writer: Writer, consumer: Consumer, afterId: number): Promise<void> {
  await untilMoreRows(writer, 20);
  const expected = [...writer.acknowledged.keys()].filter((id) => id > afterId);
  await expect.poll(() => expected.filter((id) => !consumer.rows.has(id)), waiting).toEqual([]);
}

describe.runIf(missing.length === 0)('a failover slot beside Patroni 5.0', { timeout: 300_000 }, () => {
  test('is copied by file once, and has its mark again after a promotion', async () => {
    const { cluster, writer } = await startCluster({ method: 'file_copy', restart: 'allow' });
    const beta = cluster.member('beta');
    const afterId = writer.lastBegun;
    await untilPatroniHasLooked(cluster, beta);
    expect(await managerOf(beta).log()).not.toContain("Dropped replication slot 'orders'");
    expect(await marksOn(beta)).toEqual([{ failover: false, synced: false }]);

    await switchOver(cluster);
    await expect.poll(() => marksOn(beta), waiting).toEqual([{ failover: true, synced: false }]);
    await untilReadyOn(cluster.member('alpha'));
    await expectEveryRow(writer, startConsumer(cluster), afterId);
  });

  test('whose consumer is away is reported on the former primary, and returns there as the hint says', async () => {
    const { cluster, writer } = await startCluster({});
    const alpha = cluster.member('alpha');
    const afterId = writer.lastBegun;
    await alpha.server.query('create table catalog_change (); drop table catalog_change');
    await switchOver(cluster);
    await expect.poll(() => slotkeeper(alpha, 'status').catch(String), waiting).toContain('you allow a restart');
    expect(await readyMembers(alpha, 'orders')).not.toContain('alpha');

    await editConfig(alpha, 'failover_slots.restart=allow');
    await untilReadyOn(alpha);
    await untilPatroniHasLooked(cluster, alpha);
    expect(await marksOn(alpha)).toEqual([{ failover: true, synced: true }]);
    await expectEveryRow(writer, startConsumer(cluster), afterId);
  });

  test('survives a switchover, because the hook does not refuse it in favour of the former primary', async () => {
    const signalOf = ({ server }: SandboxMember): string => join(server.home, 'promote-now');
    const { cluster } = await startCluster({}, (member) => {
      const ready = `"${process.execPath}" "${slotkeeperScript()}" ready "${member.agent.configFile}"`;
      return `sh -c 'until test -e "${signalOf(member)}"; do sleep 0.1; done; ${ready}; test $? -ne 1'`;
    });
    const alpha = cluster.member('alpha');
    const beta = cluster.member('beta');
    await writeFile(signalOf(alpha), '');
    // Only a restart could copy this one.
    await alpha.server.query(`select pg_create_logical_replication_slot('prepared', 'pgoutput', false, true)`);
    await expect.poll(() => slotkeeper(alpha, 'status').catch(String), waiting).toContain('you allow a restart');

    const switched = switchOver(cluster);
    const keyOfAlpha = () => cluster.consul.request('GET', '/v1/kv/service/test/slotkeeper/members/alpha?raw');
    await expect
      .poll(async () => JSON.parse(await keyOfAlpha()) as unknown, waiting)
      .toMatchObject({ role: 'replica', state: 'running', receive_lsn: expect.any(Number) as unknown });
    await expect.poll(() => marksOn(alpha), waiting).toEqual([]);
    await writeFile(signalOf(beta), '');
    await switched;
    expect(await marksOn(beta)).toMatchObject([{ failover: true }]);
  });
});
