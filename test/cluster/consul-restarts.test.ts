import { afterAll, expect, test } from 'vitest';
import { longestGapMs, Writer } from '../demo/writer.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { refereeOf } from '../support/verdict/referee.ts';

const [postgres] = await completePostgres();
// Client agents as Consul starts them by default: one that is stopped leaves its cluster, and its node's sessions end.
const cluster = useCluster({
  members: twoStandbys,
  ha: 'manage',
  consulClients: true,
  ...(postgres && { major: postgres.major }),
});
const writer = new Writer({ findPrimary: () => cluster().primaryUrl(), table: 'orders', rowsPerSecond: 50 });
afterAll(() => writer.stop());

/** What would be another after a promotion or a restart. */
async function leadership(leader: string): Promise<unknown> {
  const keys = await cluster().read();
  const [row] = await cluster()
    .member(leader)
    .server.query<{ at: string }>('select pg_postmaster_start_time()::text as at');
  return {
    leader: keys.leader?.value,
    session: keys.leader?.session,
    term: keys.leader?.createIndex,
    startedAt: row?.at,
  };
}

test(
  'every Consul agent and server is restarted in turn: nobody is promoted, and writes go on',
  async () => {
    await cluster().startAgents();
    const leader = await untilWhole(cluster());
    await cluster().member(leader).server.query('create table orders (id bigint primary key)');
    writer.start();
    await eventually(() => writer.acknowledged.size > 50, { what: 'rows', timeoutMs });
    const before = await leadership(leader);
    const beganAt = performance.now();

    const agents = [...cluster().members.values()].map(({ consul }) => consul);
    for (const agent of [...agents, cluster().consul]) {
      await agent.restart({ keepData: true });
      expect(await leadership(leader)).toEqual(before);
      const rows = writer.acknowledged.size;
      await eventually(() => writer.acknowledged.size > rows + 20, { what: 'further rows', timeoutMs });
    }
    expect(await untilWhole(cluster())).toBe(leader);
    expect(await leadership(leader)).toEqual(before);
    const gapMs = longestGapMs(writer.acknowledged, beganAt);
    console.info(`no row was written for ${Math.round(gapMs)} ms at most`);
    refereeOf(cluster()).expect({ withoutWritesMs: 1_000, required: ['writeBudget'] });
  },
  4 * timeoutMs,
);
