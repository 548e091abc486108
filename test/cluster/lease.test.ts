import { describe, expect, test } from 'vitest';
import { evictableIn } from '../../src/cluster/lease.ts';
import { readGuard } from '../../src/lifeline/guard-file.ts';
import { startedAt, timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';

const [postgres] = await completePostgres();

describe('the extended lease', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    ...(postgres && { major: postgres.major }),
    agentConfig: { watchdog: { mode: 'off' } },
    // No session expires during the test, so only the short lease matters.
    dynamicConfig: { ttl: 600, failover_timeout: 14, synchronous_mode: true },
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

  test('vouchers keep the primary running beyond the short lease while Consul is frozen', async () => {
    await cluster().startAgents();
    const leader = await untilEvictable();
    const { server } = cluster().member(leader);
    const before = await startedAt(server);
    const leaseEnd = new Date(Date.now() + 13_000).toISOString();
    const [session] = evictableIn(await cluster().read())!.sessions!.values();
    const sql = `select from pg_stat_activity where application_name = 'slotkeeper witness ${session!}' and backend_start > '${leaseEnd}'`;
    cluster().consul.freeze();
    try {
      await eventually(async () => (await server.query(sql)).length > 0, { what: 'a late voucher', timeoutMs });
    } finally {
      cluster().consul.thaw();
    }
    expect(await untilEvictable()).toBe(leader);
    expect(await startedAt(server)).toBe(before);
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
