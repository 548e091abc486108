import { afterAll, describe, expect, test } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import { askAgent, timeoutMs, untilSlots } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { editFile } from '../support/member-file.ts';

type Json = Readonly<Record<string, unknown>>;

const [postgres] = await completePostgres();

describe('what a managed cluster reports', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    ...{ members: oneStandby, ha: 'manage' },
    ...(postgres === undefined ? {} : { major: postgres.major }),
    dynamicConfig: {
      loop_wait: 2,
      postgresql: { parameters: { max_slot_wal_keep_size: '256MB', wal_keep_size: '512MB' } },
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  const [alpha, beta] = [() => cluster().member('alpha'), () => cluster().member('beta')];
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary: () => cluster().primaryUrl() });
  afterAll(() => consumer.stop());

  const json = async <T>(command: string): Promise<T> => JSON.parse(await slotkeeper(alpha(), command, '--json')) as T;

  async function untilConsumer(what: string, is: (report: Json) => boolean | Promise<boolean>): Promise<void> {
    await eventually(
      async () => {
        const [report] = (await askAgent<{ consumers: readonly Json[] }>(alpha(), '/slots')).consumers;
        return report !== undefined && (await is(report));
      },
      { what, timeoutMs, intervalMs: 250 },
    );
  }

  test('the time until the slot of an absent consumer is invalidated, and then its client', async () => {
    await cluster().startAgents('alpha');
    await untilWhole(cluster(), ['alpha']);
    const { server } = alpha();
    await server.query('create table orders (id bigint primary key)');
    await server.query('create publication orders for table orders');
    await untilSlots(server, { has: ['orders'] });
    await untilConsumer('an estimate', async (report) => {
      await server.query(`select pg_logical_emit_message(true, 'load', repeat('x', 20000))`);
      return report['connected'] === false && Number(report['invalidation_seconds']) > 0;
    });
    await untilConsumer("PostgreSQL's own safe_wal_size", async (report) => {
      const [slot] = await server.query<{ bytes: string }>(
        `select safe_wal_size as bytes from pg_replication_slots where slot_name = 'orders'`,
      );
      // A little WAL is not worth a write to Consul.
      return Math.abs(Number(slot?.bytes) - Number(report['safe_wal_bytes'])) < 65_536;
    });
    consumer.start();
    await untilConsumer('the connection', (report) => report['connected'] === true);
    const { consumers } = await json<{ consumers: readonly Json[] }>('slots');
    expect(consumers).toMatchObject([{ slot: 'orders', connected: true, since_exact: true, client_addr: '127.0.0.1' }]);
  });

  test('a running clone with its progress, as something to await and as no time for a restart', async () => {
    await editFile(beta(), ({ postgresql }) => (postgresql['basebackup'] = { 'max-rate': '64k' }));
    await cluster().startAgents('beta');
    await eventually(
      async () => ((await cluster().read()).members.get('beta')?.value?.extras?.progress?.bytesPerSecond ?? 0) > 0,
      { what: 'the rate of the clone', timeoutMs },
    );
    const listed = await slotkeeper(alpha(), 'list');
    expect(listed).toMatch(/Cloning beta from alpha: [\d.]+ [kM]B of \d+ MB \(\d+%\), [\d.]+ \w+\/s, about .+ left/);
    const { problems } = await json<{ problems: readonly Json[] }>('status');
    expect(problems.filter(({ member }) => member === 'beta')).toMatchObject([
      { state: 'warning', fix: 'wait until it streams' },
    ]);
    expect(await slotkeeper(alpha(), 'status')).toContain('its data is being copied');
    expect(await askAgent(beta(), '/patroni')).toMatchObject({ slotkeeper: { progress: { operation: 'clone' } } });
  });
});
