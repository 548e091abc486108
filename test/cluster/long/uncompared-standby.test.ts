import process from 'node:process';
import { describe, expect, test } from 'vitest';
import { timeoutMs } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres } from '../../support/majors.ts';
import { untilSeenReplaying, untilWhole } from '../../support/managed-cluster.ts';

const [postgres] = await completePostgres();

describe('ha: manage, a standby whose last restartpoint the leader has removed', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    major: postgres!.major,
    dynamicConfig: { postgresql: { parameters: { wal_keep_size: '16MB', max_wal_size: '4GB' } } },
  });

  test('takes over although the leader published a position after the end of the stream', async () => {
    await cluster().startAgents();
    const leader = cluster().member(await untilWhole(cluster()));
    const standby = cluster().member(leader.name === 'alpha' ? 'beta' : 'alpha');
    const isRestartpointRemoved = async () => {
      const [control] = await standby.server.query('select checkpoint_lsn from pg_control_checkpoint()');
      const files = 'select from pg_ls_waldir() where name = pg_walfile_name($1)';
      return (await leader.server.query(files, [control!['checkpoint_lsn']])).length === 0;
    };
    await eventually(
      async () => {
        await leader.server.query(`select pg_logical_emit_message(true, 'test', ''), pg_switch_wal()`);
        await leader.server.query('checkpoint');
        return isRestartpointRemoved();
      },
      { what: 'the removal of the restartpoint', timeoutMs, intervalMs: 1_000 },
    );
    // The new agent compares again.
    await standby.agent.kill();
    await standby.agent.start();
    await untilSeenReplaying(cluster(), leader.name, standby.name);
    expect(await isRestartpointRemoved()).toBe(true);

    // Only the startup process can start another WAL receiver.
    const [startup] = await standby.server.query<{ pid: number }>(
      `select pid from pg_stat_activity where backend_type = 'startup'`,
    );
    process.kill(startup!.pid, 'SIGSTOP');
    await leader.server.query('select pg_terminate_backend(pid) from pg_stat_replication');
    await eventually(
      async () => {
        await leader.server.query(`select pg_logical_emit_message(true, 'test', '')`);
        return (await fetch(`${standby.agent.restUrl}/replica`, { method: 'HEAD' })).status === 503;
      },
      { what: 'the standby to notice that it receives no WAL', timeoutMs, intervalMs: 500 },
    );
    await leader.agent.kill();
    await leader.server.kill();
    process.kill(startup!.pid, 'SIGCONT');

    expect(await untilWhole(cluster(), [standby.name])).toBe(standby.name);
  });
});
