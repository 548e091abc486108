import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { useCluster } from '../../support/cluster.ts';
import { timeoutMs, untilReady } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { logicalSlot, two } from './installation.ts';

const quick = { ttl: 30, loop_wait: 2, retry_timeout: 3 };

/** A client that insists on writing; resolves to why it cannot, or null. */
async function refusal(server: PostgresServer): Promise<string | null> {
  return server.query('begin read write; insert into orders values (0); commit').then(
    () => null,
    (error: unknown) => String(error),
  );
}

async function timelineOf(server: PostgresServer): Promise<string> {
  const [row] = await server.query<{ file: string }>('select pg_walfile_name(pg_current_wal_lsn()) as file');
  return row?.file.slice(0, 8) ?? '';
}

/** What operators, units of the distribution and the kernel do to the server of an agent that manages it. */
describe.each([
  ['a cluster that slotkeeper made', { ha: 'manage' }],
  ['a cluster of Debian that it took over', { layout: 'debian', agentConfig: { ha: 'manage' } }],
] as const)('started by somebody else: %s', (_what, options) => {
  const cluster = useCluster({ members: two, major: 15, dynamicConfig: quick, ...options });
  const serverOf = (name: string): PostgresServer => cluster().member(name).server;
  const untilWritable = (name: string): Promise<unknown> =>
    eventually(async () => (await refusal(serverOf(name))) === null, {
      what: `${name} to accept writes`,
      timeoutMs,
    });
  const configure = async (name: string, patch: object): Promise<void> => {
    const url = `${cluster().member(name).agent.restUrl}/config`;
    const answer = await fetch(url, { method: 'PATCH', body: JSON.stringify(patch) });
    expect(answer.status, await answer.text()).toBe(200);
  };
  const hasSlot = async (name: string): Promise<boolean> =>
    (await serverOf(name).query(`select from pg_replication_slots where slot_name = 'orders'`)).length === 1;

  test('the former leader accepts no writes, and follows once its agent is back', async () => {
    await cluster().startAgents();
    const first = await untilWhole(cluster());
    const postgresql = { use_pg_rewind: true };
    if ('layout' in options) await cluster().configure({ ...quick, postgresql });
    await configure(first, { slots: { orders: logicalSlot } });
    await serverOf(first).query('create table orders (id int)');
    const second = first === 'alpha' ? 'beta' : 'alpha';
    await untilReady(cluster(), ['orders'], [second], first);
    const { agent, server } = cluster().member(first);
    await eventually(() => existsSync(join(server.dataDir, 'standby.signal')), {
      what: 'its data to be marked',
      timeoutMs,
    });
    await Promise.all([agent.kill(), server.kill()]);
    await untilWritable(second);
    // Its number may still be taken, by what nobody has waited for.
    const started = (): Promise<boolean> => server.start().then(() => true);
    await eventually(started, { what: 'the former leader to start', timeoutMs });
    expect(await refusal(server)).toMatch(/read-only|recovery/);
    await agent.start();
    expect(await untilWhole(cluster())).toBe(second);
  });

  test('a leader of which a backend was killed goes on as before', async () => {
    const leader = await untilWhole(cluster());
    const server = serverOf(leader);
    const before = await timelineOf(server);
    await server.withClient(async (client) => {
      const answer = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
      signalProcess(answer.rows[0]?.pid ?? 0, 'SIGKILL');
      await client.query('select pg_sleep(10)').catch(() => undefined);
    });
    const sinceMs = performance.now();
    await untilWritable(leader);
    console.info(`accepts writes ${Math.round(performance.now() - sinceMs)} ms after a backend was killed`);
    expect(await timelineOf(server)).toBe(before);
    expect(await untilWhole(cluster())).toBe(leader);
  });

  test('a leader that is restarted by hand leads on, with its slots', async () => {
    const leader = await untilWhole(cluster());
    await serverOf(leader).stop();
    await serverOf(leader)
      .start()
      .catch(() => undefined);
    await untilWritable(leader);
    expect(await untilWhole(cluster())).toBe(leader);
    expect(await hasSlot(leader)).toBe(true);
  });

  test('in a pause operators restart servers themselves', async () => {
    const leader = await untilWhole(cluster());
    const { agent, server } = cluster().member(leader);
    const isOpen = (): boolean => !existsSync(join(server.dataDir, 'standby.signal'));
    await eventually(() => !isOpen(), { what: 'its data to be marked', timeoutMs });
    await configure(leader, { pause: true });
    await eventually(isOpen, { what: 'the pause to reach the server', timeoutMs });
    await agent.stop();
    await server.stop();
    await server.start();
    expect(await refusal(server)).toBeNull();
    await agent.start();
    await configure(leader, { pause: false });
    expect(await untilWhole(cluster())).toBe(leader);
  });
});
