import { execFileSync } from 'node:child_process';
import { chmod, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalServer } from '../../../src/postgres/port.ts';
import { serverControl } from '../../../src/postgres/control/control.ts';
import { dataDirectory, postmasterPid } from '../../../src/postgres/files/data-directory.ts';
import { type CommandLine, type ControlSettings, defaultTimeouts } from '../../../src/postgres/settings.ts';
import { startEnvironmentOf } from '../../../src/postgres/control/start-environment.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { asServerUser, serverUser } from '../../sandbox/server-user.ts';
import { systemClock } from '../../support/system-clock.ts';
import { localServer, never, postgresUnderTest } from './servers.ts';

const oddName = 'a b $libdir $(exit) `exit` "c" \\';

describe.each(await postgresUnderTest())('stopping and starting PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let server: LocalServer;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await startPrimary(sandbox, { name: 'one', postgres });
    server = localServer(primary);
  });
  afterAll(async () => {
    await server.close();
    await sandbox.close();
  });

  const controlBy = (settings: ControlSettings) =>
    serverControl(settings, dataDirectory(primary.dataDir), defaultTimeouts, systemClock);

  test('by the agent, with the options that it had as text, and as its owner', async () => {
    const control = controlBy({ kind: 'pg_ctl', binDir: postgres.binDir, logFile: null });
    const directory = dataDirectory(primary.dataDir);
    await control.stop();
    expect(await postmasterPid(directory)).toBeNull();
    await control.start(null);
    const pid = await postmasterPid(directory);
    expect(pid).not.toBeNull();
    expect((await server.look(never)).role).toBe('primary');
    // The sandbox gives no options but the directory; a person, or a package's start script, may.
    const user = serverUser();
    const asOwner =
      user === undefined ? [] : ['setpriv', `--reuid=${user.uid}`, `--regid=${user.gid}`, '--clear-groups'];
    const pgCtl = [...asOwner, join(postgres.binDir, 'pg_ctl'), '-D', primary.dataDir] as unknown as [
      string,
      ...string[],
    ];
    const byHand = controlBy({
      kind: 'commands',
      stop: [...pgCtl, 'stop', '-m', 'fast'],
      start: [
        ...pgCtl,
        'start',
        '-w',
        '-l',
        join(primary.home, 'byhand.log'),
        '-o',
        `-c max_wal_senders=7 -c 'cluster_name=${oddName}'`,
      ],
    });
    await byHand.stop();
    await byHand.start(null);
    expect((await server.look(never)).settings.maxWalSenders).toBe(7);
    expect(await control.obstacle(null, never)).toBeNull();
    await control.stop();
    await control.start(null);
    expect((await server.look(never)).settings.maxWalSenders).toBe(7);
    expect(await primary.query('show cluster_name')).toEqual([{ cluster_name: oddName }]);
    expect((await readFile(join(primary.dataDir, 'postmaster.opts'), 'utf8')).match(/"-D"/g)).toHaveLength(1);
  });

  test('a start that would fail is found while the server runs', async () => {
    const obstacle = (binDir = postgres.binDir): Promise<string | null> =>
      controlBy({ kind: 'pg_ctl', binDir, logFile: null }).obstacle(null, never);
    expect(await obstacle('/nonexistent')).toMatch(/^\/nonexistent\/postgres fails: /);

    const recorded = join(primary.dataDir, 'postmaster.opts');
    await rename(recorded, `${recorded}.away`);
    expect(await obstacle()).toBe('its options cannot be read from postmaster.opts');
    await rename(`${recorded}.away`, recorded);

    await chmod(primary.dataDir, 0o755);
    expect(await obstacle()).toContain('must have mode 0700 or 0750');
    await chmod(primary.dataDir, 0o700);

    const altered = join(primary.dataDir, 'postgresql.auto.conf');
    const before = await readFile(altered, 'utf8');
    for (const [lines, why] of [
      ['unix_socket_directories = \'/tmp, "/no where"\'', 'unix_socket_directories names /no where,'],
      ["logging_collector = on\nlog_directory = '/nowhere/log'", 'log_directory is /nowhere/log,'],
      ['work_mem = lots', 'contains errors'],
    ]) {
      await writeFile(altered, `${before}${lines}\n`);
      expect.soft(await obstacle()).toContain(why);
    }
    await writeFile(altered, before);
    expect(await obstacle()).toBeNull();
  });

  test.each<[CommandLine, boolean]>([
    [['/nonexistent/start'], false],
    [['/bin/sh', '-c', 'no-such-program start'], false],
    [['/bin/sh', '-c', 'cd / && true'], true],
    [['/bin/sh', '-c', 'LANG=C true'], true],
    [['true'], true],
  ])('the start command %j is taken for usable: %s', async (start, isUsable) => {
    const obstacle = await controlBy({ kind: 'commands', start, stop: ['true'] }).obstacle(null, never);
    expect(obstacle === null).toBe(isUsable);
  });

  test('with the groups, the home, the limits and the variables that it had', async () => {
    const directory = dataDirectory(primary.dataDir);
    const control = controlBy({ kind: 'pg_ctl', binDir: postgres.binDir, logFile: null });
    const running = async (): Promise<number> => (await postmasterPid(directory))!;
    const groupsOf = async (pid: number): Promise<string | undefined> =>
      /^Groups:(.*)$/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1];
    await control.stop();
    process.env['ARCHIVE_KEY'] = 'of the unit file';
    try {
      await primary.start();
    } finally {
      delete process.env['ARCHIVE_KEY'];
    }
    const limiting = asServerUser('prlimit', ['--pid', String(await running()), '--nofile=1234:4321']);
    execFileSync(limiting.command, limiting.args);
    const groups = await groupsOf(await running());
    const before = await startEnvironmentOf(await running());
    expect(before).toMatchObject({ environment: { ARCHIVE_KEY: 'of the unit file' }, limits: ['--nofile=1234:4321'] });
    await control.stop();
    await control.start(before);
    const after = await startEnvironmentOf(await running());
    expect(after?.environment).toMatchObject(before!.environment);
    expect(after?.limits).toEqual(['--nofile=1234:4321']);
    expect(await groupsOf(await running())).toBe(groups);
    // A start about whose predecessor nothing is known is that of a login.
    await control.stop();
    await control.start(null);
    expect(await groupsOf(await running())).toBe(groups);
    expect((await startEnvironmentOf(await running()))?.environment['HOME']).toBe(before?.environment['HOME']);
  });

  test('a command that fails says what it said', async () => {
    const broken = controlBy({ kind: 'pg_ctl', binDir: postgres.binDir, logFile: '/nonexistent/log' });
    await controlBy({ kind: 'pg_ctl', binDir: postgres.binDir, logFile: null }).stop();
    await expect(broken.start(null)).rejects.toThrow('/nonexistent/log');
    await expect(broken.stop()).rejects.toThrow('no process of a server was found');
    const missing = controlBy({ kind: 'pg_ctl', binDir: '/nonexistent', logFile: null });
    await expect(missing.start(null)).rejects.toThrow(
      /could not run .*ENOENT|failed to execute \/nonexistent\/postgres/,
    );
    await primary.start();
  });

  test('nothing secret of the environment goes to the server', async () => {
    process.env['CONSUL_HTTP_TOKEN'] = 'canary-token';
    process.env['PGPASSWORD'] = 'canary-password';
    try {
      const show: [string, ...string[]] = ['/bin/sh', '-c', 'env; exit 3'];
      const telling = controlBy({ kind: 'commands', stop: show, start: show });
      const error: unknown = await telling.start(null).catch((thrown: unknown) => thrown);
      expect(String(error)).toContain('PATH=');
      expect(String(error)).not.toContain('canary');
    } finally {
      delete process.env['CONSUL_HTTP_TOKEN'];
      delete process.env['PGPASSWORD'];
    }
  });
});
