import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { machineMs } from '../../../src/manage/lifeline/message.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { type ConsulAgent, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox, type SandboxProcess } from '../../sandbox/processes.ts';
import { childrenOf, isRunning, signalProcess } from '../../sandbox/system.ts';
import { compiled, type Program } from '../../sim/compiled.ts';
import { eventually } from '../../support/eventually.ts';
import { slowdown } from '../../support/slowdown.ts';
import { postgresUnderTest } from '../postgres/servers.ts';
import {
  guardIn,
  keysLeft,
  killLifeline,
  type Lead,
  lifelineOf,
  settingsOf,
  startAgent,
  takeLead,
  takeOver,
  untilEnded,
  untilStopped,
} from './scene.ts';
import type { StandInOrder } from './stand-in.ts';

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

describe.each(await postgresUnderTest())('the lifeline of PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let consul: ConsulAgent;
  let client: ConsulClient;
  let server: PostgresServer;
  let program: Program;
  let standIn: Program;
  let lead: Lead;
  let agents: SandboxProcess[] = [];

  beforeAll(async () => {
    program = await compiled(pathOf('../../../src/manage/lifeline/main.ts'));
    standIn = await compiled(pathOf('stand-in.ts'));
    sandbox = await Sandbox.open();
    consul = await startConsul(sandbox, { consul: await findConsul(), mode: 'dev' });
    client = clientOf(consul.address);
    server = await startPrimary(sandbox, { name: 'one', postgres });
    await server.query('create table t (i int)');
  });
  afterAll(async () => {
    client.close();
    await sandbox.close();
    await Promise.all([program.remove(), standIn.remove()]);
  });
  beforeEach(async () => {
    lead = await takeLead(client);
    if ((await server.postmasterPid()) === undefined) await server.start();
  });
  afterEach(async () => {
    await Promise.all(agents.map((agent) => agent.kill()));
    agents = [];
    await killLifeline(server);
  });

  const begin = async (leaseMs: number | null, changed: Partial<StandInOrder['settings']> = {}) => {
    const { term, session } = lead;
    const agent = await startAgent(sandbox, standIn.entry, {
      settings: { ...settingsOf(server, consul, lead), ...changed },
      program: program.entry,
      guard: leaseMs === null ? null : { term, session, leaseMs },
    });
    agents.push(agent);
    return agent;
  };
  const write = () => server.query('insert into t values (1)');
  const expectFenceAt = async (deadlineMs: number) => {
    const lateMs = (await untilStopped(server)) - deadlineMs;
    expect(lateMs).toBeGreaterThan(0);
    expect(lateMs).toBeLessThan(2_500 * slowdown());
    await takeOver(client, lead);
  };

  test('an agent that is killed is not missed before the lease is over; then the server is stopped', async () => {
    const agent = await begin(5_000, { fastFailover: true });
    await agent.kill();
    await write();
    await expectFenceAt((await guardIn(server)).deadlineMs);
  });

  test('an agent that hangs: the same, and the key is free at once', async () => {
    const agent = await begin(2_000);
    agent.freeze();
    await expectFenceAt((await guardIn(server)).deadlineMs);
  });

  test('agent and server killed: the key is free at once, and nobody waits for this member', async () => {
    const agent = await begin(60_000);
    const lifeline = await lifelineOf(agent, server);
    await Promise.all([agent.kill(), server.kill()]);
    await takeOver(client, lead);
    await eventually(async () => (await keysLeft(client, lead)).join() === 'leader', { what: 'the member key to go' });
    expect(isRunning(lifeline)).toBe(true);
  });

  test('a server that comes up after that is stopped, until the lease is over', async () => {
    const agent = await begin(60_000);
    await Promise.all([agent.kill(), server.kill()]);
    await takeOver(client, lead);
    // The log also has the stops of earlier tests.
    const stops = async () => (await readFile(server.logFile, 'utf8')).split('received immediate shutdown').length;
    const before = await stops();
    await server.launch();
    // It is stopped in the middle of its recovery, before anybody could write, or a moment later.
    await eventually(async () => (await stops()) > before, { what: 'the server to be stopped' });
    await untilStopped(server);
  });

  test('the server alone killed: that is its agent’s business', async () => {
    await begin(2_000);
    await server.kill();
    await server.start();
    await expect(write()).resolves.toBeDefined();
    expect(await keysLeft(client, lead)).toContain('leader');
  });

  test('with fast failover, the agent of a suspended server is not awaited until the lease ends', async () => {
    const agent = await begin(60_000, { fastFailover: true });
    const { deadlineMs, postmaster } = await guardIn(server);
    signalProcess(postmaster!.pid, 'SIGSTOP');
    await agent.kill();
    expect(await untilStopped(server)).toBeLessThan(deadlineMs);
    await takeOver(client, lead);
  });

  test('one that makes way for another one is waited for until the end of its lease all the same', async () => {
    const agent = await begin(5_000, { fastFailover: true });
    agent.signal('SIGUSR2');
    await agent.exited;
    const { deadlineMs } = await guardIn(server);
    expect(await untilStopped(server)).toBeGreaterThan(deadlineMs);
    await takeOver(client, lead);
  });

  test('a restarted agent takes over without a gap', async () => {
    const agent = await begin(12_000);
    const former = await lifelineOf(agent, server);
    await agent.kill();
    const later = await begin(12_000);
    await untilEnded(former);
    expect(await lifelineOf(later, server)).not.toBe(former);
    const { deadlineMs } = await guardIn(server);
    await eventually(async () => (await guardIn(server)).deadlineMs > deadlineMs + 13_000, {
      what: 'a lease to pass',
      timeoutMs: 30_000,
    });
    await write();
  });

  test('a restarted agent that comes to nothing is held to the guard of the former one', async () => {
    // Two processes must start within this lease.
    const agent = await begin(12_000);
    const former = await lifelineOf(agent, server);
    await agent.kill();
    const killedAtMs = machineMs();
    await lifelineOf(await begin(null), server);
    await untilEnded(former);
    const inherited = (await guardIn(server)).deadlineMs;
    expect(inherited).toBeLessThan(killedAtMs + 12_000);
    await expectFenceAt(inherited);
  });

  test('a lifeline that is killed is replaced, and the guard is in force again', async () => {
    const agent = await begin(3_000);
    const former = await lifelineOf(agent, server);
    signalProcess(former, 'SIGKILL');
    await eventually(async () => (await lifelineOf(agent, server)) !== former, {
      what: 'another lifeline',
      intervalMs: 5,
    });
    await eventually(
      async () => (await readFile(agent.logFile, 'utf8')).includes('the lifeline was terminated by SIGKILL'),
      {
        what: 'the agent to tell',
      },
    );
    await agent.kill();
    await untilStopped(server);
    await takeOver(client, lead);
  });

  test('a lifeline that hangs is replaced', async () => {
    const agent = await begin(8_000);
    const former = await lifelineOf(agent, server);
    signalProcess(former, 'SIGSTOP');
    await eventually(async () => (await lifelineOf(agent, server)) !== former, { what: 'another lifeline' });
    await untilEnded(former);
    await write();
  });

  test('a server that hangs is killed, with everything that belongs to it', async () => {
    const agent = await begin(5_000);
    const postmaster = (await server.postmasterPid()) ?? 0;
    const pids = [postmaster, ...(await childrenOf(postmaster))];
    await server.freeze();
    agent.freeze();
    await Promise.all(pids.map(untilEnded));
    await takeOver(client, lead);
  });

  test('a backend that has outlived its postmaster does not go on writing', async () => {
    const agent = await begin(9_000);
    const postmaster = (await server.postmasterPid()) ?? 0;
    const busy = server.query(`do $$ begin loop perform 1; end loop; end $$`).catch(() => undefined);
    await eventually(
      async () => (await server.query(`select from pg_stat_activity where query like 'do %'`)).length > 0,
      { what: 'a busy backend' },
    );
    const children = await childrenOf(postmaster);
    await agent.kill();
    signalProcess(postmaster, 'SIGKILL');
    await Promise.all(children.map(untilEnded));
    await takeOver(client, lead);
    await busy;
  });

  test('two agents cannot guard one server', async () => {
    const agent = await begin(3_000);
    const { term, session } = lead;
    const second = await sandbox.spawn({
      name: 'second',
      command: process.execPath,
      args: [
        standIn.entry,
        JSON.stringify({
          settings: settingsOf(server, consul, lead),
          program: program.entry,
          guard: { term, session, leaseMs: 3_000 },
        }),
      ],
      logFile: `${sandbox.folder}/second.log`,
    });
    agents.push(second);
    await eventually(async () => /another agent \(process \d+\) already guards/.test(await second.logTail()), {
      what: 'the second to be refused',
    });
    expect(isRunning(await lifelineOf(agent, server))).toBe(true);
  });

  test('it is small, and what it knows is not to be seen', async () => {
    const agent = await begin(3_000, { consul: { ...settingsOf(server, consul, lead).consul, token: 'canary-token' } });
    const pid = await lifelineOf(agent, server);
    const read = (name: string) => readFile(`/proc/${pid}/${name}`, 'utf8');
    const seen = [await read('cmdline'), await read('environ'), JSON.stringify(await guardIn(server))].join();
    expect(seen).toContain('main.js');
    expect(seen).not.toContain('canary');
    const rollup = await read('smaps_rollup');
    const kib = Number(/^Pss:\s+(\d+)/m.exec(rollup)?.[1]);
    expect(kib).toBeLessThan(40 * 1024);
    console.info(`the lifeline's proportional memory: ${(kib / 1024).toFixed(1)} MiB`);
  });
});
