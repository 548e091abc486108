import { expect, test } from 'vitest';
import { leaderHasNoSpare } from '../../../src/cluster/sync.ts';
import {
  type AgentStatus,
  askAgent,
  startedAt,
  timeoutMs,
  untilAgent,
  untilReady,
  untilSynchronous,
} from '../../support/cluster-state.ts';
import { twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { followHint } from '../../support/hints/follow.ts';
import { configureWith, untilCopied } from '../../support/hints/observed.ts';
import { orders } from '../../support/hints/rows.ts';

const cluster = useCluster({ major: 15, members: [...twoStandbys, { name: 'delta', upstream: 'alpha' }] });

test('restart_stops_commits names the standby that could confirm commits, beside one that could not', async () => {
  const alpha = cluster().member('alpha');
  const beta = cluster().member('beta');
  const gamma = cluster().member('gamma');
  await configureWith(cluster());
  await cluster().startAgents();
  await untilReady(cluster(), ['orders'], ['beta', 'gamma', 'delta'], 'alpha');
  await alpha.server.alterSystem({ synchronous_standby_names: 'ANY 1 (beta, gamma)' });
  await untilSynchronous(alpha.server, ['beta', 'gamma']);
  // The primary goes on listing the stream of a standby that hangs.
  await gamma.server.freeze();
  await eventually(async () => leaderHasNoSpare(await cluster().read()), { what: 'no spare standby', timeoutMs });
  const started = await startedAt(beta.server);
  await configureWith(cluster(), { late: orders });

  await untilAgent(beta, 'that it waits for gamma', ({ slotkeeper }) =>
    slotkeeper.holds.some(({ subject, why }) => subject === 'copy of late' && why.includes('gamma is')),
  );
  await gamma.server.kill();
  // The problem is raised only after a minute.
  await eventually(
    async () =>
      (await askAgent<AgentStatus>(beta, '/patroni')).slotkeeper.problems.some(
        ({ code }) => code === 'restart_stops_commits',
      ),
    {
      what: 'restart_stops_commits',
      timeoutMs: 60_000 + timeoutMs,
      intervalMs: 1_000,
    },
  );
  await followHint(cluster(), {
    steps: ['allowRestart'],
    at: 'beta',
    subject: 'restart_stops_commits',
    found: /while gamma is \w+: late/,
    first: async () => expect(await startedAt(beta.server)).toBe(started),
    afterwards: () => untilCopied(cluster(), 'late'),
  });
});
