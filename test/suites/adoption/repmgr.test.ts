import { afterEach, expect, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { ObservedCluster } from '../../support/adoption/observed.ts';
import { hasRepmgr, startRepmgr } from '../../support/adoption/repmgr.ts';

const major = 15;
const isInstalled = hasRepmgr((await findPostgres(major)).binDir);
if (!isInstalled) console.warn(`NOT TESTED: beside repmgr (apt-get install postgresql-${major}-repmgr)`);

let observed: ObservedCluster | undefined;

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.error(await observed?.describe().catch(String));
  await observed?.close();
});

test.runIf(isInstalled)(
  'repmgrd promotes a standby, and the consumer goes on without a gap',
  { timeout: 150_000 },
  async () => {
    observed = await ObservedCluster.open({ major, settings: { shared_preload_libraries: 'repmgr' } });
    // What was acknowledged is on the standby that repmgr promotes: the one that has most.
    for (const server of observed.servers)
      await server.alterSystem({ synchronous_standby_names: 'ANY 1 (alpha, beta, gamma)' });
    const stage = await observed.failover(await startRepmgr(observed.sandbox, observed.servers));
    expect(stage).toMatchObject({ failures: [] });
  },
);
