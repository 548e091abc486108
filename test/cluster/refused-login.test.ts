import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { leaderName } from '../../src/domain/cluster.ts';
import type { SandboxCluster, SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs, untilProblem } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { editFile } from '../support/member-file.ts';

const [postgres] = await completePostgres();

const withoutAgent = ['local all all trust', 'host replication all 127.0.0.1/32 trust'];
const withAgent = [...withoutAgent, 'host all all 127.0.0.1/32 trust'];
const endAgentSessions = `select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'slotkeeper'`;

/** Runs SQL as a client that is still admitted: over the socket, in another database than the agent's. */
async function asClient({ server }: SandboxMember, sql: string): Promise<void> {
  const client = new pg.Client({ host: server.home, port: server.port, user: 'postgres', database: 'template1' });
  await client.connect();
  await client.query(sql).finally(() => client.end());
}

async function statusOf({ agent }: SandboxMember, path: string): Promise<number> {
  return (await fetch(`${agent.restUrl}${path}`, { method: 'HEAD' })).status;
}

async function untilLogin(cluster: SandboxCluster, { name }: SandboxMember, is: 'refused' | 'accepted'): Promise<void> {
  await eventually(
    async () => {
      const problems = (await cluster.read()).members.get(name)?.value?.extras?.problems;
      return problems?.includes('login_refused') === (is === 'refused');
    },
    { what: `${name} to report that its login is ${is}`, timeoutMs, intervalMs: 100 },
  );
}

async function restartAgent(member: SandboxMember, path: string): Promise<void> {
  await member.agent.kill();
  await member.agent.start();
  await eventually(async () => (await statusOf(member, path)) === 200, { what: `${path} to answer 200`, timeoutMs });
}

describe('ha: manage, servers that refuse their agents', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    major: postgres!.major,
    // The lease must outlast the restart of an agent on a loaded host.
    dynamicConfig: { ttl: 120, primary_start_timeout: 0 },
  });
  const alpha = (): SandboxMember => cluster().member('alpha');
  const beta = (): SandboxMember => cluster().member('beta');
  const setHba = (member: SandboxMember, lines: readonly string[] | undefined): Promise<void> =>
    editFile(member, (file) => void (file.postgresql['pg_hba'] = lines));
  const setClusterHba = (lines: readonly string[]): Promise<string> =>
    slotkeeper(alpha(), 'edit-config', '--force', '--set', `postgresql.pg_hba=${JSON.stringify(lines)}`);

  test('a pg_hba that locks the agent out at bootstrap is corrected by a reload', async () => {
    // Otherwise the lifeline stops the server when the agent takes more than two seconds to restart.
    await editFile(
      alpha(),
      (file) => void Object.assign(Reflect.get(file, 'consul') as object, { fast_failover: false }),
    );
    await setHba(alpha(), withoutAgent);
    await cluster().startAgents('alpha');
    await untilLogin(cluster(), alpha(), 'refused');
    await eventually(async () => (await statusOf(alpha(), '/primary')) === 200, { what: 'a leader', timeoutMs });
    await setHba(alpha(), withAgent);
    alpha().agent.process().signal('SIGHUP');
    await untilLogin(cluster(), alpha(), 'accepted');
    await cluster().startAgents('beta');
    expect(await untilWhole(cluster())).toBe('alpha');
  });

  // In CI, sim/lead/liveness locks the agents out of a running cluster.
  if (isCiSelection) return;

  test('both keep serving through restarts of their agents', async () => {
    const members = [alpha(), beta()];
    const postmasters = (): Promise<unknown> => Promise.all(members.map(({ server }) => server.postmasterPid()));
    const before = await postmasters();
    await setClusterHba(withoutAgent);
    for (const member of members) {
      await setHba(member, undefined);
      member.agent.process().signal('SIGHUP');
      await untilProblem(member, 'login_refused', /open session works/);
    }
    for (const member of members) await asClient(member, endAgentSessions);
    for (const member of members) await untilProblem(member, 'login_refused', /cannot query it/);
    expect([await statusOf(alpha(), '/primary'), await statusOf(beta(), '/replica')]).toEqual([200, 200]);
    await restartAgent(alpha(), '/primary');
    await restartAgent(beta(), '/replica');
    await asClient(alpha(), 'create table written ()');
    expect(await postmasters()).toEqual(before);
  });

  test('the leader publishes the WAL segment that its server has reached', async () => {
    const segment = async (): Promise<bigint> => (await cluster().read()).status!.value!.optime >> 24n;
    const before = await segment();
    // The checkpoints recycle or add files, which must not count as written.
    for (const sql of ['select pg_switch_wal()', 'checkpoint', 'select pg_switch_wal()', 'checkpoint'])
      await asClient(alpha(), sql);
    await eventually(async () => (await segment()) >= before + 2n, { what: 'the new position', timeoutMs });
    expect(await segment()).toBe(before + 2n);
  });

  test('the leader resumes after its server was stopped, and the cluster configuration lets the agents in again', async () => {
    const members = [alpha(), beta()];
    await alpha().agent.stop();
    await alpha().agent.start();
    await eventually(async () => (await statusOf(alpha(), '/primary')) === 200, { what: 'a leader', timeoutMs });
    await asClient(alpha(), 'insert into written default values');

    await setClusterHba(withAgent);
    for (const member of members) await untilLogin(cluster(), member, 'accepted');
    expect(await untilWhole(cluster())).toBe('alpha');
  });
});

describe('ha: observe, a primary that refuses its agent', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: [{ name: 'alpha', upstream: null }] });

  test('reports a refusal of new logins while its session is open', async () => {
    const alpha = cluster().member('alpha');
    await cluster().startAgents();
    await untilWhole(cluster());
    const path = join(alpha.server.configDir, 'pg_hba.conf');
    const rules = await readFile(path, 'utf8');
    await writeFile(path, `local postgres all reject\nhost postgres all all reject\n${rules}`);
    await asClient(alpha, 'select pg_reload_conf()');
    await untilProblem(alpha, 'login_refused', /open session works/);
    expect(await statusOf(alpha, '/primary')).toBe(200);
    await writeFile(path, rules);
    await asClient(alpha, 'select pg_reload_conf()');
    await untilLogin(cluster(), alpha, 'accepted');
  });

  test('keeps the leader key when the database is dropped, and when TLS fails after a restart', async () => {
    const alpha = cluster().member('alpha');
    await asClient(alpha, 'drop database postgres with (force)');
    await untilLogin(cluster(), alpha, 'refused');
    expect(await statusOf(alpha, '/primary')).toBe(200);

    await asClient(alpha, 'create database postgres');
    await untilLogin(cluster(), alpha, 'accepted');
    await editFile(alpha, (file) => {
      file.postgresql.authentication['superuser'] = { username: 'postgres', sslmode: 'require' };
    });
    await restartAgent(alpha, '/primary');
    await untilLogin(cluster(), alpha, 'refused');
    expect(leaderName(await cluster().read())).toBe('alpha');
  });
});
