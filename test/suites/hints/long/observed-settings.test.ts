import { describe, test } from 'vitest';
import { untilLeads } from '../../../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../../../support/cluster.ts';
import { followHint } from '../../../support/hints/follow.ts';
import { untilProtected } from '../../../support/hints/protected.ts';
import { orders } from '../../../support/hints/rows.ts';

describe('hints that restart a server for a setting, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby });

  test('wal_level is raised on the primary', async () => {
    const { server } = cluster().member('alpha');
    await server.alterSystem({ wal_level: 'replica' });
    await server.stop();
    await server.start();
    await cluster().configure({ slots: memberSlots(cluster()) });
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await followHint(cluster(), { steps: ['alterSystem', 'restartServer'], at: 'alpha', subject: 'wal_level' });
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders } });
    await untilProtected(cluster(), 'alpha', 'beta');
  });

  test('not_promotable: a recovery target is removed', async () => {
    const { server } = cluster().member('beta');
    await server.alterSystem({ recovery_target_lsn: 'FF/0' });
    await server.stop();
    await server.start();
    await followHint(cluster(), {
      steps: ['restartServer'],
      at: 'beta',
      subject: 'not_promotable',
      first: () => server.alterSystem({ recovery_target_lsn: null }),
    });
    await untilProtected(cluster(), 'alpha', 'beta');
  });
});
