import { existsSync } from 'node:fs';
import { appendFile, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { allStoredFiles } from '../../../src/domain/stored-files.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { emptyLedger, writeLedgerFile } from '../../../src/postgres/files/ledger.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { CommandFailed, run } from '../../sandbox/run.ts';
import { serverUser } from '../../sandbox/server-user.ts';
import { copyOwned } from '../../support/backups/restored-server.ts';
import { isInBackup, pathOf } from '../../support/docs/stored-files.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, passwords } from './managed-members.ts';
import { never } from './servers.ts';

describe.each((await completePostgres()).slice(-1))('a base backup of a synchronous leader, $version', (postgres) => {
  let sandbox: Sandbox;
  let leader: ManagedMember;
  const program = (name: string, args: readonly string[], password = ''): Promise<string> =>
    run(join(postgres.binDir, name), args, { ...serverUser(), cwd: '/', env: { PGPASSWORD: password } });
  const setting = async (root: string, name: string): Promise<string> =>
    (await program('postgres', ['-D', root, '-C', name])).trim();

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    leader = await managedMember(sandbox, postgres, 'leader');
    const plan = leader.plan(undefined, { restart_after_crash: 'off', work_mem: '13MB' });
    await leader.server.bootstrap(plan, allowed, never);
    await leader.server.configure({ ...plan, synchronousStandbyNames: 'beta', primarySinceWallMs: 1 }, never);
    const backup = ['-d', leader.url, '-U', 'streamer', '-D', join(leader.home, 'backup'), '-c', 'fast', '-N'];
    await program('pg_basebackup', backup, passwords.replication);
  });
  afterAll(() => sandbox.close());

  async function restore(name: string): Promise<ManagedMember> {
    const restored = await managedMember(sandbox, postgres, name);
    await copyOwned(join(leader.home, 'backup'), restored.dataDir);
    return restored;
  }

  async function expectIndependent(restored: ManagedMember): Promise<void> {
    const { dataDir, port, home } = restored;
    await program('pg_ctl', ['start', '-D', dataDir, '-l', join(home, 'log'), '-o', `-p ${port}`]);
    const names = ['synchronous_standby_names', 'restart_after_crash', 'hba_file', 'work_mem'];
    const [found] = await restored.query(
      `select ${names.map((name) => `current_setting('${name}') as ${name}`).join()}`,
    );
    expect(found).toEqual({
      synchronous_standby_names: '',
      restart_after_crash: 'on',
      hba_file: join(dataDir, 'pg_hba.conf'),
      work_mem: '13MB',
    });
    await restored.query('create table written (id int)');
  }

  /** The command exits with status 1, because no agent has noted any slots. */
  function restoreSlots({ dataDir }: ManagedMember): Promise<string> {
    const options = ['-D', dataDir, '--bin-dir', postgres.binDir, '--username', 'admin', '--beyond', '0/1', '--json'];
    return run(process.execPath, [slotkeeperScript(), 'restore-slots', ...options]).catch((error: unknown) => {
      if (error instanceof CommandFailed && error.output.startsWith('{')) return error.output;
      throw error;
    });
  }

  test('accepts writes without slotkeeper once standby.signal is removed', async () => {
    expect(await leader.query('show synchronous_standby_names')).toEqual([{ synchronous_standby_names: 'beta' }]);
    const restored = await restore('plain');
    const mark = await readFile(join(restored.dataDir, 'standby.signal'), 'utf8');
    await rm(join(restored.dataDir, 'standby.signal'));
    await expectIndependent(restored);
    expect(mark).toContain('In a restored backup, remove this file');
  });

  test('loses the member settings of release 0.1.0 in restore-slots', async () => {
    const restored = await restore('released');
    const { dataDir } = restored;
    const generated = `synchronous_standby_names = 'beta'\nrestart_after_crash = 'off'\nhba_file = '${leader.dataDir}/pg_hba.conf'\n`;
    await appendFile(join(dataDir, 'postgresql.conf'), generated);
    await appendFile(join(dataDir, 'postgresql.auto.conf'), "primary_slot_name = 'leader'\nlock_timeout = '7s'\n");
    const ledger = emptyLedger({ member: 'leader', systemIdentifier: '1' });
    await writeLedgerFile(dataDirectory(dataDir), { ...ledger, settingsSet: ['primary_slot_name'] });
    const said = await restoreSlots(restored);
    expect([await setting(dataDir, 'primary_slot_name'), await setting(dataDir, 'lock_timeout')]).toEqual(['', '7000']);
    await expectIndependent(restored);
    expect(JSON.parse(said)).toMatchObject({ warnings: [] });
  });

  test("keeps the operator's own settings in restore-slots, with warnings", async () => {
    const restored = await restore('own');
    await writeFile(join(restored.dataDir, 'pg_hba.conf'), '# PostgreSQL sample rules\nlocal all all trust\n');
    await appendFile(join(restored.dataDir, 'postgresql.conf'), `hba_file = '${restored.home}/etc/pg_hba.conf'\n`);
    await appendFile(join(restored.dataDir, 'postgresql.auto.conf'), "synchronous_standby_names = 'barman'\n");
    expect(JSON.parse(await restoreSlots(restored))).toMatchObject({
      warnings: [
        expect.stringContaining("synchronous_standby_names is 'barman'"),
        expect.stringContaining('does not exist'),
      ],
    });
  });

  // Last, because it leaves empty files in the leader's directory.
  test('contains the stored files that the manual says', async () => {
    for (const file of allStoredFiles) {
      const path = pathOf(file, leader.dataDir);
      if (file.format === 'folder') await run('mkdir', ['-p', path], { ...serverUser(), cwd: '/' });
      else await run('touch', [path], { ...serverUser(), cwd: '/' });
    }
    const copy = join(leader.home, 'with-all-files');
    const options = ['-d', leader.url, '-U', 'streamer', '-D', copy, '-c', 'fast', '-N'];
    await program('pg_basebackup', options, passwords.replication);
    const found = allStoredFiles.filter((file) => existsSync(pathOf(file, copy)));
    expect(found).toEqual(allStoredFiles.filter(isInBackup));
  });
});
