import { expect, test } from 'vitest';
import { describeVerdictOf, timeoutMs, untilReady, untilSynchronous } from '../support/cluster-state.ts';
import { clusterForTest, memberSlots, oneStandby } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

test('the only synchronous standby is restarted for a file copy only after a restartpoint', async () => {
  const cluster = await clusterForTest({ members: oneStandby });
  const alpha = cluster.member('alpha').server;
  const beta = cluster.member('beta').server;
  const startTime = () => beta.query('select pg_postmaster_start_time() as at');
  const replayed = async (): Promise<void> => {
    await alpha.query('set synchronous_commit = remote_apply; insert into filler default values');
  };
  await alpha.query('create table filler (id int)');
  await alpha.alterSystem({ synchronous_standby_names: 'beta' });
  await untilSynchronous(alpha, ['beta']);
  for (let file = 0; file < 6; file += 1)
    await alpha.query('insert into filler default values; select pg_switch_wal()');
  await replayed();
  const startedAt = await startTime();

  const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
  await cluster.configure({ slots: { orders, ...memberSlots(cluster) }, failover_slots: { method: 'file_copy' } });
  await cluster.startAgents();
  await eventually(
    async () => {
      const keys = await cluster.read();
      expect(describeVerdictOf(keys, 'beta', 'orders')).toContain('commits would wait');
      expect(await cluster.member('beta').agent.log()).toContain('failover_slots.restart=allow');
      return true;
    },
    { what: 'beta to report that commits would wait', timeoutMs },
  );
  expect(await startTime()).toEqual(startedAt);

  await alpha.query('checkpoint');
  await replayed();
  await beta.query('checkpoint');
  await untilReady(cluster, ['orders'], ['beta'], 'alpha', 200);
});
