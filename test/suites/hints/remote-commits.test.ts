import { expect, onTestFinished, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { startedAt, timeoutMs, untilProblem, untilSynchronous, verdictIn } from '../../support/cluster-state.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { untilRow } from '../../support/hints/observed.ts';

test("a standby cluster's leader waits for a restartpoint if the remote primary's commits need it", async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const east = await startPrimary(sandbox, { name: 'alpha', postgres: await findPostgres(15, sandbox.progress) });
  await east.ensurePhysicalSlot('west');
  const remote = { host: '127.0.0.1', port: east.port, primary_slot_name: 'west', follow_slots: true };
  const cluster = await clusterForTest({
    ha: 'manage',
    major: 15,
    members: [{ name: 'gamma', upstream: null }],
    dynamicConfig: { standby_cluster: remote },
  });
  await cluster.startAgents();
  const gamma = cluster.member('gamma');
  await untilRow(east, `select from pg_stat_replication where application_name = 'gamma' and state = 'streaming'`);
  await east.alterSystem({ synchronous_standby_names: 'gamma' });
  await untilSynchronous(east, ['gamma']);
  for (let file = 0; file < 6; file += 1) await east.query('select txid_current(); select pg_switch_wal()');
  const started = await startedAt(gamma.server);

  await east.query(`select pg_create_logical_replication_slot('late', 'pgoutput')`);
  await untilProblem(gamma, 'restart_stops_commits', /until it has replayed its WAL: late/);
  expect(await startedAt(gamma.server)).toBe(started);

  await east.query('checkpoint');
  await gamma.server.untilReplayed(east);
  await gamma.server.query('checkpoint');
  await eventually(async () => verdictIn(await cluster.read(), 'gamma', 'late')?.kind === 'ready', {
    what: 'a ready copy',
    timeoutMs,
  });
});
