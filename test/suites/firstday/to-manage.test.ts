import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slotkeeper, oneStandby, useCluster } from '../../support/cluster.ts';
import { startedAt, untilReady } from '../../support/cluster-state.ts';
import { commandsOfPage, Operator } from '../../support/firstday/operator.ts';
import { startTraffic } from '../../support/firstday/traffic.ts';
import { editFile } from '../../support/member-file.ts';
import { commandsIn } from '../../support/typed-fix.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

const waiting = { timeout: 120_000, interval: 1_000 };
const cluster = useCluster({
  scope: 'shop',
  members: oneStandby,
  major: 18,
  currentConsul: true,
  settings: { fsync: true },
});

test('the manual leads from observe to manage without a restart, and a rolling restart keeps the slot', async ({
  onTestFinished,
}) => {
  const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
  const operator = await Operator.of(cluster());
  await beta.server.follow(alpha.server, 'standby_1');
  await appendFile(join(alpha.server.configDir, 'postgresql.conf'), `\nwal_keep_size = '1GB'\n`);
  await cluster().startAgents();
  const traffic = await startTraffic(alpha.server, cluster().primaryUrl);
  onTestFinished(() => traffic.stop());
  await untilReady(cluster(), ['cdc'], ['beta'], 'alpha');
  const starts = () => Promise.all([startedAt(alpha.server), startedAt(beta.server)]);
  const before = await starts();

  const [share = '', pause = '', resume = '', restart = ''] = await commandsOfPage(
    'observe-to-manage.md',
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
    const findings = await operator.doctor(member);
    expect(findings.filter(({ state }) => state === 'error')).toEqual([]);
    const fixes = findings
      .filter(({ subject }) => subject === 'takeover')
      .flatMap(({ advice }) => commandsIn(advice ?? ''));
    expect(fixes).toEqual(member === alpha ? [expect.stringContaining('.wal_keep_size=1024')] : []);
    for (const fix of fixes) await operator.type(alpha, `${fix} --force`);
    await member.agent.stop();
    await member.agent.start();
    await expect
      .poll(() => slotkeeper(member, 'list'), waiting)
      .toMatch(/alpha .*Leader +\| running[^]*beta .*streaming/);
  }
  await operator.type(alpha, resume);
  await expect.poll(() => slotkeeper(alpha, 'status'), waiting).toMatch(/beta takes over[^]*slot\s+cdc\s+survives/);
  expect(await starts()).toEqual(before);
  expect(await beta.server.query('show wal_keep_size')).toEqual([{ wal_keep_size: '1GB' }]);

  await operator.type(alpha, `${restart} --force`);
  await expect.poll(() => slotkeeper(alpha, 'list'), waiting).toMatch(/alpha .*streaming[^]*beta .*Leader/);
  await traffic.untilMore(40);
  await traffic.untilAllArrived();
  refereeOf(cluster()).expect({ gapsIn: [], required: ['oneWritable', 'rowsKept', 'missesRecorded', 'reportsAgree'] });
});
