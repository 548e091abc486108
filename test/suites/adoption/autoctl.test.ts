import { afterEach, expect, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { hasAutoctl, startAutoctl } from '../../support/adoption/autoctl.ts';
import { ObservedCluster } from '../../support/adoption/observed.ts';

const major = 15;
const isInstalled = hasAutoctl((await findPostgres(major)).binDir);
if (!isInstalled)
  console.warn(
    `NOT TESTED: beside pg_auto_failover (apt-get install pg-auto-failover-cli postgresql-${major}-auto-failover)`,
  );

let observed: ObservedCluster | undefined;

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await observed?.describe().catch(String));
  await observed?.close();
});

test.runIf(isInstalled)(
  'pg_auto_failover promotes a standby, and the consumer goes on without a gap',
  { timeout: 300_000 },
  async () => {
    observed = await ObservedCluster.open({ major, settings: { wal_level: 'replica' } });
    const members = [...observed.cluster.members.values()];
    const stage = await observed.failover(await startAutoctl(observed.sandbox, members));
    expect(stage).toMatchObject({ failures: [] });
  },
);
