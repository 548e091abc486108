import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Difference } from '../../src/commands/doctor/takeover/difference.ts';
import type { Consumer } from '../demo/consumer.ts';
import { type SandboxMember, slotkeeperScript } from '../sandbox/cluster.ts';
import { Sandbox } from '../sandbox/processes.ts';
import { run } from '../sandbox/run.ts';
import { StageBook } from '../support/adoption/stage-book.ts';
import { useCluster } from '../support/cluster.ts';
import { isCiSelection } from '../support/extent.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';
import { editFile } from '../support/member-file.ts';
import { gitUrlOfWorkingCopy, npmInstall } from '../support/npm-install.ts';
import { startConsumer, startWriter, untilMoreRows } from '../support/orders.ts';
import { readyMembers } from '../support/patroni/beside.ts';
import { forBothManagers, managerOf, startManagers } from '../support/patroni/managers.ts';
import { memberState, type MemberState, previewedState } from '../support/patroni/member-state.ts';
import { passingInstances } from '../support/services.ts';
import { refereeOf } from '../support/verdict/referee.ts';

const waiting = { timeout: 120_000, interval: 500 };
/** The consumer of `orders` reads all the time. That of `audit` first connects after the failover. */
const slots = ['orders', 'audit'] as const;

let files: Sandbox;
let archive: string;
let archiveCommand: string;
let installed: { readonly global: string; readonly local: string };

/** Each installation builds the project, so CI uses the build at hand. */
async function installFromGit(): Promise<typeof installed> {
  const url = await gitUrlOfWorkingCopy(await files.makeFolder('repository'));
  const install = async (place: 'global' | 'local'): Promise<string> =>
    npmInstall(url, await files.makeFolder(place), place);
  const [global, local] = await Promise.all([install('global'), install('local')]);
  return { global, local };
}

beforeAll(async () => {
  files = await Sandbox.open();
  installed = isCiSelection ? { global: slotkeeperScript(), local: slotkeeperScript() } : await installFromGit();
  archive = await files.makeFolder('archive', 'server');
  archiveCommand = `cp %p ${archive}/%f`;
}, 900_000);
afterAll(() => files.close());

const cluster = useCluster(() =>
  Promise.resolve(
    forBothManagers({
      ...{ ttl: 30, loop_wait: 1, retry_timeout: 10 },
      synchronous_mode: true,
      postgresql: {
        use_pg_rewind: true,
        parameters: { wal_level: 'logical', archive_mode: 'on', archive_command: archiveCommand, work_mem: '8MB' },
        recovery_conf: { recovery_min_apply_delay: '1ms' },
      },
    }),
  ),
);

function slotkeeper(...words: readonly string[]): Promise<string> {
  return run(installed.global, [...words, '--config', cluster().member('alpha').agent.configFile]);
}

/** Declares the slots, and waits until Patroni has copied them to every standby. */
async function createSlotsUnderPatroni(): Promise<void> {
  const declaration = '{type: logical, database: postgres, plugin: pgoutput}';
  await slotkeeper('edit-config', '--force', ...slots.flatMap((slot) => ['--set', `slots.${slot}=${declaration}`]));
  const query = 'select 1 from pg_replication_slots where confirmed_flush_lsn is not null';
  for (const { server } of cluster().members.values())
    await expect.poll(() => server.query(query), waiting).toHaveLength(slots.length);
  await untilWhole(cluster());
  await untilStandbysAreSynchronous(cluster());
}

/** The leader commits synchronously, archives its WAL, and is found under both of Patroni's tags. */
async function expectInService(leader: string): Promise<void> {
  const { server, consul } = cluster().member(leader);
  await expect
    .poll(() => server.query(`select 1 from pg_stat_replication where sync_state = 'sync'`), waiting)
    .toHaveLength(1);
  expect(await server.query('show archive_command')).toEqual([{ archive_command: archiveCommand }]);
  const [switched] = await server.query<{ file: string }>('select pg_walfile_name(pg_switch_wal()) as file');
  await expect.poll(() => existsSync(join(archive, switched!.file)), waiting).toBe(true);
  for (const tag of ['primary', 'master'])
    await expect.poll(() => passingInstances(consul, 'test', tag), waiting).toEqual([`test/${leader}`]);
}

