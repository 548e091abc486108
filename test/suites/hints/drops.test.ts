import { describe, test } from 'vitest';
import { untilLeads } from '../../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../../support/cluster.ts';
import { followHint } from '../../support/hints/follow.ts';
import { orders } from '../../support/hints/rows.ts';
import { untilReady } from '../../support/cluster-state.ts';

describe('hints that drop a slot, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby });

  test('standby_slot_unused', async () => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders } });
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await Promise.all([
      cluster().member('beta').server.query(`select pg_create_logical_replication_slot('own', 'pgoutput')`),
      // PostgreSQL waits on the standby for the primary to log which transactions run.
      cluster().member('alpha').server.query('select pg_log_standby_snapshot()'),
    ]);
    await followHint(cluster(), { steps: ['dropOnStandby'], at: 'beta', subject: 'standby_slot_unused' });
  });
});
