// Patroni's election with the hook `slotkeeper ready`, and with copies that Patroni advances itself.

import process from 'node:process';
import { describe, expect, test } from 'vitest';
import { missingToManage } from '../../sandbox/binaries.ts';
import { type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { clusterForTest, type ClusterUnderTest, oneStandby, slotkeeper } from '../../support/cluster.ts';
import { editFile } from '../../support/member-file.ts';
import { waiting } from '../../support/next-primary.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { forBothManagers, killHost, managerOf, startManagers } from '../../support/patroni/managers.ts';

const major = 17;
const missing = missingToManage((await findPostgres(major)).binDir);
if (missing.length > 0)
  console.warn(`NOT TESTED: Patroni's election (PG_BIN_DIR_${major} names no PostgreSQL with ${missing.join()})`);

const dynamicConfig = {
  ttl: 20,
  loop_wait: 1,
  retry_timeout: 3,
  ignore_slots: [{ type: 'logical' }],
  failover_slots: { template_databases: ['postgres'] },
  postgresql: { use_pg_rewind: true, parameters: { wal_level: 'logical' } },
};

const positionsOn = ({ server }: SandboxMember, slot = '%') =>
  server.query<{ position: string }>(
    `select confirmed_flush_lsn::text as position from pg_replication_slots
     where confirmed_flush_lsn is not null and slot_name like '${slot}'`,
  );

const untilTemplateOn = (member: SandboxMember) => expect.poll(() => positionsOn(member), waiting).toHaveLength(1);

const keyOf = ({ consul }: ClusterUnderTest, name: string) =>
  consul.request('GET', `/v1/kv/service/test/${name}?raw`).catch(String);

async function askPatroni({ agent }: SandboxMember, method: string, path: string, body: object = {}): Promise<void> {
  const answer = await fetch(`${agent.restUrl}${path}`, { method, body: JSON.stringify(body) });
  expect(answer.ok, await answer.text()).toBe(true);
}

/** The idle slot `audit` is ready on gamma. It is older than the template of beta, which therefore lacks it. */
async function clusterWithHook(): Promise<ClusterUnderTest> {
  const cluster = await clusterForTest(forBothManagers(dynamicConfig, major));
  for (const member of cluster.members.values()) {
    const ready = `"${process.execPath}" "${slotkeeperScript()}" ready "${member.agent.configFile}"`;
    await editFile(member, ({ postgresql }) => (postgresql['pre_promote'] = `sh -c '${ready}; test $? -ne 1'`));
  }
  await startManagers(cluster, ['patroni', 'patroni', 'patroni']);
  const alpha = cluster.member('alpha');
  for (const name of ['alpha', 'gamma']) await startBeside(cluster.sandbox, cluster.member(name));
  await untilTemplateOn(cluster.member('gamma'));
  await alpha.server.query(`select pg_create_logical_replication_slot('audit', 'test_decoding')`);
  await expect.poll(() => readyMembers(alpha, 'audit'), waiting).toEqual(['gamma']);
  await alpha.server.query('create table later ()');
  await startBeside(cluster.sandbox, cluster.member('beta'));
  await untilTemplateOn(cluster.member('beta'));
  return cluster;
}

describe.runIf(missing.length === 0)('the hook of a standby that lacks a slot', { timeout: 240_000 }, () => {
  const permits = 'no better standby can take over';

  test('permits a switchover while Patroni is paused', async () => {
    const cluster = await clusterWithHook();
    const alpha = cluster.member('alpha');
    const beta = cluster.member('beta');
    await askPatroni(alpha, 'PATCH', '/config', { pause: true });
    for (const name of cluster.members.keys())
      await expect.poll(() => keyOf(cluster, `members/${name}`), waiting).toContain('"pause":true');
    await askPatroni(alpha, 'POST', '/switchover', { leader: 'alpha', candidate: 'beta' });
    await expect.poll(() => beta.server.isInRecovery(), waiting).toBe(false);
  });

  test('permits the promotion if Patroni prefers that standby, although its agent does not know', async () => {
    const cluster = await clusterWithHook();
    const beta = cluster.member('beta');
    await editFile(beta, (file) => (file.tags = { failover_priority: 2 }));
    await askPatroni(beta, 'POST', '/reload');
    await expect.poll(() => keyOf(cluster, 'members/beta'), waiting).toContain('"failover_priority":2');
    await managerOf(cluster.member('alpha')).stop();
    await expect.poll(() => beta.server.isInRecovery(), waiting).toBe(false);
    expect(await managerOf(beta).log()).not.toContain('gamma has more slots ready');
    expect(await managerOf(beta).log()).toContain(permits);
  });
});

describe.runIf(missing.length === 0)(
  "a copy that Patroni advances past the agent's position",
  { timeout: 240_000 },
  () => {
    test.for(['kill', 'stop'] as const)("has no gap after a failover (the leader's agent: %s)", async (end) => {
      const cluster = await clusterForTest({ ...forBothManagers(dynamicConfig, major), members: oneStandby });
      await startManagers(cluster, ['patroni', 'patroni']);
      const alpha = cluster.member('alpha');
      const beta = cluster.member('beta');
      const agent = await startBeside(cluster.sandbox, alpha);
      await startBeside(cluster.sandbox, beta);
      await untilTemplateOn(beta);
      const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
      await askPatroni(alpha, 'PATCH', '/config', { slots: { orders } });
      await expect.poll(() => readyMembers(alpha, 'orders'), waiting).toEqual(['beta']);

      await agent[end]();
      await alpha.server.query('create table later ()');
      await alpha.server.query(`select count(*) from pg_logical_slot_get_changes('orders', null, null)`);
      const consumed = await positionsOn(alpha, 'orders');
      await expect.poll(() => positionsOn(beta, 'orders'), waiting).toEqual(consumed);
      await expect
        .poll(() => slotkeeper(beta, 'slots', '--json'), waiting)
        .toContain(`"position": "${consumed[0]!.position}"`);
      await killHost(alpha);

      await expect
        .poll(() => keyOf(cluster, 'slotkeeper/slot_history'), { ...waiting, timeout: 90_000 })
        .toContain('"timeline":2');
      expect(JSON.parse(await keyOf(cluster, 'slotkeeper/slot_history'))).toMatchObject([{ gaps: [] }]);
    });
  },
);
