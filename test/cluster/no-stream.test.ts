import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { timeoutMs, untilAllRun, untilNoProblem, untilProblem } from '../support/cluster-state.ts';
import { listedProblems, oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

describe('an observed standby that cannot create a WAL file', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby });

  test('reports no_stream until it receives WAL again', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    await cluster().startAgents();
    await untilAllRun(cluster());
    const wal = join(beta.server.dataDir, 'pg_wal');
    await chmod(wal, 0o500);
    await eventually(
      async () => {
        await alpha.server.query(`select pg_logical_emit_message(true, 'test', ''), pg_switch_wal()`);
        return (await beta.server.query('select from pg_stat_wal_receiver')).length === 0;
      },
      { what: 'the end of the stream', intervalMs: 500 },
    );
    await eventually(
      async () => {
        await alpha.server.query(`select pg_logical_emit_message(true, 'test', '')`);
        return (await listedProblems(beta)).some((problem) => problem.includes('no_stream'));
      },
      { what: 'no_stream', timeoutMs, intervalMs: 2_000 },
    );
    await untilProblem(beta, 'no_stream', /receives no WAL/);

    await chmod(wal, 0o700);
    await untilNoProblem(beta, 'no_stream');
    expect(await beta.server.query('select status from pg_stat_wal_receiver')).toEqual([{ status: 'streaming' }]);
  });
});
