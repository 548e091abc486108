import { execFile } from 'node:child_process';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createManagedServer } from '../../../src/manage/postgres/managed-server.ts';
import { dataDirectory, runningPostmaster } from '../../../src/postgres/files/data-directory.ts';
import { startGuard } from '../../../src/postgres/promotion/suspension.ts';
import { makeOwned } from '../../sandbox/base-backup.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { runAsServer } from '../../sandbox/server-user.ts';
import { oneInCi } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const run = promisify(execFile);
/** A disk that can be filled needs a file system of its own, which only root may mount (and not in every container). */
const mountIsAllowed = await run('unshare', ['--mount', 'true']).then(
  () => process.geteuid?.() === 0,
  () => false,
);
if (!mountIsAllowed) console.warn('NOT TESTED: a full disk during a copy (no right to mount a file system)');

const tested = oneInCi('last', await completePostgres());

describe.runIf(mountIsAllowed).each(tested)('a full disk, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: ManagedMember;
  let disk: string;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await managedMember(sandbox, postgres, 'primary');
    await primary.server.bootstrap(primary.plan(), allowed, never);
    disk = join(primary.home, 'disk');
    await mkdir(disk);
    await run('mount', ['-t', 'tmpfs', '-o', 'size=70m', 'slotkeeper-test', disk]);
    await makeOwned(disk);
  });
  afterAll(async () => {
    await run('umount', ['-l', disk]);
    await sandbox.close();
  });

  test('leaves a copy unfinished; what was moved aside makes room for it', async () => {
    const member = await managedMember(sandbox, postgres, 'small', { dataDir: join(disk, 'data') });
    // Told to leave what it has, as it is when the machine dies.
    const options = [{ name: 'no-clean', value: null }];
    const untidy = createManagedServer({ ...member.settings, replicaMethods: [{ kind: 'basebackup', options }] });
    const filler = join(disk, 'filler');
    await writeFile(filler, Buffer.alloc(50 * 1024 * 1024));
    await expect(member.server.clone(upstreamOf(primary), primary.url, never)).rejects.toThrow(
      /No space left on device/,
    );
    expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
    await expect(untidy.clone(upstreamOf(primary), primary.url, never)).rejects.toThrow(/No space left on device/);
    expect(await member.server.inspect(never)).toEqual({ kind: 'unfinished', what: 'clone' });
    await member.server.removeData(never);
    await run('rm', [filler]);
    await member.server.clone(upstreamOf(primary), primary.url, never);
    // Of no unfinished work, so it is kept; and there is no room for another.
    await member.server.removeData(never);
    expect(await readdir(disk)).toContain('data.failed-1');
    await member.server.clone(upstreamOf(primary), primary.url, never);
    expect((await member.server.inspect(never)).kind).toBe('cluster');
    expect(await readdir(disk)).not.toContain('data.failed-1');
  });

  test('a write barrier that finds no space leaves no file that would fail base backups', async () => {
    const own = join(primary.home, 'filled');
    await mkdir(own);
    await run('mount', ['-t', 'tmpfs', '-o', 'size=150m', 'slotkeeper-test', own]);
    await makeOwned(own);
    const member = await managedMember(sandbox, postgres, 'filled', { dataDir: join(own, 'data') });
    try {
      await member.server.clone(upstreamOf(primary), primary.url, never);
      await member.server.start(member.plan(primary), null, never);
      const filler = join(own, 'filler');
      await expect(writeFile(filler, Buffer.alloc(150 * 1024 * 1024))).rejects.toThrow('ENOSPC');
      const directory = dataDirectory(member.dataDir);
      await expect(startGuard(directory, (await runningPostmaster(directory))!)).rejects.toThrow('ENOSPC');
      await rm(filler);

      expect(await readdir(member.dataDir)).not.toContain('slotkeeper.barrier');
      const copy = await managedMember(sandbox, postgres, 'copy');
      await copy.server.clone(upstreamOf(member), member.url, never);
      expect((await copy.server.inspect(never)).kind).toBe('cluster');
    } finally {
      await member.server.stop('immediate', never);
      await run('umount', ['-l', own]);
    }
  });

  test('mount points for WAL and logs inside the data directory survive a bootstrap, a reinit and a rewind', async () => {
    const member = await managedMember(sandbox, postgres, 'mounts');
    const mounts = ['pg_wal', 'log'].map((name) => join(member.dataDir, name));
    await makeOwned(member.dataDir);
    try {
      for (const path of mounts) {
        await mkdir(path);
        await run('mount', ['-t', 'tmpfs', '-o', 'size=300m', 'slotkeeper-test', path]);
        await makeOwned(path);
        await mkdir(join(path, 'lost+found'), { mode: 0o700 });
      }
      await member.server.bootstrap(member.plan(), allowed, never);
      await member.server.stop('fast', never);
      await member.server.removeData(never);
      expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
      await member.server.clone(upstreamOf(primary), primary.url, never);
      await member.server.start(member.plan(primary), null, never);
      expect(await member.query('select pg_is_in_recovery() as standby')).toEqual([{ standby: true }]);

      await writeFile(join(member.dataDir, 'log', 'own'), '');
      await member.server.promote(2, 1, null, never);
      await member.query('create table diverged ()');
      await member.server.stop('fast', never);
      await primary.query('checkpoint');
      await member.server.rewind(upstreamOf(primary), primary.url, never);
      expect(await readdir(join(member.dataDir, 'log'))).toContain('own');
      await member.server.start(member.plan(primary), null, never);
      expect(await member.query(`select to_regclass('diverged') as found`)).toEqual([{ found: null }]);

      // The data volume is replaced, and the WAL volume has a segment that was never archived.
      await member.server.stop('immediate', never);
      const script = `find . -mindepth 1 -maxdepth 1 ! -name pg_wal ! -name log -exec rm -r {} +
        cd pg_wal; touch archive_status/$(ls | grep -Em1 '^[0-9A-F]{24}$').ready`;
      await runAsServer('/bin/sh', ['-ec', script], member.dataDir);
      expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
      const [row] = await primary.query<{ id: string }>(
        'select system_identifier::text as id from pg_control_system()',
      );
      const source = { ...upstreamOf(primary), expected: { systemIdentifier: row!.id, primaryTimeline: 1 } };
      await expect(member.server.clone(source, primary.url, never)).rejects.toThrow('slotkeeper reinit mounts');
      await member.server.clone(source, primary.url, never, [], true);
      expect(await readdir(`${member.dataDir}.slotkeeper-wal`)).toEqual([expect.stringMatching(/^diverged-/)]);
      for (const path of mounts) await run('mountpoint', [path]);
    } finally {
      await member.server.stop('immediate', never);
      await run('umount', ['-l', ...mounts]);
    }
  });

  test('on a mount point, and with WAL and a tablespace elsewhere, the data is deleted to the last', async () => {
    const [wal, space] = [join(primary.home, 'wal'), join(primary.home, 'space')];
    await makeOwned(space);
    await primary.query(`create tablespace elsewhere location '${space}'`);
    await primary.query('create table far (i int) tablespace elsewhere');
    const options = [
      { name: 'waldir', value: wal },
      { name: 'tablespace-mapping', value: `${space}=${space}2` },
    ];
    await run('find', [disk, '-mindepth', '1', '-delete']);
    const member = await managedMember(sandbox, postgres, 'spread', {
      dataDir: disk,
      replicaMethods: [{ kind: 'basebackup', options }],
    });
    for (const attempt of [1, 2]) {
      await member.server.clone(upstreamOf(primary), primary.url, never);
      const versions = (await readdir(`${space}2`)).filter((name) => name.startsWith('PG_'));
      expect([attempt, (await readdir(wal)).length > 0, versions.length]).toEqual([attempt, true, 1]);
      await member.server.removeData(never);
      expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
      expect([attempt, await readdir(wal), await readdir(`${space}2`)]).toEqual([attempt, [], []]);
    }
  });
});
