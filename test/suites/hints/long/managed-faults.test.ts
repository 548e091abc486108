import { readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { scopeKeys } from '../../../../src/consul/keys.ts';
import { makeOwned } from '../../../sandbox/base-backup.ts';
import { startedAt, timeoutMs, untilProblem } from '../../../support/cluster-state.ts';
import { type ClusterUnderTest, oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { inShellOf } from '../../../support/hand-made-cluster.ts';
import { removeWal, suspendPostmaster } from '../../../support/hints/faults.ts';
import { followHint, outputOf, takeStep } from '../../../support/hints/follow.ts';
import { loseHost, protectedPair } from '../../../support/hints/managed.ts';
import { orders } from '../../../support/hints/rows.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../../../support/managed-cluster.ts';
import { editFile } from '../../../support/member-file.ts';
import { agentKeys } from '../../../support/verdict/reports.ts';

const set = (cluster: ClusterUnderTest, change: string): Promise<string> =>
  slotkeeper(cluster.member('alpha'), 'edit-config', '--force', '--set', change);

describe('hints that restart a server or an agent, with ha: manage', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({
    major: 17,
    members: oneStandby,
    ha: 'manage',
    settings: { fsync: true },
    dynamicConfig: { slots: { orders }, postgresql: { use_pg_rewind: true, parameters: { wal_log_hints: 'off' } } },
  });

  beforeAll(async () => {
    for (const { agent } of cluster().members.values()) {
      const text = await readFile(agent.configFile, 'utf8');
      await writeFile(agent.configFile, text.replace(/^ *- data-checksums\n/m, ''));
    }
    await cluster().startAgents();
  });

  test('not_rewindable: wal_log_hints is turned on', async () => {
    const [leader] = await protectedPair(cluster());
    await followHint(cluster(), {
      steps: ['configureManaged', 'restartMembers'],
      at: leader.name,
      subject: 'not_rewindable',
    });
    for (const { server } of await protectedPair(cluster()))
      expect(await server.query('show wal_log_hints')).toEqual([{ wal_log_hints: 'on' }]);
  });

  test('fsync: ALTER SYSTEM is undone', async () => {
    const [leader] = await protectedPair(cluster());
    await leader.server.alterSystem({ fsync: 'off' });
    await followHint(cluster(), { steps: ['resetSystem', 'reloadServer'], at: leader.name, subject: 'fsync' });
    expect(await leader.server.query('show fsync')).toEqual([{ fsync: 'on' }]);
  });

  test('fsync: a standby that has crashed without it is rebuilt', async () => {
    const [, standby] = await protectedPair(cluster());
    await standby.server.alterSystem({ fsync: 'off' });
    await loseHost(standby);
    await standby.agent.start();
    await protectedPair(cluster());
    await followHint(cluster(), {
      steps: ['resetSystem', 'reloadServer', 'reinit'],
      at: standby.name,
      subject: 'fsync',
      runbook: { code: 'fsync', values: { scope: 'test', member: standby.name } },
    });
    await protectedPair(cluster());
    expect(await standby.server.query('show fsync')).toEqual([{ fsync: 'on' }]);
  });

  test('settings_reverted: the obstacle on the host is removed, and the members are restarted', async () => {
    const [, standby] = await protectedPair(cluster());
    const sockets = join(standby.server.home, 'sockets');
    // Only a start finds out that it cannot create its lock file there.
    const obstacle = join(sockets, `.s.PGSQL.${standby.server.port}.lock`);
    await makeOwned(sockets);
    await makeOwned(obstacle);
    const directories = `${standby.server.home},${sockets}`;
    await editFile(standby, ({ postgresql }) => {
      Object.assign(postgresql['parameters'] as object, { unix_socket_directories: directories });
    });
    await slotkeeper(standby, 'reload', standby.name, '--force');
    await untilProblem(standby, 'pending_restart');
    await outputOf(standby, ['restart', standby.name, '--force']);
    await followHint(cluster(), {
      steps: ['restartMembers'],
      at: standby.name,
      subject: 'settings_reverted',
      runbook: { code: 'settings_reverted', values: {} },
      first: () => rmdir(obstacle),
    });
    await protectedPair(cluster());
    expect(await standby.server.query('show unix_socket_directories')).toEqual([
      { unix_socket_directories: directories },
    ]);
  });

  test('agent_file_kept: the agent is restarted during a pause, and its server keeps running', async () => {
    const [leader] = await protectedPair(cluster());
    const before = await startedAt(leader.server);
    await editFile(leader, ({ consul }) => {
      consul['service_tags'] = ['changed'];
    });
    await outputOf(leader, ['reload', leader.name, '--force']);
    await followHint(cluster(), {
      steps: ['pause', 'resume'],
      at: leader.name,
      subject: 'agent_file_kept',
      take: {
        pause: async (step) => {
          await takeStep(cluster(), leader, step);
          await leader.agent.stop();
          await leader.agent.start();
        },
      },
    });
    expect(await untilWhole(cluster())).toBe(leader.name);
    expect(await startedAt(leader.server)).toBe(before);
  });

  test('synchronous_standby_names: the primary is restarted without the option that overrides it', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await slotkeeper(leader, 'pause', '--wait');
    await inShellOf(leader.server, `pg_ctl restart -l log/restart.log -o '-c synchronous_standby_names='`);
    await untilWhole(cluster());
    await slotkeeper(leader, 'resume', '--wait');
    await set(cluster(), 'synchronous_mode=true');
    await followHint(cluster(), { steps: ['restartMembers'], at: leader.name, subject: 'synchronous_standby_names' });
    expect(await untilStandbysAreSynchronous(cluster())).toEqual([standby.name]);
    await protectedPair(cluster());
  });
});

