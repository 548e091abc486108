import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { fence } from '../../../src/manage/lifeline/fence.ts';
import { run } from '../../sandbox/run.ts';

const home = await realpath(await mkdtemp(join(tmpdir(), 'slotkeeper-test-')));
const root = join(home, 'main');
await mkdir(root);
afterAll(() => rm(home, { recursive: true }));

const mountIsAllowed = await run('unshare', ['--mount', 'true']).then(
  () => true,
  () => false,
);

/** Starts a shell that waits just before `command`, fences `root`, and tells whether that has killed the shell. */
async function isKilled(command: string, wrapper: readonly string[] = []): Promise<boolean> {
  const [file, ...args] = [...wrapper, 'sh', '-c', `echo waiting; read line; exit; ${command}`];
  const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void child.stdin.destroy());
  const exited = once(child, 'exit');
  await once(child.stdout, 'data');
  expect((await fence(root, null)).trouble).toBeNull();
  child.stdin.destroy();
  await exited;
  return child.signalCode === 'SIGKILL';
}

test.each([
  `exec "/usr/bin/postgres" -D "${root}" < /dev/null`,
  `pg_ctl start -D ${root}/ -l log`,
  `pg_ctl restart --pgdata='${root}'`,
  `PGDATA=${root} postgres -p 5432`,
  `postgres -D${root}; true`,
])('a fence kills a program that is about to start its server: %#', async (command) => {
  expect(await isKilled(command)).toBe(true);
});

test.each([
  `postgres -D ${root}2`,
  `postgres -D "${root} copy"`,
  `postgres -D /backup${root}`,
  `pg_ctl start -D ${root}/nested`,
  `pg_ctl start -D /elsewhere -l ${root}/log`,
])('a fence spares the start of another server: %#', async (command) => {
  expect(await isKilled(command)).toBe(false);
});

test.runIf(mountIsAllowed)('in another mount namespace, the directory decides and not its path', async () => {
  const command = `postgres -D ${root}`;
  expect(await isKilled(command, ['unshare', '--mount'])).toBe(true);
  const overmounted = ['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs other "$0" && exec "$@"', root];
  expect(await isKilled(command, overmounted)).toBe(false);
});
