import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { startConsul, type ConsulAgent } from '../../sandbox/consul-server.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { freePort } from '../../sandbox/ports.ts';
import { startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox, type SandboxProcess } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { fetchPatroni, type Patroni } from '../../support/patroni/fetch.ts';

const waiting = { timeout: 90_000, interval: 200 };
/** 127.0.0.1 in a spelling that the agent takes for a public address, so that the test need not open a port to other hosts. */
const seeminglyPublic = '0x7f000001';
let sandbox: Sandbox;
let consul: ConsulAgent;
let patroni: Patroni;
let started: SandboxProcess[] = [];

beforeAll(async () => {
  patroni = await fetchPatroni();
  sandbox = await Sandbox.open();
  consul = await startConsul(sandbox, { consul: await findConsul() });
}, 240_000);
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') for (const each of started) console.error(await each.logTail(30));
  for (const each of started) await each.stop(60_000);
  started = [];
}, 120_000);
afterAll(() => sandbox.close());

/** A host with an ordinary patroni.yml, which both programs read. `server`: one that was made by hand. */
async function hostWith(scope: string, major: number, server?: { readonly dataDir: string; readonly port: number }) {
  const home = await sandbox.makeFolder(scope, 'server');
  // The agent takes the port after Patroni's, so both are reserved.
  let port = await freePort();
  for (let next = await freePort(); next !== port + 1; next = await freePort()) port = next;
  const address = `127.0.0.1:${server?.port ?? (await freePort())}`;
  const file = join(home, 'patroni.yml');
  const parameters = { wal_level: 'logical', shared_buffers: '16MB' };
  const dcs = { ttl: 20, loop_wait: 2, retry_timeout: 5, maximum_lag_on_failover: 1_048_576 };
  await writeOwned(
    file,
    JSON.stringify({
      scope,
      name: 'node1',
      restapi: { listen: `${seeminglyPublic}:${port}`, connect_address: `127.0.0.1:${port}` },
      consul: { url: consul.url, register_service: true },
      bootstrap: {
        dcs: { ...dcs, ignore_slots: [{ type: 'logical' }], postgresql: { use_pg_rewind: true, parameters } },
        initdb: [{ encoding: 'UTF8' }, 'data-checksums', 'no-sync'],
      },
      postgresql: {
        listen: address,
        connect_address: address,
        data_dir: server?.dataDir ?? join(home, 'data'),
        bin_dir: (await findPostgres(major)).binDir,
        pgpass: join(home, 'pgpass'),
        authentication: { superuser: { username: 'postgres' }, replication: { username: 'replicator', password: 'r' } },
        parameters: { unix_socket_directories: home },
        pg_hba: ['local all all trust', 'host all all 127.0.0.1/32 trust', 'host replication all 127.0.0.1/32 trust'],
      },
      watchdog: { mode: 'off' },
      tags: { nofailover: false, noloadbalance: false, clonefrom: false, nosync: false },
    }),
  );
  const start = async (command: string, args: readonly string[], env: Readonly<Record<string, string>>) => {
    const name = `${scope}-${started.length}`;
    const logFile = join(home, `${name}.log`);
    const reads = [patroni.modules, slotkeeperScript()];
    const running = await sandbox.spawn({ name, command, args, logFile, user: 'server', reads, env });
    started.push(running);
    return { stop: () => running.stop(60_000), log: () => readFile(logFile, 'utf8') };
  };
  return {
    file,
    port,
    startAgent: () => start(process.execPath, [slotkeeperScript(), 'agent', file], {}),
    startPatroni: () =>
      start(patroni.python, ['-m', 'patroni', file], { PYTHONPATH: patroni.modules, PYTHONDONTWRITEBYTECODE: '1' }),
    keys: async (): Promise<readonly string[]> =>
      (JSON.parse(await consul.request('GET', `/v1/kv/service/${scope}/?keys`).catch(() => '[]')) as string[]).map(
        (key) => key.slice(`service/${scope}/`.length),
      ),
  };
}

/** Which program answers on that port, and for which role. */
async function whoIsAt(port: number): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}/patroni`).catch(() => null);
  if (response === null) return 'nobody';
  const body = (await response.json()) as { readonly slotkeeper?: unknown; readonly state?: string };
  return `${body.slotkeeper === undefined ? 'Patroni' : 'slotkeeper'}, ${body.state === 'running' ? 'running' : 'waiting'}`;
}

describe('an agent with the file of Patroni', { timeout: 240_000 }, () => {
  test.each([15, 18])('on PostgreSQL %d starts first on an empty host, and later without a warning', async (major) => {
    const host = await hostWith(`first${major}`, major);
    const early = await host.startAgent();
    await expect.poll(host.keys, waiting).toContain('slotkeeper/members/node1');
    expect((await host.keys()).filter((key) => !key.startsWith('slotkeeper/'))).toEqual([]);
    expect(await whoIsAt(host.port)).toBe('nobody');
    await host.startPatroni();
    await expect.poll(() => whoIsAt(host.port), waiting).toBe('Patroni, running');
    await expect.poll(host.keys, waiting).toEqual(expect.arrayContaining(['config', 'status', 'slotkeeper/status']));
    await early.stop();

    const agent = await host.startAgent();
    await expect.poll(host.keys, waiting).toContain('slotkeeper/leader');
    await expect.poll(() => whoIsAt(host.port + 1), waiting).toBe('slotkeeper, running');
    await run(process.execPath, [slotkeeperScript(), 'slots', '-c', host.file]);
    const log = await agent.log();
    expect(log).toContain('Patroni detected');
    expect(log).toContain('can run commands on the database hosts');
    expect(log.split('\n').filter((line) => /\b(?:WARN|ERROR)|"level":"(?:warn|error)"/.test(line))).toEqual([]);
  });

  test('starts before a stopped Patroni while Consul is down, and returns empty', async () => {
    const host = await hostWith('outage', 15);
    const before = await host.startPatroni();
    await expect.poll(host.keys, waiting).toContain('status');
    await before.stop();
    await consul.stop();
    await consul.wipe();
    await host.startAgent();
    await expect.poll(() => whoIsAt(host.port + 1), waiting).toBe('slotkeeper, waiting');
    await consul.start();
    await expect.poll(host.keys, waiting).toContain('slotkeeper/members/node1');
    expect(await host.keys()).not.toContain('members/node1');
    await host.startPatroni();
    await expect.poll(() => whoIsAt(host.port), waiting).toBe('Patroni, running');
    await expect.poll(host.keys, waiting).toEqual(expect.arrayContaining(['leader', 'slotkeeper/leader']));
  });

  test('observes a server that is started without Patroni, also after a restart of the host', async () => {
    const server = await startPrimary(sandbox, { name: 'by-hand', postgres: await findPostgres(15) });
    await server.stop();
    const host = await hostWith('plain', 15, server);
    const first = await host.startAgent();
    await expect.poll(() => whoIsAt(host.port + 1), waiting).toBe('slotkeeper, waiting');
    await server.start();
    await expect.poll(() => whoIsAt(host.port), waiting).toBe('slotkeeper, running');
    await expect.poll(host.keys, waiting).toEqual(expect.arrayContaining(['members/node1', 'leader', 'status']));
    expect(await host.keys()).not.toContain('slotkeeper/members/node1');
    await first.stop();
    await server.stop();
    await host.startAgent();
    await expect.poll(() => whoIsAt(host.port), waiting).toBe('slotkeeper, waiting');
  });
});
