import pg from 'pg';
import { describe, expect, test } from 'vitest';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { editFile } from '../support/member-file.ts';

const [postgres] = await completePostgres();

describe('passwords that change in the database only', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    major: postgres!.major,
    dynamicConfig: { synchronous_mode: true },
  });
  const alpha = (): SandboxMember => cluster().member('alpha');
  const listed = async (): Promise<readonly string[] | undefined> => (await cluster().read()).sync?.value?.standbys;

  /** Over the Unix socket, which needs no password. */
  async function sql(text: string): Promise<void> {
    const { home: host, port } = alpha().server;
    const client = new pg.Client({ host, port, user: 'postgres', query_timeout: timeoutMs });
    await client.connect();
    await client.query(text).finally(() => client.end());
  }
  async function post(path: string, body: object): Promise<string> {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    return (await fetch(`${alpha().agent.restUrl}${path}`, request)).text();
  }

  test('a restart and a switchover are refused, and the primary keeps running', async () => {
    for (const name of ['alpha', 'beta']) {
      await editFile(cluster().member(name), ({ postgresql }) => {
        postgresql.authentication['superuser'] = { username: 'postgres', password: 'spring' };
        postgresql.authentication['replication'] = { username: 'replicator', password: 'spring' };
        postgresql['pg_hba'] = [
          'local all all trust',
          'host all postgres 127.0.0.1/32 md5',
          'host replication replicator 127.0.0.1/32 md5',
        ];
      });
      await cluster().startAgents(name);
      await eventually(async () => (await listed()) !== undefined, { what: 'a leader', timeoutMs });
    }
    await eventually(async () => (await listed())?.length === 1, { what: 'a synchronous standby', timeoutMs });
    const pid = await alpha().server.postmasterPid();
    for (const role of ['replicator', 'postgres']) {
      await sql(`alter role ${role} password 'autumn'`);
      const reason = new RegExp(`password (is rejected|authentication failed).*"${role}"`);
      expect(await post('/restart', {})).toMatch(reason);
      expect(await post('/switchover', { leader: 'alpha', candidate: 'beta' })).toMatch(reason);
      await sql(`alter role ${role} password 'spring'`);
    }
    expect(await alpha().server.postmasterPid()).toBe(pid);
  });

  test('a leader without a login stops waiting for a standby that was stopped', async () => {
    await sql(`alter role postgres password 'autumn'`);
    await sql(`select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'slotkeeper'`);
    const untilReported = (code: string): Promise<unknown> =>
      eventually(async () => (await cluster().read()).members.get('alpha')?.value?.extras?.problems.includes(code), {
        what: code,
        timeoutMs,
      });
    await untilReported('login_refused');
    await cluster().member('beta').agent.stop();
    await sql('create table written ()');
    expect(await listed()).toEqual([]);
    await untilReported('no_synchronous_standby');
  });
});
