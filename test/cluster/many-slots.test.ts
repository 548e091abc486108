import { describe, expect, test } from 'vitest';
import { startedAt, timeoutMs, untilProblem, untilReady } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { slotNames } from '../support/many-slots.ts';

const postgres = (await completePostgres()).at(-1);
const databases = ['postgres', 'template1'];
const count = 60;

function configWith(slots: number): Readonly<Record<string, unknown>> {
  const declared = slotNames(slots).map(
    (name, index) => [name, { database: databases[index % 2], plugin: 'pgoutput' }] as const,
  );
  return {
    postgresql: { parameters: { max_connections: 25, max_replication_slots: 80 } },
    slots: Object.fromEntries(declared),
  };
}

describe('more slots than max_connections', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({
    members: oneStandby,
    ha: 'manage',
    ...(postgres && { major: postgres.major }),
    dynamicConfig: configWith(0),
  });
  let leader: string;
  let standby: string;

  async function expectCopiesToFollow(): Promise<void> {
    const { server } = cluster().member(leader);
    const [row] = await server.query<{ end: string }>(`select pg_logical_emit_message(true, 'test', '') as end`);
    const behind = `from pg_replication_slots where slot_name like 'slot\\_%' and confirmed_flush_lsn < $1`;
    const advance = `select pg_replication_slot_advance(slot_name, $1) ${behind} and database = current_database()`;
    for (const database of databases) {
      // This fails while the agent itself moves a new slot that nobody has read yet.
      const consume = (): Promise<boolean> =>
        server.query(advance, [row!.end], database).then(
          () => true,
          () => false,
        );
      await eventually(consume, { what: `the slots of ${database} to advance`, timeoutMs });
    }
    const areThere = async (): Promise<boolean> =>
      (await cluster().member(standby).server.query(`select ${behind}`, [row!.end])).length === 0;
    await eventually(areThere, { what: 'all copies to advance', timeoutMs });
    await untilReady(cluster(), slotNames(count), [standby], leader);
  }

  test('become ready and follow their consumers, within the connection limit', async () => {
    for (const { agent } of cluster().members.values()) await agent.start();
    leader = await untilWhole(cluster());
    standby = [...cluster().members.keys()].find((name) => name !== leader)!;
    await cluster().configure(configWith(count));
    await untilReady(cluster(), slotNames(count), [standby], leader);
    await expectCopiesToFollow();
    for (const { server, agent } of cluster().members.values()) {
      const sessions = await server.query(`select from pg_stat_activity where application_name = 'slotkeeper'`);
      expect(sessions.length).toBeLessThanOrEqual(10);
      expect(await agent.log()).not.toMatch(/too many clients|MaxListeners/);
    }
  });

  test('3,000 declared slots are refused, and the cluster continues with its slots', async () => {
    const primary = cluster().member(leader);
    const before = await startedAt(primary.server);
    const patched = await fetch(`${primary.agent.restUrl}/config`, {
      method: 'PATCH',
      body: JSON.stringify(configWith(3_000)),
    });
    expect(patched.status).toBe(400);
    expect(await patched.text()).toContain('at most 1000 logical slots');
    await cluster().configure(configWith(3_000));
    await untilProblem(primary, 'config_invalid', /at most 1000 logical slots/);
    await expectCopiesToFollow();
    expect(await startedAt(primary.server)).toBe(before);
  });
});
