import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { assess } from '../../src/cluster/assessment.ts';
import { outlookOf } from '../../src/cluster/outlook.ts';
import { askAgent, timeoutMs, untilNoProblem, untilProblem, untilReady } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { untilQuorum } from '../support/quorum.ts';
import { Consumer } from '../demo/consumer.ts';
import { Writer } from '../demo/writer.ts';
import { rowsThrough } from '../support/rows-through.ts';
import { signalProcess } from '../sandbox/system.ts';

const { major } = (await completePostgres()).at(-1)!;
const slot = 'orders';

describe(`quorum commit and silent standbys, PostgreSQL ${major}`, { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: twoStandbys,
    ha: 'manage',
    major,
    dynamicConfig: {
      synchronous_mode: 'quorum',
      slots: { [slot]: { type: 'logical', database: 'postgres', plugin: 'pgoutput', failover: major >= 17 } },
      ...(major >= 17 ? { failover_slots: { standby_slot_names: 'all', standby_slots_min_confirmed: 1 } } : {}),
    },
  });
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 50 });
  const consumer = new Consumer({ slot, publication: 'orders', findPrimary });
  const rows = rowsThrough(writer, consumer);
  const frozen: number[] = [];
  const serverOf = (name: string) => cluster().member(name).server;

  async function configure(changes: Readonly<Record<string, unknown>>): Promise<void> {
    const config = JSON.parse((await cluster().read()).configText ?? '{}') as Record<string, unknown>;
    await cluster().configure({ ...config, ...changes });
  }

  /** Both ends still say `streaming`, as after a silent loss of packets. */
  async function cutOff(name: string): Promise<void> {
    const [receiver] = await serverOf(name).query<{ pid: number }>('select pid from pg_stat_wal_receiver');
    frozen.push(receiver!.pid);
    signalProcess(receiver!.pid, 'SIGSTOP');
  }

  function reconnect(): void {
    for (const pid of frozen.splice(0)) signalProcess(pid, 'SIGCONT');
  }

  afterEach(reconnect);
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  test("the setting, the key and the REST API have Patroni's form", async () => {
    await cluster().member('alpha').agent.start();
    await untilWhole(cluster(), ['alpha']);
    await serverOf('alpha').query('create table orders (id bigint primary key)');
    await serverOf('alpha').query('create publication orders for table orders');
    await Promise.all(['beta', 'gamma'].map((name) => cluster().member(name).agent.start()));
    await untilWhole(cluster());
    writer.start();
    consumer.start();
    await untilQuorum(cluster(), 1, 2);
    expect(await serverOf('alpha').query('show synchronous_standby_names')).toEqual([
      { synchronous_standby_names: 'ANY 1 (beta,gamma)' },
    ]);
    const beta = cluster().member('beta');
    const statuses = (): Promise<number[]> =>
      Promise.all(
        ['/quorum', '/read-only-quorum', '/sync', '/async'].map(
          async (path) => (await fetch(beta.agent.restUrl + path, { method: 'HEAD' })).status,
        ),
      );
    await expect.poll(statuses, { timeout: timeoutMs }).toEqual([200, 200, 503, 503]);
    expect(await askAgent(beta, '/patroni')).toMatchObject({ quorum_standby: true });
    expect(await (await fetch(`${beta.agent.restUrl}/metrics`)).text()).toMatch(/^patroni_quorum_standby\{.*\} 1$/m);
    expect(await slotkeeper(beta, 'list')).toContain('Quorum Standby');
  });

  test('count and mode change under load, and a silent synchronous standby is replaced and reported', async () => {
    await configure({ synchronous_node_count: 2 });
    await untilQuorum(cluster(), 2, 2);
    await configure({ synchronous_mode: true, synchronous_node_count: 1 });
    const [silent = ''] = await untilQuorum(cluster(), 1, 1);
    await cutOff(silent);
    await rows.untilMore(20);
    await untilProblem(cluster().member('alpha'), 'standby_silent', new RegExp(silent));
    expect(await untilQuorum(cluster(), 1, 1)).not.toContain(silent);
    await eventually(
      async () => {
        const keys = await cluster().read();
        return outlookOf(keys).silent.includes(silent) && assess(keys).health === 'warning';
      },
      { what: 'status to warn', timeoutMs },
    );
    reconnect();
    await untilNoProblem(cluster().member('alpha'), 'standby_silent');
  });

  test('the standby with the last commits is elected, and the consumer continues', async () => {
    await configure({ synchronous_mode: 'quorum' });
    await untilReady(cluster(), [slot], ['beta', 'gamma'], 'alpha');
    await untilQuorum(cluster(), 1, 2);
    await cutOff('beta');
    await rows.untilMore(20);
    await Promise.all([cluster().member('alpha').agent.kill(), serverOf('alpha').kill()]);
    // The crash discards the WAL in beta's socket, and beta has to vote after a restart.
    for (const pid of frozen.splice(0)) signalProcess(pid, 'SIGKILL');
    expect(await untilWhole(cluster(), ['beta', 'gamma'])).toBe('gamma');
    await rows.untilMore(20);
    await rows.untilAllArrived();
  });
});
