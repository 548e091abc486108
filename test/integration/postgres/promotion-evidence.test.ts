import { once } from 'node:events';
import {
  appendFile,
  chmod,
  copyFile,
  readFile,
  rename,
  rm,
  symlink,
  truncate,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname, join, relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { ConsumerLogin, LoginsToCheck } from '../../../src/domain/consumer-login.ts';
import { parseLsn } from '../../../src/domain/lsn.ts';
import type { ServerLook } from '../../../src/domain/server.ts';
import { askServer } from '../../../src/postgres/monitor/ask-server.ts';
import { openFiles } from '../../../src/slots/postgres/sql/open-catalogs.ts';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { makeAuthority } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { oneInCi } from '../../support/extent.ts';
import { Proxy } from '../../support/proxy.ts';
import { systemClock } from '../../support/system-clock.ts';
import { eachPostgres, localServer, never, superuser } from './servers.ts';

const tested = oneInCi('last', await eachPostgres());

describe.each(tested)('the evidence for a promotion on PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let standby: PostgresServer;

  /** A new adapter has no earlier results. */
  const lookAt = async (
    server: PostgresServer,
    isChecked: (look: ServerLook) => boolean,
    published: readonly ConsumerLogin[] = [],
    asPrimary: Omit<LoginsToCheck, 'published'> = {},
  ): Promise<ServerLook> => {
    const adapter = localServer(server);
    const checked = async (): Promise<ServerLook | false> => {
      const look = await adapter.look(never, undefined, { published, ...asPrimary });
      return isChecked(look) && look;
    };
    return eventually(checked, { what: `the check of ${server.name}` }).finally(() => adapter.close());
  };
  const untilObstacles = (expected: unknown) =>
    lookAt(standby, (look) => isDeepStrictEqual(look.promotionObstacles, expected));
  const obstacles = async () => (await lookAt(standby, (look) => 'promotionObstacles' in look)).promotionObstacles;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await startPrimary(sandbox, { name: 'one', postgres });
    await primary.query('create role readers; create role cdc login replication in role readers; create role gone');
    standby = await startStandby(sandbox, { name: 'two', postgres, upstream: primary });
  });
  afterAll(() => sandbox.close());

  describe("a consumer's login", () => {
    const login = { slot: 'orders', role: 'cdc', database: 'postgres', address: '127.0.0.1', isTls: false };
    const own = 'local all postgres trust\nhost all postgres all trust\nhost replication postgres all trust\n';
    const hbaFile = (): string => join(standby.dataDir, 'pg_hba.conf');
    const reload = async (): Promise<void> => {
      const [before] = await standby.query<{ at: string }>('select pg_conf_load_time()::text as at, pg_reload_conf()');
      const isLater = 'select where pg_conf_load_time() > $1::timestamptz';
      await eventually(async () => (await standby.query(isLater, [before?.at])).length > 0, { what: 'the reload' });
    };
    const load = (rules: string): Promise<void> => writeFile(hbaFile(), `${own}${rules}\n`).then(reload);
    const judged = async (
      over: Partial<ConsumerLogin> = {},
      asPrimary: Omit<LoginsToCheck, 'published'> = {},
    ): Promise<string> => {
      const look = await lookAt(
        standby,
        (seen) => 'loginRefusals' in seen,
        [{ ...login, method: 'trust', ...over }],
        asPrimary,
      );
      return look.loginRefusals?.[0]?.by ?? (look.unmadeChecks === undefined ? 'admitted' : 'not checked');
    };
    const asConsumer = (server: PostgresServer): pg.Client =>
      new pg.Client({
        host: server.host,
        port: server.port,
        user: 'cdc',
        database: 'postgres',
        replication: 'database',
      } as pg.ClientConfig);
    const logsIn = (): Promise<boolean> => {
      const client = asConsumer(standby);
      return client.connect().then(
        () => client.end().then(() => true),
        () => false,
      );
    };

    test('is reported by the primary while the consumer streams', async () => {
      await primary.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
      const client = asConsumer(primary).on('error', () => undefined);
      await client.connect();
      const streaming = client.query('START_REPLICATION SLOT orders LOGICAL 0/0').catch(() => undefined);
      const look = await lookAt(primary, (seen) => (seen.consumerLogins?.length ?? 0) > 0);
      expect(look.consumerLogins).toEqual([{ ...login, method: 'trust' }]);
      await client.end();
      await streaming;
    });

    test.each([
      ['host all all 127.0.0.1/32 trust', 'admitted'],
      ['host postgres cdc 127.0.0.0 255.0.0.0 trust', 'admitted'],
      ['hostnossl other,postgres +readers all trust', 'admitted'],
      ['host all +gone all reject\nhost all all ::1/128 reject\nhost all cdc 0.0.0.0/0 trust', 'admitted'],
      ['host replication cdc all trust', 'pg_hba'],
      ['host sameuser cdc all trust\nhost samerole cdc all trust', 'pg_hba'],
      ['host all cdc 10.0.0.0/8 trust\nlocal all cdc trust', 'pg_hba'],
      ['hostssl all cdc all trust', 'pg_hba'],
      ['host all cdc all reject\nhost all all all trust', 'pg_hba'],
      ['host "all" cdc all trust\nhost all "all" all trust\nhost all "+readers" all trust', 'pg_hba'],
      ['host "all" all all reject # "all"\nhost "other db", "postgres" "all",all all trust', 'admitted'],
      ['hostnogssenc all cdc all reject\nhost all all all trust', 'pg_hba'],
      ['hostgssenc all cdc all reject\nhostnogssenc all all 127.0.0.0/8 trust', 'admitted'],
      ['host all cdc all md5', 'password'],
      ['host all cdc all trust\nhost all all 10.0.0.1 trust', 'pg_hba_errors'],
    ])('is judged as PostgreSQL judges it: %j', async (rules, verdict) => {
      await load(rules);
      expect([await judged(), await logsIn()]).toEqual([verdict, verdict === 'admitted']);
      await load(verdict === 'admitted' ? '' : 'host all all all trust');
      const asList = verdict.startsWith('pg_hba') ? 'pg_hba_primary' : verdict;
      expect(await judged({}, { hbaAsPrimary: rules.split('\n') })).toBe(asList);
      await load('');
    });

    test('is not checked where a host name decides, and needs more than a rule', async () => {
      await load('host all cdc localhost trust\nhost all all all trust');
      expect(await judged()).toBe('not checked');
      expect(await judged({ role: 'gone' })).toBe('role');
      expect(await judged({ address: '10.0.0.7' })).toBe('listen_addresses');
      expect(await judged({ isTls: true })).toBe('ssl');
      expect(
        await judged({ isTls: true }, { hbaAsPrimary: ['hostssl all all all trust'], hasTlsAsPrimary: true }),
      ).toBe('admitted');
      expect(await judged({}, { hbaAsPrimary: ['include other.conf'] })).toBe('not checked');
      expect(await judged({ isGss: true }, { hbaAsPrimary: ['hostnogssenc all all all trust'] })).toBe(
        'pg_hba_primary',
      );
      await writeFile(hbaFile(), `${own}local all cdc peer\n`);
      expect(await judged({ address: null })).toBe('method');
      await load('local all cdc peer map=consumers');
      expect(await judged({ address: null, method: 'peer' })).toBe('not checked');
    });

    test('is refused by SCRAM if its password is an MD5 hash', async () => {
      await primary.query(`create role old login replication password 'md5${'0'.repeat(32)}'`);
      await standby.untilReplayed(primary);
      await writeFile(hbaFile(), `${own}host all old all scram-sha-256\n`);
      expect(await judged({ role: 'old', method: 'md5' })).toBe('md5');
    });

    test('is of no use with a wal_sender_timeout of milliseconds', async () => {
      await load('host all cdc all trust');
      for (const [timeout, verdict] of [
        ['5ms', 'wal_sender_timeout'],
        ['0', 'admitted'],
        ['1min', 'admitted'],
      ] as const) {
        await standby.alterSystem({ wal_sender_timeout: timeout });
        expect(await judged()).toBe(verdict);
      }
    });

    /** The server compares the time of a change with that of the reload in whole seconds. */
    const changeLater = async (file: string, text: string): Promise<void> => {
      const nextSecond = Math.floor(Date.now() / 1_000) + 1.1;
      await eventually(() => Date.now() / 1_000 > nextSecond, { what: 'the next second' });
      await writeFile(file, text);
      await utimes(file, 0, 0);
    };

    test('is not admitted until a changed file is loaded, whatever its time of modification', async () => {
      const included = join(standby.dataDir, 'consumers.conf');
      await writeFile(included, '');
      await load(postgres.major >= 16 ? 'include consumers.conf' : '');
      await changeLater(postgres.major >= 16 ? included : hbaFile(), `${own}host all cdc all trust\n`);
      expect([await judged(), await logsIn()]).toEqual(['pg_hba_changed', false]);
      await reload();
      expect([await judged(), await logsIn()]).toEqual(['admitted', true]);
    });

    test('stays admitted while the file and the rules in effect both admit it, also for the next agent', async () => {
      const rules = 'host all cdc all trust';
      await load(rules);
      const adapter = localServer(standby, { clock: { ...systemClock, monotonicMs: () => 100 * performance.now() } });
      onTestFinished(() => adapter.close());
      // A further login, which the role refuses, shows that the check has run again.
      const lookWith = (slot: string): Promise<ServerLook> => {
        const published = [
          { ...login, method: 'trust' },
          { ...login, slot, role: 'gone', method: 'trust' },
        ];
        const checked = async () => {
          const look = await adapter.look(never, undefined, { published });
          return look.loginRefusals?.at(-1)?.login.slot === slot && look;
        };
        return eventually(checked, { what: 'the check' });
      };
      const { loadedHba } = await lookWith('first');
      await changeLater(hbaFile(), `${own}host all other all reject\n${rules}\n`);
      expect((await lookWith('second')).loginRefusals).toMatchObject([{ by: 'role' }]);
      await writeFile(hbaFile(), `# A comment.\n${own}${rules}\n`);
      await chmod(hbaFile(), 0o600);
      expect(await judged()).toBe('pg_hba_changed');
      await adapter.writeLedger({ ...(await adapter.readLedger()), loadedHba: loadedHba! });
      expect(await judged()).toBe('admitted');
      await load('');
      await changeLater(hbaFile(), `${own}${rules}\n`);
      expect([await judged(), await logsIn()]).toEqual(['pg_hba_changed', false]);
    });

    test('stays refused until the reload, also for an agent that is not a superuser', async () => {
      await primary.query(`create role keeper login replication in role pg_monitor;
        grant select on pg_file_settings, pg_hba_file_rules to keeper;
        grant execute on function pg_show_all_file_settings(), pg_hba_file_rules() to keeper`);
      await standby.untilReplayed(primary);
      const forAgent = 'host all,replication keeper all trust';
      await load(forAgent);
      const adapter = localServer(standby, { credentials: { ...superuser, user: 'keeper' } });
      onTestFinished(() => adapter.close());
      const refusalsOf = async (...slots: string[]): Promise<number | undefined> => {
        const logins = slots.map((slot, at) => ({ ...login, slot, role: at === 0 ? 'cdc' : 'gone', method: 'trust' }));
        return (await adapter.look(never, undefined, { published: logins })).loginRefusals?.length;
      };
      await eventually(async () => (await refusalsOf('orders')) === 1, { what: 'the refusal' });
      await writeFile(hbaFile(), `${own}${forAgent}\nhost all cdc all trust\n`);
      // The second login shows that the check has run again.
      await eventually(async () => (await refusalsOf('orders', 'users')) === 2, { what: 'both refusals' });
      await reload();
      await eventually(async () => (await refusalsOf('orders')) === 0, { what: 'the admission' });
    });

    test('needs TLS that the server has loaded, not only the setting', async () => {
      await load('host all cdc all trust');
      const { cert, key } = makeAuthority(standby.home, 'test').issue('two');
      const keyFile = join(standby.dataDir, 'server.key');
      await Promise.all([writeOwned(join(standby.dataDir, 'server.crt'), cert), writeOwned(keyFile, key)]);
      await chmod(keyFile, 0o644);
      await standby.alterSystem({ ssl: true });
      expect(await judged({ isTls: true })).toBe('ssl');
      await chmod(keyFile, 0o600);
      await reload();
      expect(await judged({ isTls: true })).toBe('admitted');
      expect(await standby.logTail(20)).not.toMatch(/could not (accept SSL|receive data)|startup packet/);
      await standby.alterSystem({ ssl: null });
    });

    test('needs an address that the server has bound, not only the setting', async () => {
      await standby.stop();
      // That address is reserved for documentation, so the server cannot bind it.
      await appendFile(join(standby.dataDir, 'postgresql.auto.conf'), `listen_addresses = '127.0.0.1,192.0.2.1'\n`);
      await standby.start();
      expect(await standby.query('show listen_addresses')).toEqual([{ listen_addresses: '127.0.0.1,192.0.2.1' }]);
      expect(await judged({ address: '192.0.2.7' })).toBe('listen_addresses');
    });

    test("takes no other program's socket on that port for the server's", async () => {
      // An address in this form does not count as loopback.
      const proxy = createServer().listen(standby.port, '::ffff:127.0.0.2');
      onTestFinished(() => void proxy.close());
      await once(proxy, 'listening');
      expect(await judged({ address: '192.0.2.7' })).toBe('listen_addresses');
    });
  });

  describe('an obstacle to the promotion', () => {
    test('is not found on a sound standby, also while its replay is paused', async () => {
      await standby.query('select pg_wal_replay_pause()');
      expect(await obstacles()).toEqual([]);
      await standby.query('select pg_wal_replay_resume()');
    });

    test('is a file or folder that is missing or not accessible', async () => {
      const [folder, signal] = [join(standby.dataDir, 'pg_twophase'), join(standby.dataDir, 'standby.signal')];
      await chmod(folder, 0o500);
      await untilObstacles([{ kind: 'denied', path: 'pg_twophase' }]);
      await chmod(folder, 0o700);
      await rename(signal, `${signal}.away`);
      await untilObstacles([{ kind: 'missing', path: 'standby.signal' }]);
      await rename(`${signal}.away`, signal);
      expect(await obstacles()).toEqual([]);
    });

    test('is the folder of a physical slot that is not accessible, but not one that is missing', async () => {
      const [folder, away] = [join(standby.dataDir, 'pg_replslot/spare'), join(standby.dataDir, 'spare')];
      await standby.ensurePhysicalSlot('spare');
      await chmod(folder, 0o300);
      await untilObstacles([{ kind: 'denied', path: 'pg_replslot/spare' }]);
      await chmod(folder, 0o700);
      await rename(folder, away);
      expect(await obstacles()).toEqual([]);
      await rename(away, folder);
      await standby.query(`select pg_drop_replication_slot('spare')`);
    });

    test('is a tablespace that is not accessible or not mounted', async () => {
      const folder = await sandbox.makeFolder('space', 'server');
      const [link, version] = [join(standby.dataDir, 'pg_tblspc/99999'), join(folder, `PG_${postgres.major}_1`)];
      await symlink(folder, link);
      onTestFinished(() => rm(link));
      await untilObstacles([{ kind: 'missing', path: 'pg_tblspc/99999' }]);
      await run('cp', ['-a', join(standby.dataDir, 'pg_twophase'), version]);
      expect(await obstacles()).toEqual([]);
      await rm(link);
      await symlink(relative(dirname(link), folder), link);
      expect(await obstacles()).toEqual([]);
      await chmod(version, 0o500);
      await untilObstacles([{ kind: 'denied', path: 'pg_tblspc/99999' }]);
    });

    test('is a program that only another group may execute', async () => {
      const program = join(standby.home, 'finish');
      await writeFile(program, '#!/bin/sh\n');
      await chmod(program, 0o050);
      await standby.alterSystem({ recovery_end_command: program });
      await untilObstacles([{ kind: 'command', setting: 'recovery_end_command', program }]);
      await chmod(program, 0o755);
      expect(await obstacles()).toEqual([]);
    });

    test('is unknown while the check keeps failing', async () => {
      const folder = join(standby.dataDir, 'pg_twophase');
      await rename(folder, `${folder}.away`);
      await symlink(folder, folder);
      const adapter = localServer(standby, { clock: { ...systemClock, monotonicMs: () => 20 * performance.now() } });
      onTestFinished(async () => {
        await adapter.close();
        await rm(folder);
        await rename(`${folder}.away`, folder);
      });
      await expect
        .poll(async () => (await adapter.look(never)).unmadeChecks, { timeout: 20_000 })
        .toEqual([{ subject: 'promotion', cause: 'keeps_failing', why: expect.stringContaining('ELOOP') as string }]);
    });

    test.each([
      ['no-such-program --secret', 'no-such-program'],
      ['./PG_VERSION', './PG_VERSION'],
      ['env A=1 no-such-program', 'no-such-program'],
      ['env -i true', null],
      ['PATH=/bin true', null],
      ['no-such-program || true', null],
      ['exit 0', null],
      ['touch done', null],
    ])('is a recovery_end_command that cannot be executed: %s', async (command, program) => {
      await standby.alterSystem({ recovery_end_command: command });
      const expected = program === null ? [] : [{ kind: 'command', setting: 'recovery_end_command', program }];
      await expect.poll(obstacles, { timeout: 20_000 }).toEqual(expected);
    });

    test('is a missing recovery program, also if the server has no PATH', async () => {
      await standby.alterSystem({ recovery_end_command: 'no-such-program' });
      await standby.stop();
      await standby.launch([], { PATH: undefined });
      await standby.untilReady();
      await untilObstacles([{ kind: 'command', setting: 'recovery_end_command', program: 'no-such-program' }]);
      await standby.alterSystem({ recovery_end_command: 'touch done' });
      await untilObstacles([]);
    });

    test('is a recovery target that has not been reached', async () => {
      const restartWith = async (target: string | null): Promise<void> => {
        await standby.alterSystem({ recovery_target_lsn: target });
        await standby.stop();
        await standby.start();
      };
      await restartWith('FF/0');
      const expected = { kind: 'recovery_target', setting: 'recovery_target_lsn', isPaused: false };
      expect(await obstacles()).toEqual(postgres.major >= 13 ? [expected] : []);
      await restartWith(null);
    });

    // Before 14, such a standby shuts down instead of pausing.
    test.each(postgres.major >= 14 ? ['max_connections', 'max_locks_per_transaction'] : [])(
      "is a %s below the primary's",
      async (setting) => {
        const [{ value } = { value: 0 }] = await standby.query<{ value: number }>(
          'select current_setting($1)::int as value',
          [setting],
        );
        await primary.alterSystem({ [setting]: value + 5 });
        await primary.stop();
        await primary.start();
        await expect
          .poll(obstacles, { timeout: 30_000 })
          .toEqual([{ kind: 'limit', setting, value, needed: value + 5 }]);
        await standby.alterSystem({ [setting]: value + 5 });
        await standby.stop();
        await standby.start();
        expect(await obstacles()).toEqual([]);
      },
    );
  });

  test('a plugin that does not load is found without crashing the standby', async () => {
    const [library] = await primary.query<{ path: string }>(
      `select setting || '/test_decoding.so' as path from pg_config where name = 'PKGLIBDIR'`,
    );
    const copy = join(standby.home, 'test_decoding.so');
    await standby.alterSystem({ dynamic_library_path: `${standby.home}:$libdir` });
    await standby.stop();
    await run('cp', ['-a', join(primary.dataDir, 'pg_replslot', 'orders'), join(standby.dataDir, 'pg_replslot')]);
    await standby.start();
    const broken = async () => (await lookAt(standby, () => true)).brokenPlugins?.get('test_decoding');
    await copyFile(library!.path, copy);
    expect(await broken()).toBeUndefined();
    await truncate(copy, 4_096);
    expect(await broken()).toBe(`${copy} is truncated`);
    await copyFile(library!.path.replace('test_decoding', 'plpgsql'), copy);
    expect(await broken()).toBe(`${copy} is not an output plugin`);
    await writeFile(copy, 'This is not a library. '.repeat(100));
    expect(await broken()).toContain('invalid ELF header');
    expect(await standby.logTail(100)).not.toContain('terminated by signal');
  });

  test("a column's type whose library does not load is found without crashing the standby", async () => {
    const [seg] = await primary.query<{ path: string }>(
      `select setting || '/seg.so' as path from pg_config where name = 'PKGLIBDIR'`,
    );
    // Only this session finds the library on the primary. The standby looks in its own folder.
    await copyFile(seg!.path, join(primary.home, 'shapes.so'));
    await primary.query(`
      set dynamic_library_path = '${primary.home}:$libdir';
      create type shape;
      create function shape_in(cstring) returns shape as 'shapes', 'seg_in' language c strict immutable;
      create function shape_out(shape) returns cstring as 'shapes', 'seg_out' language c strict immutable;
      create type shape (internallength = 12, input = shape_in, output = shape_out);
      create domain shapes as shape[];
      create type drawing as (parts shapes);
      create unlogged table sketches (drawing drawing)`);
    const unloadable = async (change: string) => {
      await primary.query(change);
      await standby.untilReplayed(primary);
      return (await lookAt(standby, () => true)).unloadableTypes;
    };
    expect(await unloadable('select')).toBeUndefined();

    const missing = {
      database: 'postgres',
      type: 'public.shape',
      message: expect.stringContaining('"shapes"') as string,
    };
    expect(await unloadable('create table plans (id int primary key, drawing drawing)')).toEqual([
      { ...missing, isPublished: false },
    ]);
    expect(await unloadable('create publication plans for table plans')).toEqual([{ ...missing, isPublished: true }]);

    const installed = join(standby.home, 'shapes.so');
    await copyFile(seg!.path, installed);
    await truncate(installed, 4_096);
    expect(await unloadable('select')).toMatchObject([{ message: `${installed} is truncated` }]);
    await copyFile(seg!.path.replace('seg.so', 'plpgsql.so'), installed);
    expect(await unloadable('select')).toMatchObject([{ message: expect.stringContaining('seg_in') as string }]);
    await copyFile(seg!.path, installed);
    expect(await unloadable('select')).toBeUndefined();
    expect(await standby.logTail(100)).not.toContain('terminated by signal');
  });

  test('a database that admits no new session is an obstacle, although an old session works', async () => {
    const adapter = localServer(standby);
    const session = new pg.Client({ host: standby.host, port: standby.port, user: 'postgres', database: 'postgres' });
    await session.connect();
    const preload = async (library: string): Promise<void> => {
      await session.query(
        library === ''
          ? 'alter system reset local_preload_libraries'
          : `alter system set local_preload_libraries = ${library}`,
      );
      await session.query('select pg_reload_conf()');
    };
    onTestFinished(() => Promise.all([adapter.close(), session.end()]).then(() => undefined));
    const found = async () => (await adapter.look(never)).promotionObstacles;
    await expect.poll(found, { timeout: 20_000 }).toEqual([]);
    await preload('missing');
    await expect.poll(found, { timeout: 60_000 }).toMatchObject([{ kind: 'catalogs', database: 'postgres' }]);
    await preload('');
    await expect.poll(found, { timeout: 60_000 }).toEqual([]);
  });

  test.each([
    ['database postgres', 'default_transaction_isolation = serializable', undefined],
    ['role postgres', 'default_transaction_isolation = serializable', undefined],
    ['role postgres in database postgres', 'local_preload_libraries = missing', 'not_possible'],
  ])('a default that stops no consumer after the promotion is no obstacle: %s, %s', async (owner, setting, cause) => {
    await primary.withClient(async (session) => {
      await session.query(`alter ${owner} set ${setting}`);
      const adapter = localServer(standby);
      try {
        const [{ end } = { end: '' }] = (await session.query<{ end: string }>('select pg_current_wal_lsn() as end'))
          .rows;
        await eventually(async () => (await adapter.look(never)).replayedLsn! >= parseLsn(end)!, { what: 'replay' });
        const look = await lookAt(standby, (seen) => 'promotionObstacles' in seen);
        expect([look.promotionObstacles, look.unmadeChecks?.[0]?.cause]).toEqual([[], cause]);
      } finally {
        await Promise.all([adapter.close(), session.query(`alter ${owner} reset all`)]);
      }
    });
    await eventually(() => standby.query('select'), { what: 'the former defaults' });
  });

  test('catalogs count as not checked if pg_hba.conf admits no new session', async () => {
    const [adapter, file] = [localServer(standby), join(standby.dataDir, 'pg_hba.conf')];
    onTestFinished(() => adapter.close());
    await expect.poll(async () => (await adapter.look(never)).promotionObstacles, { timeout: 20_000 }).toEqual([]);
    const rules = await readFile(file);
    await standby.withClient(async (session) => {
      const load = (text: string | Buffer) =>
        writeFile(file, text).then(() => session.query('select pg_reload_conf()'));
      await load('host all all all reject\n');
      await expect
        .poll(async () => (await adapter.look(never)).unmadeChecks, { timeout: 60_000 })
        .toContainEqual({
          subject: 'promotion',
          cause: 'not_possible',
          why: expect.stringContaining('pg_hba.conf') as string,
        });
      await load(rules);
    });
    await eventually(() => standby.query('select'), { what: 'the former rules' });
  });

  test('the login is repeated once the name means another database, or the database has other settings', async () => {
    const stampAfter = async (...statements: string[]) => {
      for (const statement of statements) await primary.query(statement);
      const { text, values, read } = openFiles('shop', ['PG_VERSION', 'absent']);
      const { stamp, missing } = read(await primary.query(text, values));
      expect(missing).toEqual(['absent']);
      return stamp;
    };
    const first = await stampAfter('create database shop');
    expect(await stampAfter()).toBe(first);
    const stamps = [
      first,
      await stampAfter('alter database shop rename to former', 'create database shop'),
      await stampAfter(`alter database shop set session_preload_libraries = 'audit'`),
      await stampAfter('alter database shop allow_connections false'),
    ];
    expect(new Set(stamps).size).toBe(4);
  });

  test('a reserve for the WAL skip is known to be ignored with an option, or with an error in a file', async () => {
    const isIgnored = async () => (await lookAt(standby, () => true)).ignoresWalReserve;
    await standby.alterSystem({ max_slot_wal_keep_size: '1GB' });
    expect(await isIgnored()).toBeUndefined();
    const file = join(standby.dataDir, 'postgresql.conf');
    const text = await readFile(file, 'utf8');
    await appendFile(file, 'no_such_setting = 1\n');
    await lookAt(standby, (look) => look.ignoresWalReserve === true);
    await writeFile(file, text);
    await standby.stop();
    await standby.launch(['-c', 'wal_keep_size=16MB']);
    await standby.untilReady();
    await lookAt(standby, (look) => look.ignoresWalReserve === true);
  });

  test('a skip that would cost a slot is omitted if the reserve cannot be written', async () => {
    const file = join(primary.dataDir, 'postgresql.auto.conf');
    await primary.query(`select pg_create_logical_replication_slot('near', 'pgoutput')`);
    await primary.alterSystem({ max_slot_wal_keep_size: '64MB', wal_keep_size: '0' });
    await chmod(file, 0);
    const adapter = localServer(primary);
    onTestFinished(async () => {
      await adapter.close();
      await chmod(file, 0o600);
    });
    const end = (await adapter.look(never)).currentLsn!;
    await expect(adapter.passPositions(end + 2n ** 27n, never)).rejects.toThrow('the WAL skip would invalidate slot');
    await adapter.passPositions(end + 2n ** 24n, never);
    expect((await adapter.look(never)).currentLsn).toBeGreaterThan(end);
  });

  test("a catalog of a slot's database that the server cannot open is an obstacle", async () => {
    const [catalog] = await primary.query<{ path: string }>(
      `select pg_relation_filepath('pg_publication_rel') as path`,
    );
    await chmod(join(standby.dataDir, catalog!.path), 0);
    const { promotionObstacles } = await lookAt(standby, (look) => (look.promotionObstacles?.length ?? 0) > 0);
    expect(promotionObstacles).toEqual([
      { kind: 'catalogs', database: 'postgres', message: expect.stringContaining(catalog!.path) as string },
    ]);
  });

  test('a primary is recognized although the login and the queries take more than a second', async () => {
    const proxy = await Proxy.to({ host: '127.0.0.1', port: primary.port });
    onTestFinished(() => proxy.close());
    proxy.delay(400, 'to client');
    const answer = () => askServer({ ...proxy.address, database: 'postgres' }, superuser, never);
    await expect
      .poll(answer, { timeout: 20_000 })
      .toEqual({ kind: 'primary', systemIdentifier: expect.stringMatching(/^\d+$/) as string });
    proxy.blackHole();
    expect(await answer()).toEqual({ kind: 'mute' });
  });

  test('a primary in a smart shutdown still counts as running', async () => {
    await primary.withClient(async () => {
      signalProcess((await primary.postmasterPid())!, 'SIGTERM');
      const answer = () => askServer({ host: '127.0.0.1', port: primary.port, database: 'postgres' }, superuser, never);
      await expect.poll(answer, { timeout: 20_000 }).toEqual({ kind: 'error' });
    });
  });
});
