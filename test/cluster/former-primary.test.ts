import { readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test, beforeAll } from 'vitest';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { askAgent, timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { configure, post } from '../support/member-commands.ts';
import { oneInCi } from '../support/extent.ts';

describe.each(oneInCi('last', await completePostgres()))(
  'a former primary, PostgreSQL $version',
  { timeout: 4 * timeoutMs },
  ({ major }) => {
    const cluster = useCluster({
      ha: 'manage',
      major,
      members: oneStandby,
      dynamicConfig: { maximum_lag_on_failover: 2 ** 30 },
    });
    let archive: string;

    async function roles(): Promise<readonly [leader: SandboxMember, standby: SandboxMember]> {
      const leader = await untilWhole(cluster());
      return [cluster().member(leader), cluster().member(leader === 'alpha' ? 'beta' : 'alpha')];
    }

    beforeAll(async () => {
      archive = await cluster().sandbox.makeFolder('archive', 'server');
      for (const member of cluster().members.values())
        await configure(member, {
          'postgresql.parameters.archive_mode': 'on',
          'postgresql.parameters.archive_command': `test ! -e ../broken && cp %p ${archive}/.%f && mv ${archive}/.%f ${archive}/%f`,
        });
      await cluster().startAgents();
      await (await roles())[0].server.query('create table t (i int)');
    }, 4 * timeoutMs);

    test('reports the WAL that it could not archive, and archives it later, even after a reinit', async () => {
      const [old, next] = await roles();
      await writeFile(join(old.server.home, 'broken'), '');
      await old.server.query('create table filler (i int)');
      const [file] = await old.server.query<{ name: string }>('select pg_walfile_name(pg_switch_wal()) as name');
      await eventually(async () => (await post(old, '/switchover', { leader: old.name, candidate: next.name })).ok, {
        what: 'a switchover',
        timeoutMs,
      });
      const isReported = async (): Promise<boolean> =>
        JSON.stringify(await askAgent(old, '/patroni')).includes('wal_not_archived');
      await eventually(isReported, { what: 'the problem', timeoutMs });
      expect((await post(old, '/reinitialize', { force: true })).status).toBe(200);
      await eventually(async () => (await readdir(old.server.home)).includes('data.failed-1'), {
        what: 'the reinit',
        timeoutMs,
      });
      await roles();
      await rm(join(old.server.home, 'broken'));
      await eventually(async () => (await readdir(archive)).includes(file!.name) && !(await isReported()), {
        what: 'the WAL to be archived',
        timeoutMs,
      });
    });

    test('is not stopped for a reinit that the leader would refuse', async () => {
      const [leader, standby] = await roles();
      const hba = join(leader.server.dataDir, 'pg_hba.conf');
      const rules = await readFile(hba, 'utf8');
      const apply = async (text: string): Promise<void> => {
        await writeFile(hba, text);
        await leader.server.query('select pg_reload_conf()');
      };
      const pid = await standby.server.postmasterPid();
      await apply(`host replication all all reject\n${rules}`);
      const answer = await post(standby, '/reinitialize', { force: true }).finally(() => apply(rules));
      expect([answer.status, await answer.text()]).toEqual([503, expect.stringContaining('pg_hba.conf')]);
      expect(await standby.server.postmasterPid()).toBe(pid);
    });

    test('is rewound and leads a standby cluster under a new scope, if its successor lacks its shutdown checkpoint', async () => {
      const [old, next] = await roles();
      await eventually(async () => (await readdir(archive)).includes('00000002.history'), {
        what: "the leader's history file",
        timeoutMs,
      });
      await next.agent.stop();
      await old.agent.stop();
      // As if that leader had died before it archived.
      await rm(join(archive, '00000002.history'));
      await next.agent.start();
      // Otherwise it would wait a whole ttl for the former leader.
      await eventually(
        async () => (await post(next, '/failover', { candidate: next.name })).ok || !(await next.server.isInRecovery()),
        { what: 'a failover', timeoutMs },
      );
      await untilWhole(cluster(), [next.name]);
      await eventually(async () => (await readdir(archive)).includes('00000002.history'), {
        what: "the earlier timeline's history file",
        timeoutMs,
      });
      for (const i of [1, 2]) await next.server.query(`insert into t values (${i}); select pg_switch_wal()`);
      const remote = { host: '127.0.0.1', port: next.server.port, restore_command: `cp ${archive}/%f %p` };
      await configure(old, {
        scope: 'second',
        'postgresql.recovery_conf.restore_command': remote.restore_command,
        'bootstrap.dcs.standby_cluster': remote,
      });
      await old.agent.start();
      await eventually(
        async () => {
          expect(await askAgent(old, '/standby-leader')).toMatchObject({ role: 'standby_leader' });
          return (await old.server.query('select i from t')).length === 2;
        },
        { what: 'the standby leader', timeoutMs },
      );
      expect(await old.agent.log()).toContain('Rewound the data');
    });
  },
);
