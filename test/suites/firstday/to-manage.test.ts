import { expect, test } from 'vitest';
import { slotkeeper, oneStandby, useCluster } from '../../support/cluster.ts';
import { startedAt, untilReady } from '../../support/cluster-state.ts';
import { commandsOfPage, Operator } from '../../support/firstday/operator.ts';
import { startTraffic } from '../../support/firstday/traffic.ts';
import { editFile } from '../../support/member-file.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

const waiting = { timeout: 120_000, interval: 1_000 };
const cluster = useCluster({ scope: 'shop', members: oneStandby, major: 18, settings: { fsync: true } });

test('the manual leads from observe to manage without a restart, and a rolling restart keeps the slot', async ({
  onTestFinished,
}) => {
  const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
  const operator = await Operator.of(cluster());
  await beta.server.follow(alpha.server, 'standby_1');
  await cluster().startAgents();
  const traffic = await startTraffic(alpha.server, cluster().primaryUrl);
  onTestFinished(() => traffic.stop());
  await untilReady(cluster(), ['cdc'], ['beta'], 'alpha');
  const starts = () => Promise.all([startedAt(alpha.server), startedAt(beta.server)]);
  const before = await starts();

  const [share = '', pause = '', resume = '', restart = ''] = await commandsOfPage(
    'observe-a-cluster.md',
    /^slotkeeper (?:edit-config|pause|resume|restart)/,
  );
  await operator.type(
    alpha,
    `${share.replace('=200', '=60')} --set postgresql.parameters.max_wal_senders=20 --set postgresql.parameters.max_worker_processes=16 --force`,
  );
  await operator.type(alpha, pause);
  for (const member of [alpha, beta]) {
    await editFile(member, (file) => {
      file.ha = 'manage';
      file.postgresql.authentication['replication'] = { username: 'postgres' };
    });
    expect((await operator.doctor(member)).filter(({ state }) => state === 'error')).toEqual([]);
    await member.agent.stop();
    await member.agent.start();
    await expect
      .poll(() => slotkeeper(member, 'list'), waiting)
      .toMatch(/alpha .*Leader +\| running[^]*beta .*streaming/);
  }
  await operator.type(alpha, resume);
  await expect.poll(() => slotkeeper(alpha, 'status'), waiting).toMatch(/beta takes over[^]*slot\s+cdc\s+survives/);
  expect(await starts()).toEqual(before);

  await operator.type(alpha, `${restart} --force`);
  await expect.poll(() => slotkeeper(alpha, 'list'), waiting).toMatch(/alpha .*streaming[^]*beta .*Leader/);
  await traffic.untilMore(40);
  await traffic.untilAllArrived();
  refereeOf(cluster()).expect({ gapsIn: [], required: ['oneWritable', 'rowsKept', 'missesRecorded', 'reportsAgree'] });
});