describe('hints that replace a leader or a standby, with ha: manage', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({
    major: 17,
    members: oneStandby,
    ha: 'manage',
    dynamicConfig: { slots: { orders }, postgresql: { use_pg_rewind: true, parameters: { wal_keep_size: '16MB' } } },
  });

  beforeAll(() => cluster().startAgents());

  test('server_broken: a leader that hangs is replaced', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await suspendPostmaster(leader.server);
    await followHint(cluster(), { steps: ['failover'], at: standby.name, subject: 'server_broken' });
    expect(await protectedPair(cluster())).toEqual([standby, leader]);
  });

  test('no_leader: the leader is lost during a pause', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await slotkeeper(leader, 'pause', '--wait');
    // The session ends with the agent, so the test need not wait for ttl.
    await leader.agent.stop();
    await leader.server.kill();
    await followHint(cluster(), { steps: ['failover'], at: standby.name, subject: 'no_leader' });
    await slotkeeper(standby, 'resume', '--wait');
    await leader.agent.start();
    expect(await protectedPair(cluster())).toEqual([standby, leader]);
  });

  test('start_stalled: a copy that lacks the WAL to become consistent is rebuilt', async () => {
    const [leader, standby] = await protectedPair(cluster());
    await standby.agent.stop();
    await standby.server.cloneFrom(leader.server);
    await removeWal(cluster());
    await standby.agent.start();
    await eventually(
      async () => (await cluster().read()).members.get(standby.name)?.value?.extras?.problems.includes('start_stalled'),
      { what: 'start_stalled, which takes a minute', timeoutMs: 3 * timeoutMs, intervalMs: 1_000 },
    );
    expect(await standby.server.logTail()).toContain('has already been removed');
    await followHint(cluster(), { steps: ['reinit'], at: standby.name, subject: 'start_stalled' });
    await protectedPair(cluster());
  });

  test('led_elsewhere: the cluster continues under a new scope', async () => {
    const [leader, standby] = await protectedPair(cluster());
    for (const member of [standby, leader]) {
      await member.agent.stop();
      await editFile(member, (file) => Object.assign(file, { scope: 'renamed' }));
    }
    const keys = scopeKeys('service', 'renamed');
    const renamed = { ...cluster(), keys, read: () => agentKeys({ client: cluster().client, keys }) };
    await cluster().startAgents();
    await followHint(renamed, { steps: ['failover'], at: leader.name, subject: 'led_elsewhere' });
    await protectedPair(renamed);
  });
});
