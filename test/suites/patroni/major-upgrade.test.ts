import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { decodeSlotHistory } from '../../../src/consul/codec/history.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import { runAsServer } from '../../sandbox/server-user.ts';
import { oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { targetPrograms } from '../../support/major-upgrade.ts';
import { editFile } from '../../support/member-file.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { managerOf, startManager } from '../../support/patroni/managers.ts';

const waiting = { timeout: 120_000, interval: 500 };
const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
const binDir = await targetPrograms();

describe.each([
  [17, 'kept'],
  [15, 'reported as lost'],
])('beside Patroni, pg_upgrade from %i', (major, fate) => {
  const cluster = useCluster({
    members: oneStandby,
    major,
    // The sandbox then leaves the servers to a manager.
    ha: 'manage',
    dynamicConfig: {
      ...{ ttl: 20, loop_wait: 1, retry_timeout: 3, ignore_slots: [{ type: 'logical' }] },
      ...{
        failover_slots: { restart: 'allow', slots: { orders } },
        postgresql: { parameters: { wal_level: 'logical' } },
      },
    },
  });

  async function start(member: SandboxMember) {
    await startManager(cluster(), member.name, 'patroni');
    await expect.poll(async () => (await fetch(`${member.agent.restUrl}/health`)).status, waiting).toBe(200);
    return [await startBeside(cluster().sandbox, member), managerOf(member)];
  }

  test(`the slot is ${fate}, and protection resumes`, async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    const untilReady = () => expect.poll(() => readyMembers(alpha, 'orders'), waiting).toContain('beta');
    const running = [await start(alpha), await start(beta)];
    await untilReady();
    await alpha.server.query(`select pg_replication_slot_advance('orders', pg_current_wal_lsn())`);
    for (const program of running.reverse().flat()) await program.stop();

    for (const member of [alpha, beta]) {
      // Patroni may have been starting the standby again after the file copy.
      await member.server.stop();
      await rename(member.server.dataDir, `${member.server.dataDir}-old`);
      await editFile(member, ({ postgresql }) => {
        postgresql['bin_dir'] = binDir;
      });
    }
    const { dataDir, home, port } = alpha.server;
    await runAsServer(join(binDir, 'initdb'), ['-NU', 'postgres', '-E', 'UTF8', '--locale=C', dataDir], home);
    const from = ['-b', alpha.server.binDir, '-d', `${dataDir}-old`, '-p', String(port)];
    const to = ['-D', dataDir, '-P', String(port), '-O', '-c wal_level=logical', '-U', 'postgres', '--no-sync'];
    await runAsServer(join(binDir, 'pg_upgrade'), [...from, ...to], home);
    await cluster().consul.request('DELETE', '/v1/kv/service/test/initialize');

    await start(alpha);
    const gaps = async () => {
      const text = await cluster()
        .consul.request('GET', '/v1/kv/service/test/slotkeeper/slot_history?raw')
        .catch(() => '[]');
      return (decodeSlotHistory(text, () => undefined) ?? []).flatMap((entry) => entry.gaps);
    };
    if (fate !== 'kept') {
      await expect.poll(gaps, waiting).toMatchObject([{ slot: 'orders' }]);
      await slotkeeper(alpha, 'recreate-slot', 'orders', '--force');
    }
    await start(beta);
    await untilReady();
    if (fate === 'kept') expect(await gaps()).toEqual([]);
  });
});
