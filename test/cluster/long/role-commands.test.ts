// `demote` and `rejoin` when they are repeated, killed, or meet a state that the timelines do not show.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { emptyFolder } from '../../sandbox/base-backup.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { timeoutMs, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { clusterForTest, oneStandby, slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { completePostgres } from '../../support/majors.ts';
import { editFile } from '../../support/member-file.ts';
import {
  type Application,
  applicationSlots,
  configurationOf,
  runCommand,
  stallReplication,
  startApplication,
  switchOver,
} from '../../support/role-commands.ts';

const rounds = 20;

describe.each(await completePostgres())('on PostgreSQL $major', { timeout: 20 * timeoutMs }, ({ major }) => {
  // A rewound server needs the WAL from the start of the last common checkpoint, which can lie several WAL skips back.
  const cluster = useCluster({ members: oneStandby, major, settings: { wal_keep_size: '512MB' } });
  const member = (name: string) => cluster().member(name);
  let application: Application;
  beforeAll(async () => {
    application = await startApplication(cluster());
    // The first round gives each server the settings of a standby.
    for (const next of ['beta', 'alpha']) {
      await switchOver(cluster(), primary, next);
      primary = next;
      await untilWhole();
    }
  }, 3 * timeoutMs);
  afterAll(() => application.stop());

  const other = (name: string): string => (name === 'alpha' ? 'beta' : 'alpha');
  let primary = 'alpha';

  async function untilWhole(): Promise<void> {
    await untilReady(cluster(), applicationSlots, [other(primary)], primary);
    await application.untilMore(3);
    await application.untilAllArrived();
  }

  /** Leaves the primary stopped, with a commit that its promoted standby lacks. */
  async function diverge(): Promise<string> {
    const [former, next] = [member(primary), member(other(primary))];
    await application.writer.betweenRows(async () => {
      await next.server.untilReplayed(former.server);
      await application.untilAllArrived();
      await stallReplication(former.server);
      await former.server.query('insert into notes values (1)');
      await former.server.kill();
      await slotkeeper(next, 'promote');
    });
    primary = next.name;
    await untilLeads(cluster(), primary);
    return former.name;
  }

  test(`a switchover and back, ${rounds} times, loses no row and changes no file after the first round`, async () => {
    const files = () => Promise.all(oneStandby.map(({ name }) => configurationOf(member(name).server)));
    const afterFirst = await files();
    for (let turn = 1; turn <= 2 * rounds; turn += 1) {
      await switchOver(cluster(), primary, other(primary));
      primary = other(primary);
      await untilWhole();
    }
    expect(await files()).toEqual(afterFirst);
    // Earlier versions do not save the consumers' last positions at a shutdown.
    if (major >= 17) expect(application.consumer.duplicated).toBe(0);
    const times = [...application.writer.acknowledged.values()];
    const pauses = times.slice(1).map((atMs, at) => Math.round(atMs - times[at]!));
    console.log(
      `longest pauses of writes, ms: ${pauses
        .toSorted((a, b) => b - a)
        .slice(0, 2 * rounds)
        .join(' ')}`,
    );
  });

  test("demote leaves the primary running if the successor's stream hangs", async () => {
    const [receiver] = await member(other(primary)).server.query<{ pid: number }>(
      'select pid from pg_stat_wal_receiver',
    );
    signalProcess(receiver!.pid, 'SIGSTOP');
    const { code, output } = await runCommand(member(primary), ['demote']).finally(() =>
      signalProcess(receiver!.pid, 'SIGCONT'),
    );
    expect([code, output]).toEqual([1, expect.stringContaining('does not confirm new WAL')]);
    expect(await member(primary).server.isInRecovery()).toBe(false);
    await untilWhole();
  });

  test.each([
    [/checkpoint/, 0],
    [/Stopping/, 0],
    [/Stopping/, 30],
    [/Stopping/, 200],
  ])('demote completes after it was killed at %s and %i ms', async (line, afterMs) => {
    await runCommand(member(primary), ['demote'], line, afterMs);
    expect(await slotkeeper(member(primary), 'demote')).toContain('has all of its WAL');
    await slotkeeper(member(other(primary)), 'promote');
    await slotkeeper(member(primary), 'rejoin');
    primary = other(primary);
    await untilWhole();
  });

  test.each([
    [/has diverged/, 100, []],
    [/Rewinding/, 0, []],
    [/Rewinding/, 300, []],
    [/Rewinding/, 600, []],
    [/Rewinding/, 900, []],
    [/Installed/, 0, []],
    [/Starting/, 30, []],
    [/Taking/, 50, ['--rebuild']],
    [/Taking/, 300, ['--rebuild']],
    [/Taking/, 700, ['--rebuild']],
  ])('rejoin completes after it was killed at %s and %i ms %j', async (line, afterMs, flags) => {
    const former = member(await diverge());
    // The earlier tests leave gigabytes of WAL behind the idle slot, and `rejoin` fetches such WAL for one minute only.
    // An advance before the failover would be lost, because the copy follows later.
    await member(primary).server.query(`select pg_replication_slot_advance('idle', pg_current_wal_lsn())`);
    const before = await configurationOf(former.server);
    await runCommand(former, ['rejoin', '--force', ...flags], line, afterMs);
    expect(await slotkeeper(former, 'rejoin', '--force', ...flags)).toContain('2 of 2 slots ready');
    expect(await configurationOf(former.server)).toEqual(before);
    await untilWhole();
  });

  test('a recovery target that is left from a restore makes no second primary', async () => {
    const former = member(primary);
    await former.server.query(`alter system set recovery_target_time = '2020-01-01'`);
    await former.server.query(`alter system set recovery_target_action = 'promote'`);
    await switchOver(cluster(), primary, other(primary));
    primary = other(primary);
    await untilWhole();
    expect(await former.server.isInRecovery()).toBe(true);
  });

  test('a host without data gets a base backup, and is told to start its server', async () => {
    const standby = member(other(primary));
    await standby.server.stop();
    await emptyFolder(standby.server.dataDir);
    const { code, output } = await runCommand(standby, ['rejoin']);
    expect([code, output]).toEqual([1, expect.stringContaining('start PostgreSQL as this host usually does')]);
    await standby.server.start();
    expect(await slotkeeper(standby, 'rejoin')).toContain('2 of 2 slots ready');
  });
});

