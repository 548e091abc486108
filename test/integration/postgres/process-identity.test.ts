import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { fence } from '../../../src/manage/lifeline/fence.ts';
import { childrenOf, isAlive, type ProcessIdentity, processWith } from '../../../src/process/process-table.ts';
import { signal } from '../../../src/process/signals.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { asServerUser, runAsServer } from '../../sandbox/server-user.ts';
import { compiled, type Program } from '../../sim/compiled.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember } from './managed-members.ts';
import type { Attempt } from './outsider.ts';
import { never } from './servers.ts';

const [postgres] = await completePostgres();
const execute = promisify(execFile);
const ownProcesses = ['unshare', '--pid', '--fork', '--mount-proc'];
const namespacesAreAllowed = await execute('unshare', [...ownProcesses.slice(1), '--ipc', '--net', 'true']).then(
  () => true,
  () => false,
);

describe('a server is found by its processes', () => {
  let sandbox: Sandbox;
  let member: ManagedMember;
  let postmaster: ProcessIdentity;
  const lockFile = (): string => join(member.dataDir, 'postmaster.pid');

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    member = await managedMember(sandbox, postgres!, 'primary');
    await member.server.bootstrap(member.plan(), allowed, never);
    await member.server.stop('fast', never);
  });
  beforeEach(async () => {
    await member.server.start(member.plan(), 1, never);
    await eventually(() => member.query('select 1'), { what: 'the end of recovery' });
    postmaster = processWith(Number.parseInt(await readFile(lockFile(), 'utf8'), 10))!;
  });
  afterEach(async () => {
    await fence(member.dataDir, postmaster);
    await rm(lockFile(), { recursive: true, force: true });
  });
  afterAll(() => sandbox.close());

  describe.each<[string, () => Promise<unknown>]>([
    ['missing', () => rm(lockFile())],
    ['empty', () => writeFile(lockFile(), '')],
    ['stale', () => writeFile(lockFile(), `${process.pid}\n`)],
    ['unreadable', () => rm(lockFile()).then(() => mkdir(lockFile()))],
  ])('when postmaster.pid is %s', (_state, damage) => {
    test.each(['fast', 'immediate'] as const)('a stop in %s mode ends it', async (mode) => {
      await damage();
      await member.server.stop(mode, never);
      expect(isAlive(postmaster)).toBe(false);
    });
  });

  test('its data is not removed while it runs without postmaster.pid', async () => {
    await rm(lockFile());
    await expect(member.server.removeData(never)).rejects.toThrow(`${postmaster.pid}`);
  });

  test.each(['fast', 'immediate'] as const)('a stop in %s mode ends a backend without a postmaster', async (mode) => {
    const busy = member.query('do $$ begin loop end loop; end $$').catch(() => 'ended');
    const { pid } = await eventually(
      async () => (await member.query<{ pid: number }>(`select pid from pg_stat_activity where query like 'do %'`))[0],
      { what: 'the busy backend' },
    );
    signal(postmaster, 'SIGKILL');
    await eventually(() => !isAlive(postmaster), { what: 'the postmaster to exit' });
    await member.server.stop(mode, never);
    expect(processWith(pid)).toBeNull();
    expect(await busy).toBe('ended');
  });

  test('the lifeline spares another program in the data directory, even if postmaster.pid names it', async () => {
    const program = join(member.home, 'postgres_exporter');
    await symlink(process.execPath, program);
    const bystander = spawn(program, ['-e', 'process.stdin.resume()'], { cwd: member.dataDir });
    onTestFinished(() => void bystander.kill());
    await once(bystander, 'spawn');
    await writeFile(lockFile(), `${bystander.pid!}\n`);
    expect(await fence(member.dataDir, null)).toMatchObject({ pid: postmaster.pid, trouble: null });
    expect([isAlive(postmaster), processWith(bystander.pid!) !== null]).toEqual([false, true]);
  });

  test('a copy of its data, with postmaster.pid, is stopped, promoted and started without touching it', async () => {
    const copy = await managedMember(sandbox, postgres!, 'copy');
    await member.query('checkpoint');
    // A temporary file may vanish during the copy.
    const script = 'cp -a "$0" "$1"; test -f "$1/postmaster.pid"';
    await runAsServer('sh', ['-c', script, member.dataDir, copy.dataDir], copy.home);
    await copy.server.stop('fast', never);
    expect(await fence(copy.dataDir, null)).toEqual({ pid: null, killed: false, trouble: null });
    await expect(copy.server.promote(2, 1, null, never)).rejects.toThrow('the server is not running');
    await copy.server.start(copy.plan(), 2, never);
    await copy.server.stop('immediate', never);
    expect(await member.query('select 1 as one')).toEqual([{ one: 1 }]);
    expect(await readFile(join(member.home, `.s.PGSQL.${member.port}.lock`), 'utf8')).toContain(member.dataDir);
  });

  test('it starts after a reboot that gave its number to another process of its user', async () => {
    await fence(member.dataDir, postmaster).then(() => rm(lockFile(), { force: true }));
    const { command, args, ...ids } = asServerUser('sh', ['-c', 'echo; read line']);
    const stranger = spawn(command, args, { ...ids, cwd: member.dataDir });
    onTestFinished(() => void stranger.stdin.destroy());
    await once(stranger.stdout, 'data');
    const lines = [stranger.pid, member.dataDir, 1, member.port, member.home].join('\n');
    for (const file of [lockFile(), join(member.home, `.s.PGSQL.${member.port}.lock`)])
      await runAsServer('sh', ['-c', 'echo "$1" > "$0"', file, lines], member.home);
    await member.server.start(member.plan(), 1, never);
    expect(processWith(stranger.pid!)).not.toBeNull();
  });

  describe.runIf(namespacesAreAllowed)('from another namespace', () => {
    let outsider: Program;
    beforeAll(async () => {
      outsider = await compiled(join(import.meta.dirname, 'outsider.ts'));
    });
    afterAll(() => outsider.remove());

    const tryFrom = async (wrapper: readonly string[], attempts: readonly Attempt[], dataDir = member.dataDir) => {
      const settings = JSON.stringify({ ...member.settings, clock: null, dataDir });
      const [file = '', ...args] = [...wrapper, process.execPath, outsider.entry, settings, ...attempts];
      return JSON.parse((await execute(file, args)).stdout) as unknown;
    };
    const after = (script: string, ...args: string[]) => ['sh', '-c', `${script} && exec "$@"`, ...args];
    const withoutSocket = (): string[] =>
      after('mount --bind /dev/null "$0"', join(member.home, `.s.PGSQL.${member.port}`));
    const withoutPtrace = ['setpriv', '--bounding-set=-sys_ptrace'];
    const hidepid = ['unshare', '--mount', ...after('mount -t proc -o hidepid=2,gid=1 proc /proc', 'sh')];

    test.each<[string, () => readonly string[]]>([
      ['only its Unix socket', () => [...ownProcesses, '--ipc', '--net']],
      ['only its port', () => [...ownProcesses, '--ipc', ...withoutSocket()]],
      ['only its shared memory', () => [...ownProcesses, '--net', ...withoutSocket()]],
      ['everything but /proc with hidepid', () => [...hidepid, ...withoutPtrace]],
    ])('a server that shows in %s is left alone, and never counts as stopped', async (_how, wrapper) => {
      const refused = ['admit', 'find', 'reload', 'promote', 'stop', 'fence'] as const;
      const advice: unknown = expect.stringMatching(/its processes are not visible.*PID namespace/);
      expect(await tryFrom(wrapper(), [...refused, 'probe', 'lifeline'])).toEqual({
        ...Object.fromEntries(refused.map((attempt) => [attempt, advice])),
        probe: 'unknown',
        lifeline: 'primary',
      });
      expect(await member.query('select 1 as one')).toEqual([{ one: 1 }]);
    });

    test('a server is not restarted for a file copy without pg_ctl, or if it shares only its files', async () => {
      expect(await tryFrom([], ['restart', 'restartWithoutPrograms'])).toEqual({
        restart: null,
        restartWithoutPrograms: 'the program pg_ctl is not in /nonexistent (postgresql.bin_dir)',
      });
      expect(await tryFrom([...ownProcesses, '--ipc', '--net', ...withoutSocket()], ['restart'])).toEqual({
        restart: expect.stringContaining('not visible') as unknown,
      });
    });

    test("an agent without PostgreSQL's programs manages only a server that runs on its own host", async () => {
      expect(await tryFrom([], ['admitWithoutPrograms'])).toEqual({ admitWithoutPrograms: null });
      expect(await tryFrom(['unshare', '--mount'], ['admitWithoutPrograms'])).toEqual({
        admitWithoutPrograms: expect.stringContaining('the program postgres is not in /nonexistent') as unknown,
      });
    });

    test('the postmaster.pid of a crashed server proves nothing', async () => {
      const text = await readFile(lockFile(), 'utf8');
      await fence(member.dataDir, postmaster);
      await writeFile(lockFile(), text.replace(/^\d+/, '1'));
      const results = await tryFrom(ownProcesses, ['admit', 'find', 'probe', 'fence']);
      expect(results).toEqual({ admit: null, find: null, probe: 'none', fence: null });
    });

    test('an agent does not start with the /proc of another PID namespace', async () => {
      expect(await tryFrom(['unshare', '--pid', '--fork'], ['admit', 'fence'])).toEqual({
        admit: expect.stringContaining('belongs to another PID namespace') as unknown,
        fence: expect.stringContaining('not visible') as unknown,
      });
    });

    test('a postmaster that is process 1 is reported as beyond the write barrier, without an attempt', async () => {
      expect(await tryFrom([], ['suspend', 'doctor'])).toEqual({ suspend: [], doctor: [] });
      await member.server.stop('fast', never);
      const { command, args } = asServerUser(join(postgres!.binDir, 'postgres'), ['-D', member.dataDir]);
      const box = spawn('unshare', [...ownProcesses.slice(1), command, ...args], { cwd: '/', stdio: 'ignore' });
      const ended = once(box, 'exit');
      const first = await eventually(() => childrenOf({ pid: box.pid! })[0], { what: 'the postmaster' });
      try {
        await eventually(() => member.query('select 1'), { what: 'the server' });
        const advice: unknown = expect.stringContaining('--init');
        const inside = ['nsenter', '--target', String(first.pid), '--pid', '--mount'];
        expect(await tryFrom(inside, ['suspend', 'doctor', 'restart'])).toMatchObject({
          restart: expect.stringContaining('main process of its container') as unknown,
          suspend: advice,
          doctor: [{ state: 'warning', fix: advice }],
        });
      } finally {
        signal(first, 'SIGINT');
        await ended;
      }
    });

    test('root finds it without the right to inspect it', async () => {
      expect(await tryFrom(withoutPtrace, ['find'])).toEqual({ find: postmaster.pid });
    });

    test('it is found under another path of its directory', async () => {
      const other = await sandbox.makeFolder('mounted', 'server');
      const mounted = ['unshare', '--mount', ...after(`mount --bind "$0" '${other}'`, member.dataDir)];
      expect(await tryFrom(mounted, ['find'], other)).toEqual({ find: postmaster.pid });
    });

    test('it is spared by the agent of another directory with the same path and postmaster.pid', async () => {
      const script =
        'lock=$(cat "$0/postmaster.pid") && mount -t tmpfs other "$0" && echo "$lock" > "$0/postmaster.pid"';
      const results = await tryFrom(
        ['unshare', '--mount', ...after(script, member.dataDir)],
        ['find', 'stop', 'fence'],
      );
      expect(results).toEqual({ find: null, stop: null, fence: null });
      expect(isAlive(postmaster)).toBe(true);
    });
  });
});
