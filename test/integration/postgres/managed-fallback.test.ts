import { appendFile, chown, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import type { ServerPlan } from '../../../src/domain/managed.ts';
import { createManagedServer } from '../../../src/manage/postgres/managed-server.ts';
import { pinSettings, unpinSettings } from '../../../src/postgres/conf/pinned-settings.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { probeServer } from '../../../src/postgres/monitor/probe.ts';
import type { ServerError } from '../../../src/postgres/port.ts';
import { createLocalServer } from '../../../src/slots/postgres/local-server.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { makeAuthority } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { allowed, type ManagedMember, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const postgres = await findPostgres(15);
const german = 'de_DE.UTF-8';
/** `postgres -C` accepts this, but no test machine has the huge pages for it. */
const tooLarge = { huge_pages: 'on', shared_buffers: '4TB' };

describe('invalid settings on servers that speak German', { timeout: 120_000 }, () => {
  let sandbox: Sandbox;
  let one: ManagedMember;
  let two: ManagedMember;
  const usual = { lc_messages: german, synchronous_commit: 'remote_apply' };
  const primary = (more: Record<string, string> = {}): ServerPlan => one.plan(undefined, { ...usual, ...more });
  const standby = (more: Record<string, string> = {}): ServerPlan => two.plan(one, { ...usual, ...more });
  const show = async (member: ManagedMember, name: string): Promise<unknown> =>
    (await member.query(`show ${name}`))[0]?.[name];
  const localOf = ({ settings }: ManagedMember, more = {}) =>
    createLocalServer({
      ...settings,
      replicationCredentials: settings.replication,
      control: { kind: 'pg_ctl', binDir: postgres.binDir, logFile: null },
      slotNotes: null,
      ...more,
    });

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    const locales = await sandbox.makeFolder('locales', 'server');
    await run('localedef', ['-i', 'de_DE', '-f', 'UTF-8', join(locales, german)]);
    for (const [name, value] of Object.entries({ LOCPATH: locales, LC_ALL: german, LANGUAGE: 'de' }))
      vi.stubEnv(name, value);
    one = await managedMember(sandbox, postgres, 'one');
    two = await managedMember(sandbox, postgres, 'two');
    await one.server.bootstrap(primary(), allowed, never);
    await one.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await two.server.clone(upstreamOf(one), one.url, never);
    await expect(one.query('select 1/0')).rejects.toThrow('Division durch Null');
  }, 180_000);
  afterAll(async () => {
    await sandbox.close();
    vi.unstubAllEnvs();
  });

  describe('a primary', () => {
    beforeEach(async () => {
      await one.server.stop('fast', never);
      await one.server.start(primary(), 1, never);
    });

    test('keeps the former value of an invalid parameter, and applies the others', async () => {
      const plan = primary({ synchronous_commit: 'remote_aply', work_mem: '9MB', wal_keep_size: 'a\nb' });
      await expect(one.server.configure(plan, never)).rejects.toThrow(/rejects wal_keep_size, synchronous_commit;/);
      await one.server.restart(plan, never);
      expect(await show(one, 'synchronous_commit')).toBe('remote_apply');
      expect(await show(one, 'wal_keep_size')).toBe('128MB');
      expect(await show(one, 'work_mem')).toBe('9MB');
    });

    test.each(['false', 'true'])('changes only the synchronous standbys when the check is /bin/%s', async (program) => {
      const broken = createManagedServer({ ...one.settings, binDir: '/bin', binNames: { postgres: program } });
      const plan = { ...primary({ work_mem: '9MB' }), synchronousStandbyNames: 'two' };
      await expect(broken.configure(plan, never)).rejects.toThrow(/could not be validated/);
      expect(await show(one, 'work_mem')).toBe('4MB');
      expect(await show(one, 'synchronous_standby_names')).toBe('two');
    });

    test('returns to its last working settings in a restart, and reports that until they are corrected', async () => {
      await expect(one.server.restart(primary(tooLarge), never)).rejects.toThrow(
        /last working settings of huge_pages, shared_buffers:/,
      );
      expect(await show(one, 'shared_buffers')).toBe('16MB');
      const nextAgent = createManagedServer(one.settings);
      await expect(nextAgent.configure(primary(tooLarge), never)).rejects.toThrow(/last working settings/);
      expect(await nextAgent.configure(primary(), never)).toEqual(new Map());
    });

    test.each([
      ['ssl', 'on', 'off'],
      ['shared_preload_libraries', '/etc/passwd', ''],
    ])('starts after a crash despite ALTER SYSTEM SET %s, with the present plan', async (name, value, former) => {
      const autoConf = join(one.dataDir, 'postgresql.auto.conf');
      const original = await readFile(autoConf, 'utf8');
      await one.query(`alter system set ${name} = '${value}'`);
      const altered = await readFile(autoConf, 'utf8');
      await one.server.stop('immediate', never);
      try {
        const plan = { ...primary({ work_mem: '7MB' }), synchronousStandbyNames: 'three' };
        expect((await one.server.start(plan, 1, never)).get(name)?.from).toBe(former);
        expect(await show(one, 'synchronous_standby_names')).toBe('three');
        expect(await show(one, 'work_mem')).toBe('7MB');
        expect(await readFile(autoConf, 'utf8')).toBe(altered);
      } finally {
        await writeFile(autoConf, original);
      }
    });

    test('is not stopped with an invalid pg_hba, and gets the last valid one after a crash', async () => {
      const stricter = ['host all intruder all reject', ...(primary().hba ?? [])];
      await one.server.configure({ ...primary(), hba: stricter }, never);
      const plan = { ...primary(), hba: ['host all all all trsut'] };
      await expect(one.server.configure(plan, never)).rejects.toThrow(/line 1 of pg_hba.conf/);
      await expect(one.server.restart(plan, never)).rejects.toThrow(/not stopped/);
      await one.server.stop('immediate', never);
      await one.server.start(plan, 1, never);
      expect(await readFile(join(one.dataDir, 'pg_hba.conf'), 'utf8')).toContain('intruder');
      expect(await one.server.configure({ ...primary(), hba: stricter }, never)).toEqual(new Map());
    });

    test('starts despite a syntax error in an included file, and keeps the rejected version', async () => {
      const base = join(one.dataDir, 'postgresql.base.conf');
      const original = await readFile(base, 'utf8');
      await appendFile(base, 'this is no setting\n');
      await one.server.stop('fast', never);
      try {
        await one.server.start(primary(), 1, never);
        expect(await readFile(`${base}.slotkeeper-rejected`, 'utf8')).toContain('this is no setting');
        await expect(one.server.configure(primary(), never)).rejects.toThrow(/postgresql.base.conf/);
      } finally {
        await writeFile(base, original);
      }
      expect(await one.server.configure(primary(), never)).toEqual(new Map());
    });

    test('reverts only the invalid file, and still reports it after another start', async () => {
      const base = join(one.dataDir, 'postgresql.base.conf');
      const original = await readFile(base, 'utf8');
      const plan = { ...primary(), hba: ['host all dismissed all reject', ...(primary().hba ?? [])] };
      await one.server.stop('fast', never);
      await appendFile(base, 'this is no setting\n');
      try {
        await one.server.start(plan, 1, never);
        expect.soft(await readFile(join(one.dataDir, 'pg_hba.conf'), 'utf8')).toContain('dismissed');
        await one.server.stop('fast', never);
        await one.server.start(plan, 1, never);
        await expect(one.server.configure(plan, never)).rejects.toThrow(/postgresql.base.conf/);
      } finally {
        await writeFile(base, original);
      }
    });

    test('keeps TLS with its former key until a new key is valid', async () => {
      const authority = makeAuthority(one.home, 'test');
      const { cert, key } = authority.issue('one');
      const { uid, gid } = await stat(one.dataDir);
      for (const [name, text] of Object.entries({
        'server.crt': cert,
        'server.key': key,
        'new.key': authority.issue('other').key,
      })) {
        await writeFile(join(one.dataDir, name), text, { mode: 0o600 });
        await chown(join(one.dataDir, name), uid, gid);
      }
      await one.server.configure(primary({ ssl: 'on' }), never);
      const plan = primary({ ssl: 'on', ssl_key_file: 'new.key' });
      await expect(one.server.configure(plan, never)).rejects.toThrow('is not the key of ssl_cert_file');
      await one.server.stop('immediate', never);
      expect([...(await one.server.start(plan, 1, never))]).toEqual([
        ['ssl_key_file', { from: 'server.key', to: 'new.key' }],
      ]);
      await writeFile(join(one.dataDir, 'new.key'), key);
      await one.query('select pg_reload_conf()');
      expect(await one.server.configure(plan, never)).toEqual(new Map());
    });

    test('is recognized as stopping', async () => {
      const local = localOf(one);
      const session = one.query('select pg_sleep(100)').catch(() => null);
      const sleeping = `select from pg_stat_activity where wait_event = 'PgSleep'`;
      await eventually(async () => (await one.query(sleeping)).length > 0, { what: 'a session' });
      process.kill(Number.parseInt(await readFile(join(one.dataDir, 'postmaster.pid'), 'utf8'), 10), 'SIGTERM');
      await eventually(
        () =>
          one.query('select').then(
            () => false,
            () => true,
          ),
        { what: 'the shutdown' },
      );
      try {
        const failure = (await local.look(never).catch((error: unknown) => error)) as ServerError;
        expect(await probeServer(one.dataDir, one.settings, failure)).toMatchObject({ trouble: 'stopping' });
      } finally {
        await local.close();
        await one.server.restart(primary(), never);
        await session;
      }
    });
  });

  describe('a standby', () => {
    const copySlot = async (more = {}): Promise<number> => {
      const local = localOf(two, more);
      const slots = [{ name: 'orders', database: 'postgres', plugin: 'test_decoding' }];
      try {
        return (await local.copySlots({ primaryUrl: one.url, slots, replace: ['orders'] }, never)).copied.length;
      } finally {
        await local.close();
      }
    };
    beforeEach(async () => {
      await two.server.stop('fast', never);
      await two.server.start(standby(), null, never);
    });

    test('does not apply pending settings in a restart for a slot', async () => {
      await two.server.configure(standby(tooLarge), never);
      expect(await copySlot()).toBe(1);
      expect(await show(two, 'shared_buffers')).toBe('16MB');
      const pending = await two.server.configure(standby(tooLarge), never);
      expect([...pending.keys()]).toEqual(['huge_pages', 'shared_buffers']);
    });

    test('keeps its settings if Patroni rewrites postgresql.conf during a restart for a slot', async () => {
      const binDir = await sandbox.makeFolder('rewriting', 'server');
      const conf = join(two.dataDir, 'postgresql.conf');
      const wrapper = `#!/bin/sh
case "$*" in *' -C '*) exec ${postgres.binDir}/postgres "$@";; esac
cp ${conf} ${binDir}/kept && : > ${conf}
{ until grep -q '^ready' ${two.dataDir}/postmaster.pid; do sleep 0.01; done; cat ${binDir}/kept > ${conf}; kill -HUP $$; } 2> /dev/null &
exec ${postgres.binDir}/postgres "$@"
`;
      await writeFile(join(binDir, 'postgres'), wrapper, { mode: 0o755 });
      await symlink(join(postgres.binDir, 'pg_ctl'), join(binDir, 'pg_ctl'));
      const settings = `select name, setting, pending_restart from pg_settings where context in ('postmaster', 'sighup')`;
      const before = await two.query(settings);
      expect(await copySlot({ isBesidePatroni: true, control: { kind: 'pg_ctl', binDir, logFile: null } })).toBe(1);
      await expect.poll(() => two.query(settings), { timeout: 10_000 }).toEqual(before);
      expect(await readFile(join(two.dataDir, 'postgresql.auto.conf'), 'utf8')).not.toContain('shared_buffers');
    });

    test.each([
      ['pg_hba.conf', 'host all all all trsut', /of pg_hba.conf is invalid/],
      ['postgresql.conf', 'work_mem = lots', /postgresql.conf is invalid/],
      ['postgresql.conf', 'ssl = on', /ssl_cert_file/],
    ])('is not stopped for a slot while %s contains "%s"', async (file, line, why) => {
      await appendFile(join(two.dataDir, file), `${line}\n`);
      await expect(copySlot()).rejects.toThrow(why);
      expect(await show(two, 'in_hot_standby')).toBe('on');
    });

    test('keeps its last working settings through a reinit', async () => {
      await two.server.stop('fast', never);
      await two.server.removeData(never);
      await two.server.clone(upstreamOf(one), one.url, never);
      await two.server.start(standby(tooLarge), null, never);
      expect(await show(two, 'shared_buffers')).toBe('16MB');
      expect(await show(two, 'in_hot_standby')).toBe('on');
    });

    test('inherits neither the last valid pg_hba.conf nor the pinned settings of its source', async () => {
      await two.server.configure({ ...standby(), hba: ['host all guest all reject', ...(standby().hba ?? [])] }, never);
      await two.server.stop('fast', never);
      await two.server.removeData(never);
      const source = dataDirectory(one.dataDir);
      await pinSettings(source, 'fallback', new Map([['shared_buffers', '17MB']]));
      await two.server.clone(upstreamOf(one), one.url, never).finally(() => unpinSettings(source, 'fallback'));
      expect.soft(await readFile(join(two.dataDir, 'postgresql.auto.conf'), 'utf8')).not.toContain('17MB');
      await two.server.start({ ...standby(), hba: ['host all all all trsut'] }, null, never);
      expect(await readFile(join(two.dataDir, 'pg_hba.conf'), 'utf8')).toContain('guest');
    });

    test('stays a standby when standby.signal was deleted', async () => {
      await rm(join(two.dataDir, 'standby.signal'));
      await expect(copySlot()).rejects.toThrow('standby.signal is missing');
      await two.server.restart(standby(), never);
      expect(await show(two, 'in_hot_standby')).toBe('on');
    });
  });
});
