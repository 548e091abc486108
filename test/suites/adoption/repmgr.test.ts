import { expect, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { hasRepmgr, startRepmgr } from '../../support/adoption/repmgr.ts';
import { failOverBy } from '../../support/adoption/tool-failover.ts';
import { clusterForTest, twoStandbys } from '../../support/cluster.ts';

const major = 15;
const isInstalled = hasRepmgr((await findPostgres(major)).binDir);
if (!isInstalled) console.warn(`NOT TESTED: beside repmgr (apt-get install postgresql-${major}-repmgr)`);

test.runIf(isInstalled)(
  'repmgrd promotes a standby, and the consumer goes on without a gap',
  { timeout: 150_000 },
  async () => {
    const cluster = await clusterForTest({
      members: twoStandbys,
      agentUser: 'server',
      major,
      settings: { shared_preload_libraries: 'repmgr' },
    });
    // What was acknowledged is on the standby that repmgr promotes: the one that has most.
    for (const { server } of cluster.members.values())
      await server.alterSystem({ synchronous_standby_names: 'ANY 1 (alpha, beta, gamma)' });
    const stage = await failOverBy(await startRepmgr(cluster), cluster);
    expect(stage).toMatchObject({ failures: [] });
  },
);
