import { existsSync } from 'node:fs';
import { readFile, readdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { askAgent, timeoutMs, untilProblem } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { configure, post } from '../support/member-commands.ts';

describe.each((await completePostgres()).slice(-1))('a reinit, PostgreSQL $version', ({ major }) => {
  const cluster = useCluster({ ha: 'manage', major, members: oneStandby });

  /** After it has logged in, the member's psql creates `asked`, and does not exit before `open` exists. */
  async function gatePsql(member: SandboxMember): Promise<{ asked: string; open: string }> {
    const { server } = member;
    const bin = await cluster().sandbox.makeFolder('bin', 'server');
    const [asked, open] = [join(bin, 'asked'), join(bin, 'open')];
    for (const name of await readdir(server.binDir))
      if (name !== 'psql') await symlink(join(server.binDir, name), join(bin, name));
    const script = `${server.binDir}/psql "$@" && touch ${asked} && until [ -e ${open} ]; do sleep 0.05; done`;
    await writeFile(join(bin, 'psql'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    await configure(member, { 'postgresql.bin_dir': bin });
    return { asked, open };
  }

  test('keeps the data if the leader is lost after the request, and lets the member take over', async () => {
    const [leader, standby] = [cluster().member('alpha'), cluster().member('beta')];
    const { asked, open } = await gatePsql(standby);
    await cluster().startAgents();
    await untilWhole(cluster());
    await leader.server.query('create table t as select 1 as i');
    await standby.server.untilReplayed(leader.server);

    const answer = post(standby, '/reinitialize', {});
    await expect.poll(() => existsSync(asked), { timeout: timeoutMs }).toBe(true);
    // As after the loss of its host, the leader cannot be copied although its keys say that it runs.
    const hba = join(leader.server.dataDir, 'pg_hba.conf');
    const rules = await readFile(hba, 'utf8');
    await writeFile(hba, `host replication all all reject\n${rules}`);
    await leader.server.query('select pg_reload_conf()');
    await writeFile(open, '');
    expect((await answer).status).toBe(200);
    await untilProblem(standby, 'data_removal_failed', /pg_hba\.conf/);

    await leader.agent.stop();
    await writeFile(hba, rules);
    // Otherwise it would wait a whole ttl for the former leader.
    await eventually(
      async () =>
        (await post(standby, '/failover', { candidate: 'beta' })).ok || !(await standby.server.isInRecovery()),
      { what: 'a failover', timeoutMs },
    );
    await untilWhole(cluster(), ['beta']);
    // The request is still there, and does not hide the state that the other members wait for.
    const status = await askAgent(standby, '/patroni');
    expect(JSON.stringify(status)).toContain('reinitialize_leader');
    expect(status).toMatchObject({ state: 'running' });
    expect(await standby.server.query('select i from t')).toEqual([{ i: 1 }]);
    await leader.agent.start();
    expect(await untilWhole(cluster())).toBe('beta');
  });
});
