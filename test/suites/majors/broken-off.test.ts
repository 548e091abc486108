import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { appendFile, mkdir, rename, rm, truncate, stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, describe, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { run } from '../../sandbox/run.ts';
import { asServerUser } from '../../sandbox/server-user.ts';
import { oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import {
  nameNewServer,
  nameOldServer,
  newDataOf,
  targetPrograms,
  upgradableMajors,
} from '../../support/major-upgrade.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { rowsThrough } from '../../support/rows-through.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

const binDir = await targetPrograms();
/** One whose slots pg_upgrade brings over, and one whose slots it forgets. */
const named = process.env['SLOTKEEPER_TEST_PG_MAJORS']?.split(',').map(Number) ?? [15, 17];

/** What the command says before each step, and how it is gone on from there. */
const steps = [
  ['create an empty cluster', 'undo'],
  ['block writes', 'agent'],
  ['block writes', 'undo'],
  ['stop the old server', 'agent'],
  ['verify that consumers', 'undo'],
  ['run pg_upgrade', 'undo'],
  ['create the slots', 'undo'],
  ['assign the scope', 'undo'],
] as const;

describe.each(await upgradableMajors(named))('an upgrade from PostgreSQL %i that is broken off', (major) => {
  const cluster = useCluster({
    verdict: { lostRows: 0, withoutWritesMs: 300_000 },
    members: oneStandby,
    ha: 'manage',
    major,
    dynamicConfig: { slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } } },
  });
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 100 });
  const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary, remembers: true });
  const rows = rowsThrough(writer, consumer);
  let leader = '';
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  const member = () => cluster().member(leader);
  const words = (): readonly string[] => [
    ...['upgrade', '--to=18', `--bin-dir=${binDir}`, `--data-dir=${newDataOf(member())}`, '--force'],
  ];

  async function withoutAgent(): Promise<void> {
    await slotkeeper(member(), 'pause', '--wait');
    await member().agent.stop();
  }

  async function withAgent(): Promise<void> {
    await member().agent.start();
    await slotkeeper(member(), 'resume');
    expect(await untilWhole(cluster())).toBe(leader);
    await rows.untilMore(20);
    await rows.untilAllArrived();
  }

  /** Does something to the command once it has said so. Resolves to everything that it has said. */
  async function whenItSays(step: string, act: (command: ChildProcess) => void): Promise<string> {
    const args = [slotkeeperScript(), ...words(), '--config', member().agent.configFile];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    const ended = new Promise((resolve) => child.once('close', resolve));
    let said = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      const isNews = !said.includes(step);
      said += text;
      if (isNews && said.includes(step)) act(child);
    });
    await ended;
    expect(said).toContain(step);
    return said;
  }

  const killAt = (step: string): Promise<unknown> => whenItSays(step, (command) => command.kill('SIGKILL'));

  test('a cluster with a consumer', async () => {
    await cluster().startAgents();
    leader = await untilWhole(cluster());
    await member().server.query('create table orders (id bigint primary key)');
    await member().server.query('create publication orders for table orders');
    writer.start();
    consumer.start();
    await rows.untilMore(100);
    await rows.untilAllArrived();
  });

  test('an agent that runs is not worked against', async () => {
    await expect(slotkeeper(member(), ...words().slice(0))).rejects.toThrow('slotkeeper pause --wait');
    await slotkeeper(member(), 'pause', '--wait');
    await expect(slotkeeper(member(), ...words())).rejects.toThrow('the agent of this member is running');
    await slotkeeper(member(), 'resume');
  });

  test('nothing is handed over while a consumer lacks changes', async () => {
    await member().server.query(`select pg_create_logical_replication_slot('late', 'test_decoding')`);
    await rows.untilMore(10);
    await withoutAgent();
    await expect(slotkeeper(member(), ...words(), '--drain-timeout=1')).rejects.toThrow(
      /consumers have not received all changes: late is at .*, and its consumer is not connected/,
    );
    await member().server.query(`select pg_drop_replication_slot('late')`);
    await withAgent();
  });

  test.each(steps)('killed at "%s": by %s the old server goes on', async (step, by) => {
    await withoutAgent();
    await killAt(step);
    if (by === 'undo') await slotkeeper(member(), 'upgrade', '--undo', '--force');
    await withAgent();
  });

  test('a fault where the new data is does not keep the old server down', async () => {
    await withoutAgent();
    await killAt('run pg_upgrade');
    const mark = `${newDataOf(member())}.slotkeeper-unfinished`;
    await rm(mark);
    await mkdir(mark);
    await slotkeeper(member(), 'upgrade', '--undo', '--force');
    expect(await member().server.isInRecovery()).toBe(false);
    await rm(mark, { recursive: true });
    await rm(newDataOf(member()), { recursive: true });
    await slotkeeper(member(), 'upgrade', '--undo', '--force');
    await withAgent();
  });

  test('killed when the new cluster counts: its agent starts the new server', async () => {
    await withoutAgent();
    await killAt('start the new server');
    await nameNewServer(member(), binDir);
    await member().agent.start();
    await slotkeeper(member(), 'resume');
    await rows.untilMore(200);
    await rows.untilAllArrived();
    expect((await cluster().read()).slotHistory?.value?.flatMap(({ gaps }) => gaps) ?? []).toEqual([]);
  });

  /** As somebody does who wants to look into it. */
  async function startOldByHand(): Promise<void> {
    const { binDir: programs, dataDir, home } = member().server;
    for (const words of [['start', '--wait', '--log=by-hand.log', '--options=-p 9 -c listen_addresses='], ['stop']]) {
      const line = asServerUser(join(programs, 'pg_ctl'), [`--pgdata=${dataDir}`, ...words], []);
      await run(line.command, line.args, { cwd: home, env: { HOME: home } });
    }
  }

  /** Takes the port of a server as soon as that is stopped. */
  async function takePort(): Promise<Server> {
    const server = createServer((socket) => socket.destroy());
    const listen = async (): Promise<boolean> => {
      server.listen(member().server.port, member().server.host);
      await once(server, 'listening');
      return true;
    };
    await eventually(listen, { what: 'the port to be free', timeoutMs: 60_000, intervalMs: 10 });
    return server;
  }

  test('no way back on which the old server would lose its slots: the new one goes on', async () => {
    await withoutAgent();
    const settings = join(member().server.dataDir, 'postgresql.auto.conf');
    const { size } = await stat(settings);
    await appendFile(settings, "max_slot_wal_keep_size = '8MB'\n");
    await expect(slotkeeper(member(), 'upgrade', '--undo', '--force')).rejects.toThrow('max_slot_wal_keep_size = 8 MB');
    await truncate(settings, size);
    expect(existsSync(join(member().server.dataDir, 'standby.signal'))).toBe(true);
    expect(await member().server.isInRecovery()).toBe(false);
  });

  test.each([
    ['has gone', 'global/pg_control', /contains no data/],
    ['lacks its settings', 'postgresql.conf', /would not start/],
  ])('no way back where the old data %s: the new server is not stopped', async (_what, file, why) => {
    const path = join(member().server.dataDir, file);
    const startedAt = async (): Promise<unknown> => member().server.query('select pg_postmaster_start_time()::text');
    const before = await startedAt();
    await rename(path, `${path}.away`);
    await expect(slotkeeper(member(), 'upgrade', '--undo', '--force')).rejects.toThrow(why);
    await rename(`${path}.away`, path);
    expect(await startedAt()).toEqual(before);
  });

  test('back to the old data: what is written then reaches the consumer, too', async () => {
    refereeOf(cluster()).expect({ exempt: { rowsKept: '--undo discards what was written since the upgrade' } });
    await startOldByHand();
    const undone = slotkeeper(member(), 'upgrade', '--undo', '--force');
    const [port] = await Promise.all([takePort(), expect(undone).rejects.toThrow()]);
    port.close();
    // What was written since the upgrade stays, also now that the old cluster counts.
    await expect(slotkeeper(member(), ...words())).rejects.toThrow('the new one has been used');
    await slotkeeper(member(), 'upgrade', '--undo', '--force');
    await nameOldServer(member());
    await withAgent();
    await expect(slotkeeper(member(), ...words(), '--dry-run')).rejects.toThrow('is not empty');
    await rm(newDataOf(member()), { recursive: true });
  });

  test('Ctrl-C, however often: the old server comes back by itself', async () => {
    await withoutAgent();
    const said = await whenItSays('run pg_upgrade', (command) => {
      const pressing = setInterval(() => command.kill('SIGINT'), 50);
      command.once('exit', () => {
        clearInterval(pressing);
      });
    });
    expect(said).not.toContain('Success');
    expect(await member().server.isInRecovery()).toBe(false);
    await withAgent();
  });

  test('nobody else leads meanwhile, also when somebody wants that', async () => {
    await withoutAgent();
    const beta = [...cluster().members.keys()].find((name) => name !== leader) ?? '';
    let asked: Promise<unknown> = Promise.resolve();
    await whenItSays('stop the old server', (command) => {
      // As where a connection is lost.
      command.kill('SIGHUP');
      command.stdout?.destroy();
      asked = slotkeeper(member(), 'resume').then(() =>
        slotkeeper(member(), 'failover', '--candidate', beta, '--force').catch(() => undefined),
      );
    });
    expect(await slotkeeper(member(), ...words())).toContain('Success: the new server accepts writes');
    await expect(slotkeeper(member(), 'upgrade', '--to=17', `--bin-dir=${binDir}`, '--force')).rejects.toThrow(
      'created PostgreSQL 18',
    );
    // A service manager or Puppet may start it before its file was changed.
    await expect(member().agent.start()).rejects.toThrow('does not use');
    await nameNewServer(member(), binDir);
    await member().agent.start();
    await rows.untilMore(20);
    await rows.untilAllArrived();
    await asked;
    expect(await cluster().member(beta).server.isInRecovery()).toBe(true);
  });
});
