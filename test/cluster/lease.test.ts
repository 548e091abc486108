import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { evictableIn } from '../../src/cluster/witnesses.ts';
import { readGuard } from '../../src/manage/lifeline/guard-file.ts';
import { startedAt, timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { completePostgres } from '../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';
import { editFile } from '../support/member-file.ts';
import { testWhere } from '../support/where.ts';

const [postgres] = await completePostgres();

// No session expires during the test, so only the short lease matters.
const dynamicConfig = { ttl: 600, failover_timeout: 14, synchronous_mode: true };

/** Sends a voucher as a witness does, and holds the connection for as long. */
async function vouch(connectionString: string, session: string) {
  const client = new pg.Client({
    connectionString,
    replication: 'true',
    application_name: `slotkeeper witness ${session}`,
  } as pg.ClientConfig);
  client.on('error', () => undefined);
  await client.connect();
  await client.query('IDENTIFY_SYSTEM');
  await delay(1_000);
  await client.end();
}

describe('the extended lease', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    ...(postgres && { major: postgres.major }),
    agentConfig: { watchdog: { mode: 'off' } },
    dynamicConfig,
  });

  async function untilEvictable(): Promise<string> {
    const leader = await untilWhole(cluster());
    await untilStandbysAreSynchronous(cluster());
    await eventually(
      async () => {
        const keys = await cluster().read();
        return evictableIn(keys) !== null && keys.beat?.modifyIndex !== keys.lease?.modifyIndex;
      },
      { what: 'a heartbeat under terms with a witness', timeoutMs },
    );
    return leader;
  }

  /** The session by which the terms list the only witness. */
  async function witnessSession() {
    const [session] = evictableIn(await cluster().read())?.sessions?.values() ?? [];
    return session;
  }

  test('vouchers keep the primary running beyond the short lease when Consul freezes just after an edit', async () => {
    await cluster().startAgents();
    const leader = await untilEvictable();
    const { server } = cluster().member(leader);
    const before = await startedAt(server);
    const leaseEnd = new Date(Date.now() + 13_000).toISOString();
    const session = await eventually(witnessSession, { what: 'a witness', timeoutMs });
    const sql = `select from pg_stat_activity where application_name = 'slotkeeper witness ${session}' and backend_start > '${leaseEnd}'`;
    await cluster().configure({ ...dynamicConfig, maximum_lag_on_failover: 2_000_000 });
    cluster().consul.freeze();
    try {
      await eventually(async () => (await server.query(sql)).length > 0, { what: 'a late voucher', timeoutMs });
    } finally {
      cluster().consul.thaw();
    }
    expect(await untilEvictable()).toBe(leader);
    expect(await startedAt(server)).toBe(before);
  });

  testWhere(!isCiSelection)(
    'a restarted agent is a new witness, and the vouchers of the former one renew no lease',
    async () => {
      const leader = await untilEvictable();
      const { server } = cluster().member(leader);
      const { agent } = [...cluster().members.values()].find((member) => member.server !== server)!;
      const former = await eventually(witnessSession, { what: 'a witness', timeoutMs });
      await agent.stop();
      await agent.start();
      await eventually(async () => ((await witnessSession()) ?? former) !== former, {
        what: 'a new witness',
        timeoutMs,
      });
      await untilEvictable();

      let vouchers = 0;
      agent.process().signal('SIGSTOP');
      cluster().consul.freeze();
      try {
        // The long lease outlasts this wait, so only the end of the short one can stop the server.
        await eventually(
          async () => {
            vouchers += await vouch(server.connUrl(), former).then(
              () => 1,
              () => 0,
            );
            return (await server.postmasterPid()) === undefined;
          },
          { what: 'the fence', timeoutMs: 40_000 },
        );
      } finally {
        cluster().consul.thaw();
        agent.process().signal('SIGCONT');
      }
      expect(vouchers).toBeGreaterThan(0);
      await untilWhole(cluster());
    },
  );

  testWhere(!isCiSelection)('a member that cannot log in to the primary is no witness until it can', async () => {
    const leader = cluster().member(await untilEvictable());
    const { name, agent } = [...cluster().members.values()].find((member) => member.name !== leader.name)!;
    const editRules = async (edit: (rules: string[]) => unknown) => {
      await editFile(leader, ({ postgresql }) => edit(postgresql['pg_hba'] as string[]));
      leader.agent.process().signal('SIGHUP');
    };
    const login = () => vouch(leader.server.connUrl(), 'test').then(() => 'accepted', String);
    const witnesses = async () => {
      const lease = (await cluster().read()).lease?.value;
      return lease?.state === 'extended' ? lease.terms.witnesses : null;
    };
    const waiting = { timeout: timeoutMs, interval: 100 };

    await agent.stop();
    await expect.poll(witnesses, waiting).toEqual([]);
    await editRules((rules) => rules.unshift('host replication all all reject'));
    await expect.poll(login, waiting).toContain('rejects replication connection');
    await agent.start();
    const joined = await eventually(
      async () => {
        const key = (await cluster().read()).members.get(name);
        return key?.session != null && key.value?.extras?.witness?.term === 0 && key.modifyIndex;
      },
      { what: 'the member to join', timeoutMs },
    );
    // The leader has read the member's key by the second heartbeat after it.
    let index = joined;
    for (let beats = 0; beats < 2; beats += 1) {
      const beat = async () => (await cluster().read()).beat?.modifyIndex ?? 0;
      await expect.poll(beat, waiting).toBeGreaterThan(index);
      index = await beat();
    }
    expect(await witnesses()).toEqual([]);
    await editRules((rules) => rules.shift());
    await expect.poll(witnesses, waiting).toEqual([name]);
  });

  test('the standby evicts a leader whose host is dead', async () => {
    const leader = await untilEvictable();
    const others = [...cluster().members.keys()].filter((name) => name !== leader);
    const { agent, server } = cluster().member(leader);
    const lifeline = (await readGuard(server.dataDir))!.lifeline!;
    // A running agent would replace its lifeline, and the lifeline would release the key.
    agent.process().signal('SIGSTOP');
    process.kill(lifeline.pid, 'SIGKILL');
    await Promise.all([agent.kill(), server.kill()]);
    expect([await untilWhole(cluster(), others)]).toEqual(others);
  });
});
