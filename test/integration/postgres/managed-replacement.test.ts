import { existsSync } from 'node:fs';
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { onOwnData } from '../../../src/agent/ports.ts';
import type { ServerPlan } from '../../../src/domain/managed.ts';
import { createManagedServer } from '../../../src/manage/postgres/managed-server.ts';
import type { ManagedServer } from '../../../src/postgres/managed-port.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { runAsServer } from '../../sandbox/server-user.ts';
import { eventually } from '../../support/eventually.ts';
import { oneInCi } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember, role, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const shell = ({ home }: ManagedMember, line: string): Promise<void> => runAsServer('/bin/sh', ['-ec', line], home);
const setting = async (member: ManagedMember, name: string): Promise<unknown> =>
  Object.values((await member.query(`show ${name}`))[0] ?? {})[0];

const tested = oneInCi('first', await completePostgres());

describe.each(tested)('replacing the data of a member, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: ManagedMember;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await managedMember(sandbox, postgres, 'primary');
    await primary.server.bootstrap(primary.plan(), allowed, never);
    await shell(primary, 'mkdir data/log; echo primary > data/log/today; echo primary > data/server.key');
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await sandbox.close();
  });

  const clone = (member: ManagedMember): Promise<void> => member.server.clone(upstreamOf(primary), primary.url, never);
  const ownHba = (member: ManagedMember, parameters = {}): ServerPlan => ({
    ...member.plan(primary, parameters),
    hba: null,
  });
  async function reinit(member: ManagedMember): Promise<void> {
    await member.server.stop('immediate', never);
    await member.server.removeData(never);
    expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
    await clone(member);
    await member.server.start(ownHba(member), null, never);
  }

  test('bootstrap and reinit work in a volume with lost+found whose parent is not writable', async () => {
    const home = await sandbox.makeFolder('account', 'server');
    vi.stubEnv('HOME', home);
    await runAsServer('/bin/mkdir', ['-p', 'mnt/data/lost+found'], home);
    const parent = join(home, 'mnt');
    await (process.geteuid?.() === 0 ? run('chown', ['0:0', parent]) : run('chmod', ['555', parent]));
    try {
      const member = await managedMember(sandbox, postgres, 'volume', { dataDir: join(parent, 'data') });
      expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
      await member.server.bootstrap(member.plan(), allowed, never);
      await runAsServer('/bin/mkdir', ['-p', 'mnt/data/lost+found/#12'], home);
      await reinit(member);
      expect(await readdir(parent)).toEqual(['data']);
      expect(await readdir(join(home, '.slotkeeper'))).toContainEqual(expect.stringMatching(/pgpass$/));
      expect(await readdir(join(member.dataDir, 'lost+found'))).toEqual(['#12']);
      await member.server.stop('immediate', never);
    } finally {
      await run('chmod', ['755', parent]);
    }
  });

  test('a takeover and a reinit keep the authentication files in force', async () => {
    const member = await managedMember(sandbox, postgres, 'taken');
    const etc = join(member.home, 'etc');
    await clone(member);
    await member.server.start(member.plan(primary), null, never);
    await member.server.stop('fast', never);
    // Patroni names the files in the postgresql.conf that it generates. A unit file may do so on the command line.
    await shell(
      member,
      `mkdir etc; cp data/pg_hba.conf data/postgresql.base.conf etc; touch etc/maps
       grep -v 'slotkeeper\\|hba_file' data/postgresql.conf > etc/postgresql.conf
       echo "hba_file = '${etc}/pg_hba.conf'" >> etc/postgresql.conf
       ${postgres.binDir}/pg_ctl start -D ${member.dataDir} -l log -o '--config-file=${etc}/postgresql.conf -c ident_file=${etc}/maps'`,
    );
    const files = async (): Promise<unknown> => [
      await setting(member, 'hba_file'),
      await setting(member, 'ident_file'),
    ];
    const before = await files();
    await member.server.configure(ownHba(member), never);
    await member.server.restart(ownHba(member), never);
    expect.soft(await files()).toEqual(before);
    await reinit(member);
    expect.soft(await files()).toEqual(before);

    await shell(member, 'cp etc/pg_hba.conf etc/strict');
    await member.server.restart(ownHba(member, { hba_file: `${etc}/strict` }), never);
    await member.server.restart(ownHba(member, { hba_file: `${etc}/typo` }), never);
    expect(await setting(member, 'hba_file')).toBe(`${etc}/strict`);
    await member.server.stop('immediate', never);
  });

  test('inherited libpq variables do not break streaming, and no password is saved or passed on', async () => {
    const member = await managedMember(sandbox, postgres, 'inheriting');
    const saved = `${member.dataDir}.slotkeeper-surroundings`;
    const plan = member.plan(primary);
    const streams = (): Promise<unknown> =>
      eventually(
        async () => (await member.query(`select from pg_stat_wal_receiver where status = 'streaming'`)).length === 1,
        { what: 'the standby to stream', timeoutMs: 30_000 },
      );
    await clone(member);
    await member.server.start(plan, null, never);
    await member.server.stop('fast', never);
    await shell(
      member,
      `PGPASSWORD=canary PGHOSTADDR=127.0.0.2 PGTARGETSESSIONATTRS=standby CONSUL_HTTP_TOKEN=canary ARCHIVE_KEY=needed \\
       PGSERVICEFILE=/nonexistent PGSSLMODE=verify-full \\
       ${postgres.binDir}/pg_ctl start -D ${member.dataDir} -l log`,
    );
    await member.server.configure(plan, never);
    await streams();
    expect(await readFile(saved, 'utf8')).not.toContain('canary');

    // As an earlier release has saved it.
    await shell(member, `sed -i 's/"ARCHIVE_KEY"/"PGPASSWORD":"canary","PGREQUIREAUTH":"gss",&/' ${saved}`);
    const asSaved = await readFile(saved, 'utf8');
    await member.server.restart(plan, never);
    await streams();
    const [pid] = (await readFile(join(member.dataDir, 'postmaster.pid'), 'utf8')).split('\n');
    const variables = await readFile(`/proc/${pid}/environ`, 'utf8');
    await member.server.configure(plan, never);
    expect(variables.split('\0')).toEqual(expect.arrayContaining(['ARCHIVE_KEY=needed', 'PGSERVICEFILE=/nonexistent']));
    expect(variables).not.toMatch(/canary|PGHOSTADDR|PGREQUIREAUTH/);
    expect(await readFile(saved, 'utf8')).toBe(asSaved);
    await member.server.stop('immediate', never);
  });

  test('a source whose address answers for another cluster or timeline is not copied, compared or rewound to', async () => {
    const member = await managedMember(sandbox, postgres, 'misled');
    const [row] = await primary.query<{ id: string }>('select system_identifier::text as id from pg_control_system()');
    const right = { systemIdentifier: row!.id, primaryTimeline: 1 };
    const wrong = [
      [{ ...right, systemIdentifier: '1' }, /is not primary: its system identifier is \d+, and this cluster's is 1/],
      [{ ...right, primaryTimeline: 2 }, /is not primary: it is a primary on timeline 1/],
    ] as const;
    const onlyStreaming = createManagedServer({ ...member.settings, rewind: role('rewinder', 'outdated') });
    for (const [expected, why] of wrong)
      for (const server of [member.server, onlyStreaming])
        await expect(server.clone({ ...upstreamOf(primary), expected }, primary.url, never)).rejects.toThrow(why);
    await member.server.clone({ ...upstreamOf(primary), expected: right }, primary.url, never);
    for (const [expected, why] of wrong) {
      const source = { ...upstreamOf(primary), expected };
      const refusal = { trouble: 'refused', message: expect.stringMatching(why) as string };
      expect(await member.server.copyObstacle(source, never)).toMatch(why);
      await expect(member.server.compareWal(source, primary.url, never)).rejects.toMatchObject(refusal);
      await expect(member.server.rewind(source, primary.url, never)).rejects.toMatchObject(refusal);
    }
  });

  test('an agent that cannot register beside the data does so in each new copy', async () => {
    const member = await managedMember(sandbox, postgres, 'holding');
    await shell(member, 'mkdir data.slotkeeper-agent');
    await clone({ ...member, server: onOwnData(member.dataDir, member.name, member.server) });
    const holder: unknown = JSON.parse(await readFile(join(member.dataDir, 'slotkeeper.agent'), 'utf8'));
    expect(holder).toMatchObject({ member: 'holding', agent: { pid: process.pid } });
  });

  test('data that an operator has put in place of a failed copy is not taken for its remains', async () => {
    const member = await managedMember(sandbox, postgres, 'by_hand');
    await clone(member);
    await shell(member, 'mv data backup; mkdir data');
    const command = ['/bin/sh', '-c', `touch ${member.dataDir}/half; exit 1`] as const;
    const method = { name: 'failing', command, options: [], noParams: true, keepData: false, noLeader: true };
    const failing = createManagedServer({ ...member.settings, replicaMethods: [{ kind: 'command', ...method }] });
    await expect(failing.restore(never)).rejects.toThrow(/failed with exit status 1/);
    expect((await member.server.inspect(never)).kind).toBe('unfinished');
    await shell(member, 'rm -r data; mv backup data');
    expect((await member.server.inspect(never)).kind).toBe('cluster');
  });

  test('under the marker of a killed agent, immovable data is deleted only if the work has made it', async () => {
    const member = await managedMember(sandbox, postgres, 'killed');
    const linkWal = 'rm -rf wal; mv data/pg_wal wal; ln -s ../wal data/pg_wal';
    const marker = (work: string): string => `echo '{"work":"${work}"}' > data.slotkeeper-unfinished`;
    await shell(member, `${marker('bootstrap')}; ${postgres.binDir}/initdb --no-sync data; ${linkWal}`);
    await member.server.removeData(never);
    await clone(member);
    await shell(member, `${linkWal}; mv data/backup_label .`);
    for (const work of ['bootstrap', 'rewind', 'clone']) {
      await shell(member, marker(work));
      await expect(member.server.removeData(never)).rejects.toThrow('data.slotkeeper-unfinished');
    }
    await shell(member, 'mv backup_label data');
    await member.server.removeData(never);
    expect(await member.server.inspect(never)).toEqual({ kind: 'empty' });
  });

  test('a data directory that is a symbolic link stays one', async () => {
    const member = await managedMember(sandbox, postgres, 'linked');
    await shell(member, 'mkdir -m 750 real; ln -s real data');
    await clone(member);
    await reinit(member);
    expect(await readlink(member.dataDir)).toBe('real');
    expect((await stat(member.dataDir)).mode & 0o777).toBe(0o750);
    await member.server.stop('immediate', never);
  });

  test('the marker of a bootstrap neither stops nor moves the server that a link leads to by now', async () => {
    const member = await managedMember(sandbox, postgres, 'relinked');
    const marker = `echo '{"work":"bootstrap"}' > data.slotkeeper-unfinished; touch -d 2020-01-01 data.slotkeeper-unfinished`;
    await clone(member);
    await shell(member, 'mv data real; ln -s real data');
    await member.server.start(member.plan(primary), null, never);
    await shell(member, marker);
    await expect(member.server.removeData(never)).rejects.toThrow('may not come from the interrupted bootstrap');
    expect(await member.query('select 1 as i')).toEqual([{ i: 1 }]);
    await member.server.stop('immediate', never);
    await expect(member.server.removeData(never)).rejects.toThrow('may not come from the interrupted bootstrap');
    expect(existsSync(join(member.home, 'real/PG_VERSION'))).toBe(true);
  });

  test.each([
    ['is spooled when archive_command hangs', false],
    ['is kept but never archived if it is of an abandoned timeline', true],
  ])('the WAL of removed data %s', async (_what, hasStrayWal) => {
    const member = await managedMember(sandbox, postgres, `owing_${hasStrayWal}`);
    const archive_command = 'test -e ../works || exec sleep 100; cp %p ../archive/%f';
    const plan = member.plan(primary, { archive_mode: 'on', archive_command });
    const name = '000000010000000000000001';
    await clone(member);
    await member.server.configure(plan, never);
    await member.server.recordTerm(1, { timeline: 1, heirs: [] }, never);
    await shell(member, `mkdir archive; cd data/pg_wal; echo owed > ${name}; touch archive_status/${name}.ready`);
    await member.server.removeData(never, { hasStrayWal });
    await clone(member);
    await member.server.configure(plan, never);
    await shell(member, `touch works; grep owed data.slotkeeper-wal/*/${name}`);
    expect(await member.server.recall(never)).toHaveProperty('hasPendingWal');
    const failure = await member.server.archiveWal(never).then(() => '', String);
    expect(failure).toMatch(hasStrayWal ? /diverged-/ : /^$/);
    expect(await readdir(join(member.home, 'archive'))).toEqual(hasStrayWal ? [] : [name]);
  });

  describe('with links, a tablespace and an archive', () => {
    let member: ManagedMember;
    let archive: string;
    const text = (path: string): Promise<string> => readFile(join(member.home, path), 'utf8');

    beforeAll(async () => {
      archive = await sandbox.makeFolder('archive', 'server');
      const recoveryConf = { restore_command: `cp ${archive}/%f %p` };
      member = await managedMember(sandbox, postgres, 'spread', { recoveryConf });
      await shell(primary, 'mkdir space');
      await primary.query(`create tablespace far location '${primary.home}/space'`);
      await primary.query('create table t tablespace far as select 1 as i');
      const options = [{ name: 'tablespace-mapping', value: `${primary.home}/space=${member.home}/space` }];
      const server = createManagedServer({ ...member.settings, replicaMethods: [{ kind: 'basebackup', options }] });
      await clone({ ...member, server });
      await shell(
        member,
        `mv data/pg_wal wal; ln -s ../wal data/pg_wal; mv data/log logs; ln -s ../logs data/log; chmod 750 data
         echo own > logs/today; echo own > data/server.key; echo guest > data/banned
         echo 'host all @banned all reject' >> data/pg_hba.conf`,
      );
    });

    async function expectLayout(): Promise<void> {
      const links = ['pg_wal', 'log'].map((name) => readlink(join(member.dataDir, name)));
      expect(await Promise.all(links)).toEqual(['../wal', '../logs']);
      expect([await text('logs/today'), await text('data/server.key')]).toEqual(['own\n', 'own\n']);
      expect(await text('data/pg_hba.conf')).toContain('@banned');
      expect((await stat(member.dataDir)).mode & 0o777).toBe(0o750);
      expect(
        await member.query(`select i, pg_tablespace_location(oid) as at from t, pg_tablespace where spcname = 'far'`),
      ).toEqual([{ i: 1, at: join(member.home, 'space') }]);
    }

    test('a reinit keeps the layout, and the files of others in those directories', async () => {
      await shell(member, 'mkdir space/PG_9.6_201608131; touch wal/README');
      await reinit(member);
      await expectLayout();
      expect(existsSync(join(member.home, 'space/PG_9.6_201608131'))).toBe(true);
      expect(existsSync(join(member.home, 'wal/README'))).toBe(true);
      await shell(member, 'rmdir space/PG_9.6_201608131');
    });

    test("volumes that have outlived the data are emptied only by reinit, and only if they are this member's", async () => {
      const [row] = await primary.query<{ id: string }>(
        'select system_identifier::text as id from pg_control_system()',
      );
      const source = { ...upstreamOf(primary), expected: { systemIdentifier: row!.id, primaryTimeline: 1 } };
      const copier = (space: string, name = member.name): ManagedServer => {
        const options = [
          { name: 'waldir', value: `${member.home}/wal` },
          { name: 'tablespace-mapping', value: `${primary.home}/space=${space}` },
        ];
        const replicaMethods = [{ kind: 'basebackup', options }] as const;
        return createManagedServer({ ...member.settings, member: name, replicaMethods });
      };
      const own = copier(`${member.home}/space`);
      const expectRefusal = async (server: ManagedServer, why: RegExp): Promise<void> => {
        expect(await server.copyObstacle(source, never)).toMatch(why);
        await expect(server.clone(source, primary.url, never, [], true)).rejects.toThrow(why);
      };
      await member.server.stop('fast', never);
      await shell(member, 'mv data former; mkdir -m 750 data');
      const files = async (): Promise<unknown> =>
        Promise.all(['wal', 'space'].map((name) => readdir(join(member.home, name), { recursive: true })));
      const before = await files();

      await expect(own.clone(source, primary.url, never)).rejects.toThrow(/run slotkeeper reinit spread to delete/);
      await expectRefusal(copier(`${primary.home}/space`), /the PostgreSQL server in .* is using it/);
      await expectRefusal(copier(`${member.home}/space`, 'neighbor'), /names the member spread/);
      await shell(member, `printf %032d 7 > wal/${'F'.repeat(24)}`);
      await expectRefusal(own, /wal is in the way .* it has WAL of the cluster/);
      await shell(member, `rm wal/${'F'.repeat(24)}; mv space/pgsql_tmp.* .`);
      await expectRefusal(own, /no owner is recorded for it; if nobody needs it, delete it/);
      await shell(member, 'mv pgsql_tmp.* space');
      expect(await files()).toEqual(before);

      const method = { name: 'script', options: [], noParams: true, keepData: false, noLeader: false };
      const replicaMethods = [{ kind: 'command', command: ['/bin/true'], ...method }] as const;
      const scripted = createManagedServer({ ...member.settings, replicaMethods });
      expect(await scripted.copyObstacle(source, never)).toBeNull();
      expect(await scripted.copyObstacle({ ...source, port: member.port }, never)).toMatch(/does not answer/);

      expect(await own.copyObstacle(source, never)).toBeNull();
      await own.clone(source, primary.url, never, [], true);
      await shell(
        member,
        'rm -r data/log data/pg_wal; cp -a former/log former/pg_wal former/banned former/server.key former/pg_hba.conf data',
      );
      await member.server.start(ownHba(member), null, never);
      await expectLayout();
    });

    test("neither a removal nor a rewind follows a link to another server's files", async () => {
      await member.server.stop('fast', never);
      const oid = (await readdir(join(member.dataDir, 'pg_tblspc')))[0]!;
      for (const [link, target] of [
        ['pg_wal', join(primary.dataDir, 'pg_wal')],
        [`pg_tblspc/${oid}`, join(primary.home, 'space')],
      ] as const) {
        await shell(member, `mv data/${link} link; ln -s ${target} data/${link}`);
        await expect(member.server.removeData(never)).rejects.toThrow('belongs to another server');
        await expect(member.server.rewind(upstreamOf(primary), primary.url, never)).rejects.toMatchObject({
          trouble: 'refused',
          message: expect.stringContaining('belongs to another server') as string,
        });
        await shell(member, `rm data/${link}; mv link data/${link}`);
      }
      expect(await primary.query('select i from t')).toEqual([{ i: 1 }]);
    });

    test('a copy that fails in a tablespace does not block the next one', async () => {
      const other = await managedMember(sandbox, postgres, 'retrying');
      const options = [{ name: 'tablespace-mapping', value: `${primary.home}/space=${other.home}/space` }];
      const server = createManagedServer({ ...other.settings, replicaMethods: [{ kind: 'basebackup', options }] });
      // The source sends its tablespaces first.
      await shell(primary, 'touch data/unreadable; chmod 0 data/unreadable');
      await expect(clone({ ...other, server })).rejects.toThrow('unreadable');
      await shell(primary, 'rm -f data/unreadable');
      await clone({ ...other, server });
      expect((await server.inspect(never)).kind).toBe('cluster');
    });

    test('a rewind archives pending WAL, fetches missing WAL, and keeps the layout', async () => {
      const archiving = { archive_mode: 'on', archive_command: `test -e ../works && cp %p ${archive}/%f` };
      await member.server.stop('fast', never);
      await member.server.start(ownHba(member, archiving), null, never);
      await member.server.promote(2, 1, null, never);
      const switchWal = async (): Promise<string> => {
        await member.query('insert into t values (2)');
        return (await member.query<{ name: string }>('select pg_walfile_name(pg_switch_wal()) as name'))[0]!.name;
      };
      const [first, second] = [await switchWal(), await switchWal()];
      await member.server.stop('fast', never);
      await shell(member, `touch works; mv wal/${first} ${archive}; rm wal/archive_status/${first}.ready`);
      await primary.query('checkpoint');

      const locked = createManagedServer({ ...member.settings, rewind: role('rewinder', 'outdated') });
      await expect
        .soft(locked.rewind(upstreamOf(primary), primary.url, never))
        .rejects.toMatchObject({ trouble: 'refused' });
      await member.server.rewind(upstreamOf(primary), primary.url, never);
      expect(await readdir(archive)).toContain(second);
      // The test has promoted the member instead of the source, whose timeline must be the latest in the archive.
      await shell(member, `rm ${archive}/*`);
      await member.server.start(ownHba(member), null, never);
      await expectLayout();
    });
  });
});
