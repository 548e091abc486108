import { expect, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { hasAutoctl, startAutoctl } from '../../support/adoption/autoctl.ts';
import { failOverBy } from '../../support/adoption/tool-failover.ts';
import { clusterForTest, twoStandbys } from '../../support/cluster.ts';

const major = 15;
const isInstalled = hasAutoctl((await findPostgres(major)).binDir);
if (!isInstalled)
  console.warn(
    `NOT TESTED: beside pg_auto_failover (apt-get install pg-auto-failover-cli postgresql-${major}-auto-failover)`,
  );

test.runIf(isInstalled)(
  'pg_auto_failover promotes a standby, and the consumer goes on without a gap',
  { timeout: 300_000 },
  async () => {
    const cluster = await clusterForTest({
      members: twoStandbys,
      agentUser: 'server',
      major,
      settings: { wal_level: 'replica' },
    });
    const stage = await failOverBy(await startAutoctl(cluster.sandbox, [...cluster.members.values()]), cluster);
    expect(stage).toMatchObject({ failures: [] });
  },
);
