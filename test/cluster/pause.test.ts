import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { leaderName } from '../../src/domain/cluster.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { startedAt, timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const [postgres] = await completePostgres();

describe('maintenance of the leader', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    ...(postgres && { major: postgres.major }),
    agentConfig: { watchdog: { mode: 'off' }, log: { level: 'DEBUG' } },
    // No lease ends during the tests.
    dynamicConfig: { ttl: 600 },
  });

  async function roles(): Promise<readonly [leader: SandboxMember, standby: SandboxMember]> {
    const leader = await untilWhole(cluster());
    return [cluster().member(leader), cluster().member(leader === 'alpha' ? 'beta' : 'alpha')];
  }

  /** Starts an agent, and waits until this run of it has logged the words. */
  async function startUntilLogged({ agent }: SandboxMember, words: string): Promise<void> {
    const { length } = await agent.log();
    await agent.start();
    await eventually(async () => (await agent.log()).slice(length).includes(words), { what: words, timeoutMs });
  }

  beforeAll(async () => {
    for (const { agent } of cluster().members.values()) {
      const file = parseDocument(await readFile(agent.configFile, 'utf8'));
      const slow = 'touch ../promoting; while test -e ../slow; do sleep 0.1; done';
      file.setIn(['postgresql', 'recovery_conf', 'recovery_end_command'], slow);
      file.setIn(['consul', 'fast_failover'], false);
      await writeFile(agent.configFile, file.toString());
    }
    await cluster().startAgents();
    await (await roles())[0].server.query('create table t (i int)');
  }, 4 * timeoutMs);

  test('a paused primary that misses the resume is not replaced, even by a restarted agent', async () => {
    const [leader, standby] = await roles();
    const before = await startedAt(leader.server);
    await slotkeeper(leader, 'pause', '--wait');
    await Promise.all([leader.agent.stop(), standby.agent.stop()]);
    await slotkeeper(standby, 'resume');
    await startUntilLogged(standby, `${leader.name} may still accept writes: it stopped fencing during a pause`);
    await leader.agent.start();
    expect(await untilWhole(cluster())).toBe(leader.name);
    expect(await startedAt(leader.server)).toBe(before);
    await eventually(async () => (await cluster().read()).lease?.value?.state === 'extended', {
      what: 'the record to be removed',
      timeoutMs,
    });
  });

  test('a primary that is rebooted in a pause leads again, with the rows that no standby has', async () => {
    const [leader, standby] = await roles();
    await slotkeeper(leader, 'pause', '--wait');
    const senders = await leader.server.query<{ pid: number }>('select pid from pg_stat_replication');
    for (const { pid } of senders) process.kill(pid, 'SIGSTOP');
    try {
      await leader.server.query('insert into t select generate_series(1, 50)');
      await leader.agent.stop();
    } finally {
      await leader.server.kill();
    }
    await leader.agent.start();
    await eventually(async () => (await cluster().read()).members.get(leader.name)?.value?.state === 'stopped', {
      what: `${leader.name} to report that its server is stopped`,
      timeoutMs,
    });
    await slotkeeper(standby, 'resume');
    const [next] = await roles();
    expect(await next.server.query('select count(*)::int as rows from t')).toEqual([{ rows: 50 }]);
  });

  test('an agent that restarts during a slow promotion keeps the leader key', async () => {
    const [leader, standby] = await roles();
    const { agent, server } = standby;
    await rm(join(server.home, 'promoting'), { force: true });
    await writeFile(join(server.home, 'slow'), '');
    try {
      await eventually(() => slotkeeper(leader, 'failover', '--candidate', standby.name, '--force', '--no-wait'), {
        what: 'the failover to be accepted',
        timeoutMs,
      });
      await eventually(async () => (await readdir(server.home)).includes('promoting'), {
        what: 'the promotion to begin',
        timeoutMs,
      });
      const held = (await cluster().read()).leader;
      await agent.kill();
      await startUntilLogged(standby, 'an earlier run held it, and the server may still accept writes');
      const keys = await cluster().read();
      expect([leaderName(keys), keys.leader?.session]).toEqual([standby.name, held?.session]);
    } finally {
      await rm(join(server.home, 'slow'));
    }
    expect(await untilWhole(cluster())).toBe(standby.name);
  });
});
