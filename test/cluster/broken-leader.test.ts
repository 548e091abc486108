import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { isAlive, type ProcessIdentity, processWith } from '../../src/process/process-table.ts';
import { signal } from '../../src/process/signals.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { primaryByRest, untilWhole } from '../support/managed-cluster.ts';

const [postgres] = await completePostgres();

interface Roles {
  readonly leader: SandboxMember;
  readonly standby: SandboxMember;
  readonly postmaster: ProcessIdentity;
}

describe('ha: manage, a leader whose server is broken', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, ha: 'manage', major: postgres!.major });

  const untilStandbyIsFit = async (): Promise<Roles> => {
    const leader = cluster().member(await untilWhole(cluster()));
    const standby = cluster().member(leader.name === 'alpha' ? 'beta' : 'alpha');
    await eventually(
      async () => (await cluster().read()).members.get(standby.name)?.value?.extras?.candidacy?.unfit === null,
      { what: `${standby.name} to be fit to lead`, timeoutMs },
    );
    const postmaster = processWith((await leader.server.postmasterPid())!)!;
    // The sandbox finds servers by their lock files, which these tests remove.
    cluster().sandbox.atClose(() => Promise.resolve(void signal(postmaster, 'SIGKILL')));
    return { leader, standby, postmaster };
  };

  test('a suspended postmaster fails /primary, and a forced failover replaces it', async () => {
    await cluster().startAgents();
    const { standby, postmaster } = await untilStandbyIsFit();
    signal(postmaster, 'SIGSTOP');
    await eventually(async () => (await primaryByRest(cluster())) === null, { what: '/primary to fail', timeoutMs });
    await slotkeeper(standby, 'failover', '--candidate', standby.name, '--force');
    expect(isAlive(postmaster)).toBe(false);
    expect(await untilWhole(cluster())).toBe(standby.name);
  });

  test('a server whose data was deleted is stopped and replaced without an operator', async () => {
    const { leader, standby, postmaster } = await untilStandbyIsFit();
    const { dataDir } = leader.server;
    for (const name of await readdir(dataDir)) await rm(join(dataDir, name), { recursive: true, force: true });
    // PostgreSQL itself notices the missing lock file only after a minute.
    await eventually(() => !isAlive(postmaster), { what: 'the server to be stopped', timeoutMs: 30_000 });
    expect(await untilWhole(cluster())).toBe(standby.name);
  });

  test('an agent that exits stops its server although postmaster.pid is missing', async () => {
    const { leader, standby, postmaster } = await untilStandbyIsFit();
    await rm(join(leader.server.dataDir, 'postmaster.pid'));
    await leader.agent.stop();
    expect(isAlive(postmaster)).toBe(false);
    expect(await untilWhole(cluster(), [standby.name])).toBe(standby.name);
  });
});
