import { appendFile, readdir, readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { emptyFolder, makeOwned, writeOwned } from '../sandbox/base-backup.ts';
import { timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { isCiSelection } from '../support/extent.ts';
import { editFile } from '../support/member-file.ts';
import {
  type Application,
  applicationSlots,
  configurationOf,
  runCommand,
  stallReplication,
  startApplication,
  switchOver,
} from '../support/role-commands.ts';
import { testWhere } from '../support/where.ts';

describe('demote and rejoin in the default mode', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ members: twoStandbys, major: 15 });
  const member = (name: string) => cluster().member(name);
  let application: Application;
  afterAll(() => application.stop());

  test('refuse a server in the other role, and change nothing in a dry run', async () => {
    application = await startApplication(cluster());
    const refusal = (text: string) => ({ code: 1, output: expect.stringContaining(text) as string });
    expect(await runCommand(member('alpha'), ['rejoin'])).toEqual(refusal('alpha is running as a primary'));
    expect(await runCommand(member('beta'), ['demote'])).toEqual(refusal('beta is a standby'));
    const checked = await slotkeeper(member('alpha'), 'demote', '--dry-run', '--json', '--candidate', 'gamma');
    expect(JSON.parse(checked)).toMatchObject({ successor: 'gamma', dry_run: true, stalled_consumers: [] });
    expect(await member('alpha').server.isInRecovery()).toBe(false);
  });

  test.for([
    ['alpha', ['demote'], 'pg_controldata'],
    ['beta', ['rejoin', '--rebuild', '--force'], 'pg_basebackup'],
  ] as const)('on %s, %j leaves the server running if %s is missing', async ([name, args, missing]) => {
    const { server, agent } = member(name);
    const binDir = join(server.home, 'incomplete');
    await makeOwned(binDir);
    for (const program of await readdir(server.binDir))
      if (program !== missing) await symlink(join(server.binDir, program), join(binDir, program));
    const original = await readFile(agent.configFile, 'utf8');
    await editFile(member(name), ({ postgresql }) => Object.assign(postgresql, { bin_dir: binDir }));
    const { code, output } = await runCommand(member(name), args);
    await writeOwned(agent.configFile, original);
    expect(await server.isInRecovery()).toBe(name !== 'alpha');
    expect([code, output]).toEqual([1, expect.stringContaining(`the program ${missing} is not in ${binDir}`)]);
  });

  test('a switchover loses no row, and the other members follow', async () => {
    await switchOver(cluster(), 'alpha', 'beta');
    await application.untilMore(5);
    await application.untilAllArrived();
    await untilReady(cluster(), applicationSlots, ['alpha', 'gamma'], 'beta');
  });

  test('a former primary is rewound only on request, keeps its configuration, and gets the idle slot', async () => {
    const [alpha, beta, gamma] = [member('alpha'), member('beta'), member('gamma')];
    for (const { name, server } of [alpha, beta]) {
      await makeOwned(join(server.dataDir, 'conf.d'));
      await writeOwned(join(server.dataDir, 'conf.d', `${name}.conf`), `cluster_name = '${name}'\n`);
      await writeOwned(join(server.dataDir, 'server.key'), name);
      await appendFile(join(server.dataDir, 'postgresql.conf'), `include_dir = 'conf.d'\n`);
    }
    await application.writer.betweenRows(async () => {
      for (const { server } of [alpha, gamma]) await server.untilReplayed(beta.server);
      await stallReplication(beta.server);
      for (const id of [1, 2, 3]) await beta.server.query(`insert into notes values (${id})`);
      await beta.server.kill();
      await slotkeeper(alpha, 'promote');
    });
    await untilLeads(cluster(), 'alpha');
    const before = await configurationOf(beta.server);

    const unasked = await runCommand(beta, ['rejoin']);
    expect(unasked.output).toMatch(/A rewind discards the WAL after \S+, with 3 commits/);
    expect(unasked.code).toBe(2);
    const rejoined = JSON.parse(await slotkeeper(beta, 'rejoin', '--force', '--json')) as unknown;
    expect(rejoined).toMatchObject({
      action: 'rewind',
      discarded: { commits: 3 },
      slots: applicationSlots.map((slot) => ({ slot, verdict: 'ready' })),
    });
    expect(await configurationOf(beta.server)).toEqual({
      ...before,
      'postgresql.auto.conf': expect.any(String) as string,
    });
    // It may have received a record of the agent's after alpha's stream had ended.
    expect(await slotkeeper(gamma, 'rejoin', '--force')).toContain('gamma streams from alpha');
  });

  testWhere(!isCiSelection)(
    'a rebuilt standby keeps its old data aside, and serves the idle slot after a switchover',
    async () => {
      const { server } = member('gamma');
      const before = await configurationOf(server);
      expect(await slotkeeper(member('gamma'), 'rejoin', '--rebuild')).toContain('2 of 2 slots ready');
      // Nothing on gamma includes that folder.
      expect(await configurationOf(server)).toEqual({ ...before, 'conf.d/alpha.conf': expect.any(String) as string });
      expect(await readdir(`${server.dataDir}.failed-1`)).toContain('PG_VERSION');
      await untilReady(cluster(), applicationSlots, ['gamma'], 'alpha');
      await switchOver(cluster(), 'alpha', 'gamma');
      await application.untilMore(5);
      await application.untilAllArrived();
      await application.writer.stop();
      const inserts = `select from pg_logical_slot_peek_binary_changes('idle', null, null, 'proto_version', '1', 'publication_names', 'orders') where get_byte(data, 0) = ascii('I')`;
      expect((await server.query(inserts)).length).toBe((await server.query('select from orders')).length);
    },
  );

  testWhere(!isCiSelection)("a host without data does not stream under the primary's former name", async () => {
    const primary = member('gamma').server;
    const { server } = member('beta');
    const [former] = await primary.query<{ primary_conninfo: string }>('show primary_conninfo');
    const conninfo = `${former!.primary_conninfo} application_name=standby_c`;
    await primary.query(`alter system set primary_conninfo = $$${conninfo}$$`);
    await server.stop();
    await emptyFolder(server.dataDir);
    expect((await runCommand(member('beta'), ['rejoin'])).output).toContain('beta is prepared as a standby');
    await server.start();
    expect(await server.query('show primary_conninfo')).toEqual([
      { primary_conninfo: expect.stringMatching(/application_name='?beta\b/) as string },
    ]);
  });
});