test(
  "a server whose timeline has the number and the beginning of the primary's is not rewound",
  { timeout: 3 * timeoutMs },
  async () => {
    const cluster = await clusterForTest({ members: twoStandbys, major: 15 });
    const [alpha, beta, gamma] = [cluster.member('alpha'), cluster.member('beta'), cluster.member('gamma')];
    await cluster.startAgents();
    await untilLeads(cluster, 'alpha');
    await alpha.server.stop();
    await gamma.agent.stop();
    await gamma.server.promote();
    await gamma.server.query('create table stray ()');
    await gamma.server.stop();
    await beta.server.promote();
    await beta.server.query('create table kept as select generate_series(1, 10000)');
    const { code, output } = await runCommand(gamma, ['rejoin', '--force']);
    expect([code, output]).toEqual([
      1,
      expect.stringContaining("its WAL differs from the primary's on the same timeline"),
    ]);
    await slotkeeper(gamma, 'rejoin', '--rebuild');
    expect(await gamma.server.query(`select from pg_class where relname = 'stray'`)).toEqual([]);
  },
);

test(
  'a standby that has received more than it has replayed is rewound past all of it',
  { timeout: 3 * timeoutMs },
  async () => {
    const cluster = await clusterForTest({ members: twoStandbys, major: 15 });
    const [alpha, beta, gamma] = [cluster.member('alpha'), cluster.member('beta'), cluster.member('gamma')];
    await cluster.startAgents();
    await untilLeads(cluster, 'alpha');
    await beta.server.stop();
    await gamma.server.query('select pg_wal_replay_pause()');
    await alpha.server.query('create table stray ()');
    await alpha.server.stop();
    await beta.server.start();
    await beta.server.promote();
    expect(await slotkeeper(gamma, 'rejoin', '--force')).toMatch(/with 1 commit.*streams from beta/s);
    expect(await gamma.server.query(`select from pg_class where relname = 'stray'`)).toEqual([]);
  },
);

