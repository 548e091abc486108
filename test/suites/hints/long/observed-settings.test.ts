import { describe, expect, test } from 'vitest';
import { untilLeads, untilSlots } from '../../../support/cluster-state.ts';
import { memberSlots, oneStandby, twoStandbys, useCluster } from '../../../support/cluster.ts';
import { followHint, untilFinding } from '../../../support/hints/follow.ts';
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

describe('hints after a failover of three members, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: twoStandbys });

  test('a standby that still follows the former primary is repointed', async () => {
    const [alpha, beta, gamma] = ['alpha', 'beta', 'gamma'].map((name) => cluster().member(name));
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders } });
    await cluster().startAgents();
    await untilProtected(cluster(), 'alpha', 'beta');
    await untilSlots(beta!.server, { has: ['gamma'] });
    await alpha!.server.stop();
    await beta!.server.promote();
    await untilLeads(cluster(), 'beta');
    expect((await untilFinding(beta!, 'server')).advice).toMatch(/do not start it/);
    await followHint(cluster(), {
      steps: ['repoint'],
      at: 'beta',
      subject: 'stream',
      found: /former primary alpha/,
    });
    await gamma!.server.untilReplayed(beta!.server);
  });
});
