// A month of routine work on one cluster in the default mode, watched as docs/alerts.md says. None of it may raise an alert.

import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, describe, expect, test } from 'vitest';
import { lastingMs } from '../../../src/agent/plan/alarm.ts';
import { recordChecks } from '../../support/check-record.ts';
import { untilReady } from '../../support/cluster-state.ts';
import { memberSlots, twoStandbys, useCluster } from '../../support/cluster.ts';
import { startTraffic, type Traffic } from '../../support/firstday/traffic.ts';
import { majorsOr } from '../../support/majors.ts';
import { serviceChecks } from '../../support/services.ts';

const waiting = { timeout: 90_000, interval: 200 };
/** Long enough for a state that the work causes to raise an alert. The work itself is what takes this time. */
const longWorkMs = lastingMs + 10_000;
const standbys = ['beta', 'gamma'];
/** Each check may say that the health is not OK, and then that it is, twice. */
const mostChanges = 12;

// On PostgreSQL 13 the health is never OK, because no release of it has the fix for a known fault.
const majors = majorsOr([15, 18]).filter((major) => major >= 14);

describe.each(majors.length > 0 ? majors : [14])('routine work on PostgreSQL %i', (major) => {
  const cluster = useCluster({ members: twoStandbys, major, settings: { max_prepared_transactions: 5 } });
  const serverOf = (name: string) => cluster().member(name).server;
  const everyServer = () => twoStandbys.map(({ name }) => serverOf(name));
  let traffic: Traffic | undefined;
  afterAll(() => traffic?.stop());

  const run = (...statements: readonly string[]): Promise<void> =>
    serverOf('alpha').withClient(async (client) => {
      for (const statement of statements) await client.query(statement);
    });

  /** The text of the database's service has the health without delay. */
  async function untilHealthy(): Promise<void> {
    const texts = async (service: string) => {
      const checks = await serviceChecks(cluster().consul, service);
      return checks.filter(({ CheckID }) => CheckID.endsWith(':slots')).map(({ Output }) => Output.slice(0, 400));
    };
    const ofAll = (pattern: RegExp) => twoStandbys.map((): unknown => expect.stringMatching(pattern));
    await expect.poll(() => texts('test'), waiting).toEqual(ofAll(/^Alert on the service/));
    await expect.poll(() => texts('test-slots'), waiting).toEqual(ofAll(/^If the primary/));
  }

  async function restartAgent(name: string): Promise<void> {
    await cluster().member(name).agent.stop();
    await cluster().startAgents(name);
  }

  async function restartStandby(name: string): Promise<void> {
    await serverOf(name).stop();
    await serverOf(name).start();
    await serverOf(name).untilReplayed(serverOf('alpha'));
  }

  const work: Readonly<Record<string, () => Promise<unknown>>> = {
    'a reload of settings': () => Promise.all(everyServer().map((server) => server.alterSystem({ work_mem: '8MB' }))),
    'a migration': () =>
      run(
        'create table items as select generate_series(1, 20000) as id',
        'alter table items add primary key (id), add price int default 0',
        'alter table items alter price type numeric',
        'create index concurrently on items (price)',
      ),
    'an edit of pg_hba.conf that is loaded 20 s later': async () => {
      for (const { configDir } of everyServer())
        await appendFile(join(configDir, 'pg_hba.conf'), 'host postgres analyst 10.1.0.0/16 scram-sha-256\n');
      await setTimeout(20_000);
      for (const server of everyServer()) await server.query('select pg_reload_conf()');
    },
    'databases that come and go': () =>
      run(
        'create database scratch',
        'alter database scratch rename to golden',
        'create database trial template golden',
        'drop database trial',
        'drop database golden',
      ),
    'a prepared transaction': () =>
      run('begin', 'insert into items values (0)', `prepare transaction 'x'`, 'checkpoint', `commit prepared 'x'`),
    'a long transaction': () =>
      run('begin', 'insert into items values (-1)', `select pg_sleep(${longWorkMs / 1_000})`, 'commit'),
    'a rewrite of tables and catalogs': () =>
      run('vacuum full items', 'vacuum full pg_class', 'vacuum full pg_attribute', 'vacuum freeze'),
    'a bulk load': () =>
      run(`create table bulk as select g, repeat('x', 900) from generate_series(1, 150000) g`, 'drop table bulk'),
    'a temporary slot': () =>
      run(`select pg_create_logical_replication_slot('peek', 'test_decoding', true)`, 'select pg_sleep(6)'),
    'the slot of a tool': () =>
      run(
        `select pg_create_logical_replication_slot('probe', 'test_decoding')`,
        'select pg_sleep(5)',
        `select pg_drop_replication_slot('probe')`,
      ),
    'replay that is paused for a snapshot': () =>
      serverOf('gamma').query('select pg_wal_replay_pause(), pg_sleep(10), pg_wal_replay_resume()'),
    "a restart of a standby's agent": () => restartAgent('gamma'),
    "a restart of the primary's agent": () => restartAgent('alpha'),
    'an upgrade of an agent': async () => {
      const { agent } = cluster().member('alpha');
      agent.process().signal('SIGUSR2');
      await agent.process().exited;
      await agent.start();
    },
    'a restart of a standby': () => restartStandby('beta'),
    'a restart of Consul': () => cluster().consul.restart({ keepData: true }),
    'a quiet night': () => setTimeout(longWorkMs),
  };

  test('begins with a protected consumer', async () => {
    traffic = await startTraffic(serverOf('alpha'), () => Promise.resolve(serverOf('alpha').connUrl()));
    const cdc = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };
    await cluster().configure({ slots: { ...memberSlots(cluster()), cdc }, failover_slots: { restart: 'allow' } });
    await cluster().startAgents();
    await untilReady(cluster(), ['cdc'], standbys, 'alpha');
    await untilHealthy();
  });

  test.for(Object.entries(work))('%s raises no alert', async ([, operation]) => {
    const record = await recordChecks(cluster().consul, 'test-slots');
    const before = record.states().length;
    await operation();
    // The agents need a few polls to notice what the work has left.
    await traffic?.untilMore(100);
    await traffic?.untilAllArrived();
    await untilHealthy();
    expect(record.alerts()).toEqual([]);
    expect(record.states().slice(before + mostChanges)).toEqual([]);
  });
});
