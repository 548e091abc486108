import { expect, test } from 'vitest';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { followHint } from '../../support/hints/follow.ts';
import { markRow } from '../../support/hints/rows.ts';
import { startBeside } from '../../support/patroni/beside.ts';
import { typeWithPatronictl } from '../../support/patroni/ctl.ts';
import { fetchPatroni } from '../../support/patroni/fetch.ts';
import { managerOf, startManager } from '../../support/patroni/managers.ts';

const waiting = { timeout: 60_000, interval: 500 };
const cluster = useCluster({
  members: oneStandby,
  major: 17,
  // The sandbox then leaves the servers to a manager.
  ha: 'manage',
  dynamicConfig: { ttl: 20, loop_wait: 1, retry_timeout: 3, maximum_lag_on_failover: 2 * 1024 * 1024 },
});

test("the health checks follow Patroni's synchronous mode, and a standby beyond maximum_lag_on_failover is no successor", async () => {
  const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
  const patroni = await fetchPatroni();
  for (const member of [alpha, beta]) {
    await startManager(cluster(), member.name, 'patroni');
    await expect.poll(async () => (await fetch(`${member.agent.restUrl}/health`)).status, waiting).toBe(200);
  }
  const besideAlpha = await startBeside(cluster().sandbox, alpha);
  const besideBeta = await startBeside(cluster().sandbox, beta);
  const checkOfBeta = async () => {
    const checks = JSON.parse(await cluster().consul.request('GET', '/v1/health/state/any')) as Record<
      string,
      string
    >[];
    return checks.find(({ CheckID = '' }) => /beta.*:slots$/.test(CheckID))?.['Output'];
  };
  await expect.poll(checkOfBeta, waiting).toMatch(/If the primary \(alpha\) died now.*beta/);

  const setSynchronous = async (isOn: boolean): Promise<void> => {
    const body = JSON.stringify({ synchronous_mode: isOn });
    await fetch(`${alpha.agent.restUrl}/config`, { method: 'PATCH', body });
    const statusOf = async (path: string) => (await fetch(`${besideBeta.restUrl}${path}`)).status;
    await expect
      .poll(() => Promise.all(['/sync', '/async'].map(statusOf)), waiting)
      .toEqual(isOn ? [200, 503] : [503, 200]);
  };
  await setSynchronous(true);
  await setSynchronous(false);

  await markRow(cluster());
  await beta.server.untilReplayed(alpha.server);
  await alpha.server.query('alter role replicator nologin');
  await alpha.server.query('select pg_terminate_backend(pid) from pg_stat_replication');
  await expect.poll(() => alpha.server.query('select pid from pg_stat_replication'), waiting).toEqual([]);
  await alpha.server.query('create table filler as select generate_series(1, 100000)');
  await expect.poll(checkOfBeta, waiting).toMatch(/beta.* behind, and maximum_lag_on_failover allows 2 MB/);

  // Patroni judges by the position that it has published itself.
  const [written] = await alpha.server.query<{ at: string }>(`select pg_current_wal_lsn() - '0/0' as at`);
  const published = async () =>
    (JSON.parse(await cluster().consul.request('GET', '/v1/kv/service/test/status?raw')) as { optime: number }).optime;
  await expect.poll(published, waiting).toBeGreaterThanOrEqual(Number(written!.at));

  await Promise.all([besideAlpha.kill(), managerOf(alpha).kill(), alpha.server.kill()]);
  await expect.poll(checkOfBeta, waiting).toMatch(/Patroni may refuse beta .*allows 2 MB.*patronictl failover/);
  expect(await beta.server.isInRecovery()).toBe(true);

  await followHint(cluster(), {
    steps: ['patroniFailover'],
    at: 'beta',
    subject: 'leader',
    take: { patroniFailover: (step) => typeWithPatronictl(cluster().sandbox, patroni, beta, step) },
  });
  expect(await beta.server.isInRecovery()).toBe(false);
});
