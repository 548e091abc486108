import { chmod, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type SandboxMember, slotkeeperScript } from '../sandbox/cluster.ts';
import { copyBuild } from '../support/build-copy.ts';
import { timeoutMs, untilLeads, untilNoProblem, untilProblem } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { isCiSelection } from '../support/extent.ts';
import { lifelinesOf } from '../support/faults/faults.ts';
import { followHint } from '../support/hints/follow.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { testWhere } from '../support/where.ts';

const [postgres] = await completePostgres();
const folder = await mkdtemp(join(tmpdir(), 'lost-lifeline-'));
afterAll(() => rm(folder, { recursive: true }));

async function withoutLifeline(
  member: SandboxMember,
  check: (repair: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const file = join(folder, 'dist/lifeline/main.js');
  await rename(file, `${file}.away`);
  for (const pid of await lifelinesOf(member.agent.process().pid)) process.kill(pid, 'SIGKILL');
  await untilProblem(member, 'lifeline_unavailable', /exited with status 1/);
  await check(() => rename(`${file}.away`, file));
  await untilNoProblem(member, 'lifeline_unavailable');
}

describe('a lifeline that does not work', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, ha: 'manage', major: postgres!.major });

  beforeAll(async () => {
    await chmod(folder, 0o755);
    const program = await copyBuild(slotkeeperScript(), folder);
    await Promise.all(['alpha', 'beta'].map((name) => cluster().member(name).agent.start(program)));
  });

  test('is reported, bars a standby from leading, and lets a primary run and switch over', async () => {
    const old = cluster().member(await untilWhole(cluster()));
    const next = cluster().member(old.name === 'alpha' ? 'beta' : 'alpha');
    const health = () => expect.poll(() => slotkeeper(old, 'status', '--check').catch(String), { timeout: timeoutMs });
    const switchOver = () => slotkeeper(old, 'switchover', '--force', '--candidate', next.name);

    await withoutLifeline(next, async (repair) => {
      await health().toMatch(/CRITICAL.*lifeline/s);
      await expect(switchOver()).rejects.toThrow(/it has no working lifeline/);
      await repair();
    });
    await health().not.toContain('lifeline');

    await withoutLifeline(old, async (repair) => {
      await health().toMatch(/WARNING.*lifeline/s);
      await followHint(cluster(), {
        steps: ['switchover'],
        at: old.name,
        subject: 'lifeline_unavailable',
        runbook: { code: 'lifeline_unavailable', values: {} },
        afterwards: () => untilLeads(cluster(), next.name).then(repair),
      });
    });
    await untilWhole(cluster());
  });

  test('is replaced during the promotion if it hangs on a standby', async () => {
    const old = cluster().member(await untilWhole(cluster()));
    const next = cluster().member(old.name === 'alpha' ? 'beta' : 'alpha');
    const frozen = await lifelinesOf(next.agent.process().pid);
    expect(frozen).toHaveLength(1);
    process.kill(frozen[0]!, 'SIGSTOP');
    await slotkeeper(old, 'switchover', '--force', '--candidate', next.name);
    expect(await untilWhole(cluster())).toBe(next.name);
    expect(await next.agent.log()).toMatch(/the lifeline did not answer and was killed/i);
  });

  testWhere(!isCiSelection)(
    'that hangs with the agent leaves the primary running, and the standby does not take over',
    async () => {
      const old = cluster().member(await untilWhole(cluster()));
      const next = cluster().member(old.name === 'alpha' ? 'beta' : 'alpha');
      const { pid } = old.agent.process();
      const frozen = [pid, ...(await lifelinesOf(pid))];
      for (const each of frozen) process.kill(each, 'SIGSTOP');
      try {
        await expect.poll(() => next.agent.log(), { timeout: timeoutMs }).toContain('still answers as a primary');
        // The next agent starts its server without an upstream, and has never seen the leader's member key.
        await next.agent.stop();
        let logged = (await next.agent.log()).length;
        await next.agent.start();
        const newLog = async () => (await next.agent.log()).slice(logged);
        await expect.poll(newLog, { timeout: timeoutMs }).toContain('still answers as a primary');
        const status = () => slotkeeper(next, 'status').catch(String);
        await expect.poll(status, { timeout: timeoutMs }).toContain(`The primary, ${old.name}, is running`);
        expect(await next.server.isInRecovery()).toBe(true);
        // In a smart shutdown the server rejects the next agent from the start, while an open session can still commit.
        await next.agent.stop();
        await old.server.withClient(async (client) => {
          process.kill((await old.server.postmasterPid())!, 'SIGTERM');
          await expect
            .poll(() => old.server.query('SELECT 1').catch(String), { timeout: timeoutMs })
            .toMatch(/shutting/);
          logged = (await next.agent.log()).length;
          await next.agent.start();
          await expect.poll(newLog, { timeout: timeoutMs }).toMatch(/still answers as a primary|promoted/);
          await client.query('CREATE TABLE written_in_shutdown ()');
          expect(await next.server.isInRecovery()).toBe(true);
        });
        await old.server.kill();
        await untilLeads(cluster(), next.name);
      } finally {
        for (const each of frozen) process.kill(each, 'SIGCONT');
      }
    },
  );
});
