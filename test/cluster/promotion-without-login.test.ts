import pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { leaderName } from '../../src/domain/cluster.ts';
import { parseLsn } from '../../src/domain/lsn.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs, untilLeads, untilNoProblem, untilProblem, untilReady } from '../support/cluster-state.ts';
import { type ClusterUnderTest, oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const [postgres] = await completePostgres();
const declaration = 'slots.orders={type: logical, database: postgres, plugin: test_decoding}';

/** A session in another database than the agent's, which stays usable when logins to that one are refused. */
async function sessionOn({ server }: SandboxMember): Promise<pg.Client> {
  const client = new pg.Client(server.connUrl('template1'));
  client.on('error', () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

/** Resolves to the leader and the standby, once both refuse new logins to the agents' database. */
async function refuseLogins(cluster: ClusterUnderTest): Promise<readonly [SandboxMember, SandboxMember]> {
  await cluster.startAgents();
  const old = cluster.member(await untilWhole(cluster));
  const next = cluster.member(old.name === 'alpha' ? 'beta' : 'alpha');
  await slotkeeper(old, 'edit-config', '--force', '--set', declaration, '--set', 'failover_slots.restart=allow');
  await untilReady(cluster, ['orders'], [next.name], old.name);
  await (await sessionOn(old)).query('alter database postgres allow_connections false');
  for (const member of [old, next]) {
    // A reload makes the agent try a login at once.
    const session = await sessionOn(member);
    const refusing = `select from pg_database where datname = 'postgres' and not datallowconn`;
    await eventually(async () => (await session.query(refusing)).rowCount === 1, { what: 'the refusal', timeoutMs });
    await session.query('select pg_reload_conf()');
    await untilProblem(member, 'login_refused', /open session works/);
  }
  return [old, next];
}

async function lose({ agent, server }: SandboxMember): Promise<void> {
  await server.kill();
  await agent.kill();
}

async function expectSkipped(cluster: ClusterUnderTest, next: SandboxMember, ceiling: bigint): Promise<void> {
  await untilLeads(cluster, next.name);
  await eventually(async () => (await fetch(`${next.agent.restUrl}/primary`, { method: 'HEAD' })).ok, {
    what: '/primary to answer 200',
    timeoutMs,
  });
  const session = await sessionOn(next);
  const { rows } = await session.query<{ lsn: string }>('select pg_current_wal_insert_lsn() as lsn');
  expect(parseLsn(rows[0]!.lsn)).toBeGreaterThanOrEqual(ceiling);
  await session.query('alter database postgres allow_connections true');
  await untilNoProblem(next, 'login_refused');
}

async function ceilingOf(cluster: ClusterUnderTest): Promise<bigint> {
  return (await cluster.read()).status!.value!.extras!.ceiling!;
}

describe('ha: manage, servers that refuse new logins', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, ha: 'manage', major: postgres!.major });

  test('a switchover is refused, and a failover promotes on the open session', async () => {
    const [old, next] = await refuseLogins(cluster());
    await expect(slotkeeper(old, 'switchover', '--force', '--candidate', next.name)).rejects.toThrow(
      /a new login is refused/,
    );
    const ceiling = await ceilingOf(cluster());
    await lose(old);
    await expectSkipped(cluster(), next, ceiling);
  });
});

describe('ha: observe, servers that refuse new logins', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: postgres!.major });

  test('the WAL is skipped on the open session, while the key of the dead primary is still there', async () => {
    const [old, next] = await refuseLogins(cluster());
    const ceiling = await ceilingOf(cluster());
    // An agent that saw its server die would release the key.
    await old.agent.kill();
    await old.server.kill();
    const session = await sessionOn(next);
    await session.query('select pg_promote()');
    const skipped = `select where pg_current_wal_insert_lsn() - '0/0' >= ${ceiling}`;
    await eventually(async () => (await session.query(skipped)).rowCount === 1, { what: 'the skip', timeoutMs });
    expect(leaderName(await cluster().read())).toBe(old.name);
    await expectSkipped(cluster(), next, ceiling);
  });
});
