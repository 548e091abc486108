import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readLockFile } from '../../src/postgres/files/lock-file.ts';
import { signalProcess } from '../sandbox/system.ts';
import { timeoutMs, untilReady } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';
import { runCommand, watchCommand } from '../support/role-commands.ts';

describe("a rebuild by rejoin during the agent's file copy", { timeout: 2 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 15 });
  const rebuild = ['rejoin', '--rebuild', '--force'];
  const declared: string[] = [];

  /**
   * Declares a slot that only a file copy can bring to beta, and suspends the agent when that copy has begun the shutdown. Its end is
   * not awaited, because PostgreSQL waits for a connection that the agent has just opened.
   */
  async function untilStoppingFor(slot: string): Promise<void> {
    const { server, agent } = cluster().member('beta');
    await cluster()
      .member('alpha')
      .server.query(`select pg_create_logical_replication_slot('${slot}', 'test_decoding')`);
    declared.push(slot);
    const logical = declared.map(
      (name) => [name, { type: 'logical', database: 'postgres', plugin: 'test_decoding' }] as const,
    );
    const slots = { ...memberSlots(cluster()), ...Object.fromEntries(logical) };
    await cluster().configure({ slots, failover_slots: { restart: 'allow' } });
    // The shutdown waits for this process, so the moment cannot be missed.
    const [checkpointer] = await server.query<{ pid: number }>(
      `select pid from pg_stat_activity where backend_type = 'checkpointer'`,
    );
    signalProcess(checkpointer!.pid, 'SIGSTOP');
    await agent.start();
    await expect.poll(() => readLockFile(server.dataDir), { timeout: timeoutMs }).toMatchObject({ status: 'stopping' });
    signalProcess(agent.process().pid, 'SIGSTOP');
    signalProcess(checkpointer!.pid, 'SIGCONT');
  }

  test('waits for the copy', async () => {
    const beta = cluster().member('beta');
    await cluster().member('alpha').agent.start();
    await untilStoppingFor('first');
    const { pid } = beta.agent.process();
    const { code, output } = await watchCommand(beta, rebuild, (said) => {
      if (/Waiting for the agent to finish|Taking a base backup/.test(said)) signalProcess(pid, 'SIGCONT');
    });
    expect(output).toContain('Waiting for the agent to finish copying slots.');
    expect([code, output]).toEqual([0, expect.stringContaining('beta streams from alpha')]);
    await untilReady(cluster(), declared, ['beta'], 'alpha');
    await beta.agent.kill();
  });

  test('keeps no setting that a killed agent had pinned', async () => {
    const beta = cluster().member('beta');
    const autoConf = (): Promise<string> => readFile(join(beta.server.dataDir, 'postgresql.auto.conf'), 'utf8');
    await appendFile(join(beta.server.dataDir, 'postgresql.conf'), `shared_buffers = '23MB'\n`);
    await beta.server.query('select pg_reload_conf()');
    await untilStoppingFor('second');
    await beta.agent.kill();
    expect(await autoConf()).toContain('shared_buffers');
    // The command would go on to wait for the agent's verdicts.
    expect((await runCommand(beta, rebuild, /beta streams from/)).output).toContain('beta streams from alpha');
    expect(await autoConf()).not.toContain('shared_buffers');
    expect(await beta.server.query('show shared_buffers')).toEqual([{ shared_buffers: '23MB' }]);
  });
});
