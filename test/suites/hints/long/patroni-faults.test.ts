import { beforeAll, describe, test } from 'vitest';
import { timeoutMs } from '../../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { suspendPostmaster } from '../../../support/hints/faults.ts';
import { followHint } from '../../../support/hints/follow.ts';
import { consume, markRow } from '../../../support/hints/rows.ts';
import { untilWhole } from '../../../support/managed-cluster.ts';
import { readyMembers, startBeside } from '../../../support/patroni/beside.ts';
import { startManager } from '../../../support/patroni/managers.ts';

describe('hints for a faulty server, beside Patroni', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    major: 17,
    // The sandbox then leaves the servers to a manager.
    ha: 'manage',
    dynamicConfig: {
      ttl: 30,
      loop_wait: 2,
      retry_timeout: 5,
      ignore_slots: [{ type: 'logical' }],
      postgresql: { use_pg_rewind: true, parameters: { wal_level: 'logical' } },
    },
  });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');

  beforeAll(async () => {
    for (const member of [alpha(), beta()]) {
      await startManager(cluster(), member.name, 'patroni');
      await untilWhole(cluster(), ['alpha', member.name]);
      await startBeside(cluster().sandbox, member);
    }
    await alpha().server.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await eventually(
      async () => {
        await markRow(cluster());
        await consume(cluster());
        return (await readyMembers(alpha(), 'orders')).includes('beta');
      },
      { what: 'orders to be ready on beta', timeoutMs, intervalMs: 1_000 },
    );
  }, 6 * timeoutMs);

  test('server_broken: a leader that hangs is killed, and Patroni restores the cluster', async () => {
    await markRow(cluster());
    await beta().server.untilReplayed(alpha().server);
    await suspendPostmaster(alpha().server);
    await followHint(cluster(), {
      steps: ['stopPrimary'],
      at: 'beta',
      subject: 'server_broken',
      take: { stopPrimary: () => alpha().server.kill() },
      afterwards: () => untilWhole(cluster()),
    });
  });
});
