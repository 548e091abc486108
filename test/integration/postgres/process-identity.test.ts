import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { fence } from '../../../src/lifeline/fence.ts';
import { isAlive, type ProcessIdentity, processWith, signal } from '../../../src/process/process-table.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres } from '../../support/majors.ts';
import { allowed, type ManagedMember, managedMember } from './managed-members.ts';
import { never } from './servers.ts';

const [postgres] = await completePostgres();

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
});
