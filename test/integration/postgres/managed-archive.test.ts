import { readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { restoreSlots } from '../../../src/commands/backup/postgres/restore-slots.ts';
import { workOn } from '../../../src/manage/postgres/conf/work-on.ts';
import { createManagedServer } from '../../../src/manage/postgres/managed-server.ts';
import { archiveHoles } from '../../../src/manage/postgres/wal/archive-holes.ts';
import { archiveCompleter } from '../../../src/manage/postgres/wal/complete-archive.ts';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { copyOwned } from '../../support/backups/restored-server.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { testWhere } from '../../support/where.ts';
import { allowed, type ManagedMember, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const postgres = await findPostgres(15);

/** `one` crashes while it archives. `two` skips timeline 2, and dies before it has archived anything. `three` skips timeline 4. */
describe('the archive after failovers', { timeout: 240_000 }, () => {
  let sandbox: Sandbox;
  let archive: string;
  let backup: string;
  let one: ManagedMember;
  let two: ManagedMember;
  let three: ManagedMember;
  let truncated: string;

  const store = (): string => `cp %p ${archive}/.%f && mv ${archive}/.%f ${archive}/%f`;
  const archiving = (command = `test ! -e ../broken && test ! -f ${archive}/%f && ${store()}`) => ({
    archive_mode: 'on',
    archive_command: command,
    wal_keep_size: '1GB',
    logging_collector: 'on',
  });
  const restoreCommand = (): string => `cp '${archive}/%f' %p # a comment`;
  const histories = async (): Promise<readonly number[]> =>
    (await readdir(archive)).flatMap((name) => (/^\w+\.history$/.test(name) ? [Number.parseInt(name, 16)] : [])).sort();
  const history = (timeline: number): string => join(archive, `0000000${timeline}.history`);
  const rows = async (member: ManagedMember): Promise<number | undefined> =>
    (await member.query<{ count: number }>('select count(*)::int from t'))[0]?.count;
  const holes = async (recoveryConf = three.settings.recoveryConf) =>
    archiveHoles(await workOn({ ...three.settings, recoveryConf }), { timeline: 5, segmentBytes: 2 ** 24 }, never);

  /** Resolves to the name of the file that it completes. */
  async function write(primary: ManagedMember, ...standbys: readonly ManagedMember[]): Promise<string> {
    await primary.query('insert into t select generate_series(1, 100)');
    const [row] = await primary.query<{ name: string; lsn: string }>(
      'select pg_walfile_name(lsn) as name, lsn from pg_switch_wal() lsn',
    );
    for (const standby of standbys)
      await eventually(
        async () => (await standby.query(`select 1 where pg_last_wal_replay_lsn() >= '${row!.lsn}'`)).length > 0,
        { what: `${standby.name} to replay the file` },
      );
    return row!.name;
  }

  const untilArchived = (name: string): Promise<unknown> =>
    eventually(async () => (await readdir(archive)).includes(name), { what: `${name} in the archive` });

  async function restore(name: string) {
    const restored = await managedMember(sandbox, postgres, name);
    await copyOwned(backup, restored.dataDir);
    await rm(join(restored.dataDir, 'standby.signal'), { force: true });
    await writeOwned(join(restored.dataDir, 'recovery.signal'), '');
    const settings = `restore_command = 'cp ${archive}/%f %p'\narchive_mode = off\nwal_level = logical\n`;
    await writeOwned(join(restored.dataDir, 'postgresql.auto.conf'), settings);
    return { restored, run: async () => restoreSlots(await workOn(restored.settings), 0n, never) };
  }

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    archive = await sandbox.makeFolder('archive', 'server');
    const recoveryConf = { restore_command: restoreCommand() };
    one = await managedMember(sandbox, postgres, 'one', { recoveryConf });
    two = await managedMember(sandbox, postgres, 'two', { recoveryConf });
    three = await managedMember(sandbox, postgres, 'three', { recoveryConf });
    await one.server.bootstrap(one.plan(undefined, archiving()), allowed, never);
    await one.server.restart(one.plan(undefined, archiving()), never);
    await one.query('create table t (i int)');
    const copy = await managedMember(sandbox, postgres, 'backup');
    backup = copy.dataDir;
    for (const member of [copy, two, three]) await member.server.clone(upstreamOf(one), one.url, never);
    for (const member of [two, three]) await member.server.start(member.plan(one, archiving()), null, never);
  }, 90_000);
  afterAll(() => sandbox.close());

  test('a standby is promoted although its last WAL file is truncated in the archive', async () => {
    truncated = await write(one, two, three);
    await untilArchived(truncated);
    await one.server.stop('immediate', never);
    await truncate(join(archive, truncated), 8_192);
    await writeFile(join(two.home, 'broken'), '');
    await two.server.promote(9, 2, null, never);
    expect(await rows(two)).toBe(100);
    expect(await readFile(join(two.dataDir, 'postgresql.auto.conf'), 'utf8')).not.toContain('restore_command');
  });

  test("a placeholder is not archived before the server's own history file", async () => {
    const stop = new AbortController();
    const waiting = two.server.archiveWal(stop.signal).catch(() => 'waited');
    await three.server.follow(three.plan(two, archiving()), never);
    await write(two, three);
    stop.abort();
    expect([await waiting, await histories()]).toEqual(['waited', []]);
  });

  test('a server that exits during its promotion is quoted from the log of its collector, without secrets', async () => {
    await two.server.stop('immediate', never);
    const recoveryConf = { recovery_end_command: 'kill -9 $$ # hunter2' };
    const failing = await managedMember(sandbox, postgres, 'failing', { recoveryConf });
    await copyOwned(backup, failing.dataDir);
    const plan = failing.plan(undefined, { logging_collector: 'on', log_destination: 'csvlog' });
    await failing.server.start(plan, null, never);
    await eventually(() => failing.query('select 1'), { what: 'the standby to accept connections' });
    await expect(failing.server.promote(10, 1, { beyond: 2n ** 28n }, never)).rejects.toThrow(
      /the server has exited: FATAL: recovery_end_command "\*\*\*": child process was terminated by signal 9/,
    );
    expect(await failing.server.inspect(never)).toMatchObject({
      complaint: expect.stringContaining('FATAL: recovery_end_command') as string,
    });
  });

  test('a failed start is quoted from the log of the collector', async () => {
    const failing = await managedMember(sandbox, postgres, 'unstartable');
    await copyOwned(backup, failing.dataDir);
    await writeOwned(join(failing.dataDir, 'backup_label'), 'nonsense\n');
    await expect(
      failing.server.start(failing.plan(undefined, { logging_collector: 'on' }), null, never),
    ).rejects.toThrow('FATAL: invalid data in file "backup_label"');
  });

  test('the holes that the promotions have left are found', async () => {
    await three.server.promote(12, 4, null, never);
    await untilArchived(await write(three));
    expect(await holes()).toEqual({ kind: 'read', missing: [2, 3, 4], since: 1 });
    expect(await holes({ restore_command: 'false' })).toMatchObject({ kind: 'unknown', skipped: [2, 4] });
  });

  test('the primary adds the history files and the WAL of its predecessors, and leaves a real file alone', async () => {
    const abandoned = '1\t0/3000000\tpromoted unnoticed\n';
    await writeOwned(history(2), abandoned);
    // As on a member that was cloned later.
    await rm(join(three.dataDir, 'pg_wal', '00000003.history'));
    const report = await three.server.archiveWal(never).then(() => '', String);
    await rm(join(archive, truncated));
    expect(await histories()).toEqual([2, 3, 4, 5]);
    expect(await readFile(history(2), 'utf8')).toBe(abandoned);
    expect(await readFile(history(3))).toEqual(await readFile(join(two.dataDir, 'pg_wal', '00000003.history')));
    expect(report).toContain(`${truncated} is truncated in the archive`);
    expect(await holes()).toEqual({ kind: 'read', missing: [], since: 1 });
  });

  test('restore-slots fails if missing WAL ends the recovery before the newest timeline', async () => {
    await expect((await restore('short')).run()).rejects.toThrow(/recovery ended early.*timeline 5 begins at/);
  });

  test('a truncated file that the operator has deleted is archived again', async () => {
    await three.server.archiveWal(never);
    expect((await stat(join(archive, truncated))).size).toBe(2 ** 24);
  });

  test('restore-slots reports missing numbers, and recovers past them', async () => {
    for (const timeline of [2, 4]) await rm(history(timeline));
    const { restored, run } = await restore('restored');
    expect((await run()).warnings).toContainEqual(expect.stringContaining('00000002.history, 00000004.history'));
    await restored.server.start(restored.plan(), 1, never);
    expect(await rows(restored)).toBe(300);
  });

  test('without a restore_command, a placeholder is archived only by a command that never overwrites', async () => {
    const blind = () => createManagedServer({ ...three.settings, recoveryConf: {} });
    await blind().restart(three.plan(undefined, archiving(store())), never);
    await three.query("alter system set restore_command = ''");
    await expect(blind().archiveWal(never)).rejects.toThrow('timeline 4 was skipped');
    expect(await histories()).toEqual([3, 5]);
    await blind().restart(three.plan(undefined, archiving()), never);
    await blind().archiveWal(never);
    expect(await histories()).toEqual([2, 3, 4, 5]);
  });

  test('an archive that cannot be read is reported, and gets no placeholder', async () => {
    await rm(history(4));
    const failing = await workOn({ ...three.settings, recoveryConf: { restore_command: 'false' } });
    await expect(archiveCompleter()(failing, false, never)).rejects.toThrow(
      'a restore_command that returns 00000005.history',
    );
    expect(await histories()).toEqual([2, 3, 5]);
  });

  test('an archive_library is given the missing file by the server', async () => {
    const library = { archive_library: 'basic_archive', 'basic_archive.archive_directory': archive };
    await three.server.restart(three.plan(undefined, { ...archiving(''), ...library }), never);
    await three.server.archiveWal(never);
    expect(await histories()).toEqual([2, 3, 4, 5]);
  });

  testWhere(!isCiSelection)(
    'the timeline of a standby that was promoted by hand is reported until a switchover passes it',
    async () => {
      const recoveryConf = { restore_command: restoreCommand() };
      await three.query('alter system reset restore_command');
      const stray = await managedMember(sandbox, postgres, 'stray', { recoveryConf });
      const next = await managedMember(sandbox, postgres, 'next', { recoveryConf });
      for (const member of [stray, next]) {
        await member.server.clone(upstreamOf(three), three.url, never);
        await member.server.start(member.plan(three, archiving()), null, never);
      }
      await write(three, stray, next);
      // A standby that reads only the archive would follow the new timeline.
      const streaming = "select 1 from pg_stat_wal_receiver where status = 'streaming'";
      await eventually(async () => (await next.query(streaming)).length > 0, { what: 'next to stream' });
      await stray.query('select pg_promote()');
      await untilArchived('00000006.history');
      await stray.server.stop('immediate', never);
      await write(three, next);
      await untilArchived(await write(three, next));

      const found = 'the archive contains 00000006.history, a timeline that forked off this one';
      await expect(three.server.archiveWal(never)).rejects.toThrow(found);
      await expect(next.server.restart(next.plan(three, archiving()), never)).rejects.toThrow(found);
      await expect((await restore('misled')).run()).rejects.toThrow('Set recovery_target_timeline to 5');

      await three.server.stop('fast', never, [next.name]);
      await next.server.promote(13, 5, null, never);
      await untilArchived(await write(next));
      await next.server.archiveWal(never);
      const { restored, run } = await restore('complete');
      await run();
      await restored.server.start(restored.plan(), 1, never);
      expect(await rows(restored)).toBe(700);
    },
  );
});