test(
  'a standby with more WAL than the primary on a timeline of the same number is reported as diverged',
  { timeout: 3 * timeoutMs },
  async () => {
    const cluster = await clusterForTest({ members: twoStandbys, major: 15 });
    const alpha = cluster.member('alpha');
    const beta = cluster.member('beta');
    const gamma = cluster.member('gamma');
    await cluster.startAgents();
    await untilLeads(cluster, 'alpha');
    await alpha.server.stop();
    await gamma.agent.stop();
    await gamma.server.promote();
    await gamma.server.query('create table stray as select generate_series(1, 500000)');
    await gamma.server.stop();
    await writeFile(join(gamma.server.dataDir, 'standby.signal'), '');
    await gamma.server.start();
    await beta.server.promote();
    await untilLeads(cluster, 'beta');
    await gamma.agent.start();
    const problemsOfGamma = async (): Promise<readonly string[] | undefined> => {
      await beta.server.query(`select pg_logical_emit_message(true, 'test', repeat('x', 2000))`);
      return (await cluster.read()).members.get('gamma')?.value?.extras?.problems;
    };
    await expect.poll(problemsOfGamma, { timeout: 2 * timeoutMs, interval: 500 }).toContain('diverged');
  },
);

test('a role without the grants for pg_rewind is refused before any change', { timeout: 3 * timeoutMs }, async () => {
  const cluster = await clusterForTest({ members: oneStandby, major: 15 });
  const [alpha, beta] = [cluster.member('alpha'), cluster.member('beta')];
  await alpha.server.query(`create role "an agent" login replication in role pg_monitor, pg_checkpoint;
    grant execute on function pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) to "an agent"`);
  await cluster.startAgents();
  await untilLeads(cluster, 'alpha');
  await beta.server.untilReplayed(alpha.server);
  await beta.server.stop();
  await alpha.server.query('create table stray ()');
  await alpha.server.kill();
  await beta.server.start();
  await beta.server.promote();
  await untilLeads(cluster, 'beta');
  await editFile(alpha, ({ postgresql }) => {
    postgresql.authentication['superuser'] = { username: 'an agent' };
  });
  const control = (): Promise<Buffer> => readFile(join(alpha.server.dataDir, 'global', 'pg_control'));
  const before = await control();
  const { code, output } = await runCommand(alpha, ['rejoin', '--force']);
  expect([code, output]).toEqual([1, expect.stringContaining('lacks privileges for pg_rewind')]);
  expect(await control()).toEqual(before);
  await beta.server.query(/GRANT [^;]*;/.exec(output)![0]);
  expect(await slotkeeper(alpha, 'rejoin', '--force')).toMatch(/with 1 commit.*streams from beta/s);
});

test('a rewound server that needs WAL from before a spread checkpoint is not started, and --rebuild is named', async () => {
  const cluster = await clusterForTest({
    members: oneStandby,
    settings: { wal_keep_size: '0', log_checkpoints: 'on' },
  });
  const alpha = cluster.member('alpha');
  const beta = cluster.member('beta');
  await cluster.startAgents();
  await untilLeads(cluster, 'alpha');
  await alpha.server.query('create table notes as select generate_series(1, 100000) as id');
  // This checkpoint's record lies in a later file than its start.
  const checkpoint = alpha.server.query(`select pg_backup_start('spread')`);
  await expect.poll(() => alpha.server.logTail(), { timeout: timeoutMs }).toMatch(/checkpoint starting: force wait/);
  await alpha.server.query('insert into notes values (0); select pg_switch_wal()');
  await alpha.server.alterSystem({ checkpoint_completion_target: '0' });
  await checkpoint;
  await beta.server.untilReplayed(alpha.server);
  await stallReplication(alpha.server);
  await alpha.server.query('insert into notes values (1)');
  await alpha.server.kill();
  await slotkeeper(beta, 'promote');
  await beta.server.query('checkpoint');

  for (const words of ['is rewound, but', 'needs a new base backup:']) {
    const { code, output } = await runCommand(alpha, ['rejoin', '--force']);
    expect(output).toContain(
      `${words} the primary has removed WAL that this server needs. Run slotkeeper rejoin --rebuild`,
    );
    expect(code).toBe(1);
    expect(await alpha.server.postmasterPid()).toBeUndefined();
  }
  expect(await slotkeeper(alpha, 'rejoin', '--rebuild', '--force')).toContain('alpha streams from beta');
});