/** Runs plain `doctor` under Patroni, and resolves to the member's state according to its preview. */
async function preview(member: SandboxMember): Promise<MemberState> {
  await expect
    .poll(async () => (await memberState(member)).values, waiting)
    .toHaveProperty([`service test/${member.name} tags`]);
  const before = await memberState(member);
  const output = await run(installed.global, ['doctor', '--json', member.agent.configFile]);
  expect(output).not.toMatch(/no member holds|no leader/);
  const { findings, takeover } = JSON.parse(output) as { findings: unknown[]; takeover: Difference[] };
  expect(findings).toContainEqual(
    expect.objectContaining({ subject: 'leader', state: 'ok', found: 'alpha (Patroni)' }),
  );
  expect(findings).not.toContainEqual(expect.objectContaining({ subject: 'takeover' }));
  // Only the test session leaves something behind.
  const node = takeover.filter(({ kind }) => kind === 'node');
  expect(await memberState(member)).toEqual(previewedState(before, node));
  return previewedState(before, takeover);
}

/** Two changes that have no effect under Patroni: its command line overrides the one, and it has not reloaded the other. */
async function addLatentChanges(member: SandboxMember): Promise<void> {
  await member.server.query('alter system set track_commit_timestamp = on');
  await editFile(member, ({ postgresql }) => (postgresql['pg_hba'] as string[]).push('local template1 guest reject'));
}

test('slotkeeper takes over from Patroni and keeps the slots through a failover', async () => {
  const members = [...cluster().members.values()];
  const alpha = cluster().member('alpha');
  const beta = cluster().member('beta');
  for (const member of members) {
    await editFile(member, (file) => {
      Object.assign(file.consul, { register_service: true, service_tags: ['shop'] });
    });
  }
  await startManagers(cluster(), ['patroni', 'patroni', 'patroni']);
  const writer = await startWriter(cluster(), 'alpha');
  await createSlotsUnderPatroni();
  const lastBeforeSlot = writer.lastBegun;
  const book = new StageBook(cluster(), { writer, consumer: startConsumer(cluster()), lastBeforeSlot });

  await addLatentChanges(beta);
  const previewed = { alpha: await preview(alpha), beta: await preview(beta) };
  expect(previewed.beta.values).toMatchObject({ 'setting track_commit_timestamp': 'on' });
  expect(previewed.beta.rules).toContain('local template1 guest reject');

  const takeover = await book.stage('takeover', async () => {
    await slotkeeper('pause', '--wait');
    for (const member of members) {
      await managerOf(member).stop();
      await editFile(member, (file) => (file.ha = 'manage'));
      await member.agent.start(member === alpha ? installed.local : installed.global);
    }
    await slotkeeper('resume', '--wait');
    expect(await untilWhole(cluster())).toBe('alpha');
    await expectInService('alpha');
    for (const slot of slots) await expect.poll(() => readyMembers(alpha, slot), waiting).toEqual(['beta', 'gamma']);
  });
  expect(takeover).toMatchObject({ failures: [], restarts: { alpha: 0 } });
  expect(await alpha.server.logTail(10_000)).not.toMatch(/parameter "archive_command"/);
  expect(await alpha.server.logTail(10_000)).not.toMatch(/missing configuration file .*slotkeeper\.upstream\.conf/);
  expect(await beta.server.logTail(10_000)).not.toMatch(/parameter "hot_standby_feedback" removed/);

  const restart = await book.stage('restart', async () => {
    for (const name of ['beta', 'alpha']) {
      await slotkeeper('restart', 'test', name, '--force');
      expect(await untilWhole(cluster())).toBe('alpha');
    }
    for (const slot of slots) await expect.poll(() => readyMembers(alpha, slot), waiting).toEqual(['beta', 'gamma']);
  });
  expect(restart).toMatchObject({ failures: [], restarts: { alpha: 1 } });
  expect(restart.restarts['beta']).toBeGreaterThan(0);
  await expect.poll(() => memberState(alpha), waiting).toEqual(previewed.alpha);
  await expect.poll(() => memberState(beta), waiting).toEqual(previewed.beta);

  const failover = await book.stage('failover', async () => {
    await untilStandbysAreSynchronous(cluster());
    await alpha.agent.kill();
    await alpha.server.kill();
    const leader = await untilWhole(cluster(), ['beta', 'gamma']);
    await untilMoreRows(writer, 100);
    await expectInService(leader);
  });
  expect(failover).toMatchObject({ failures: [] });

  const written = [...writer.acknowledged.keys()].filter((row) => row > lastBeforeSlot);
  const late = startConsumer(cluster(), { slot: 'audit' });
  const missing = ({ rows }: Consumer): readonly number[] => written.filter((row) => !rows.has(row));
  await expect.poll(() => missing(late), waiting).toEqual([]);
  refereeOf(cluster()).expect({ required: ['oneWritable', 'rowsKept'] });
}, 600_000);
