import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { isSuspended, resumeAbandoned, startGuard } from '../../../src/postgres/promotion/suspension.ts';
import {
  childrenOf,
  commandLineOf,
  type ProcessIdentity,
  processesOf,
  spawnedWith,
} from '../../../src/process/process-table.ts';
import { signal, signalGroup, untilGone } from '../../../src/process/signals.ts';
import { eventually } from '../../support/eventually.ts';
import { systemClock } from '../../support/system-clock.ts';

/** Stops and continues with its child, as runuser does, but needs no root. */
const wrapper = `use POSIX; $child = fork or exec @ARGV;
while (waitpid($child, WUNTRACED) > 0 && WIFSTOPPED(\${^CHILD_ERROR_NATIVE})) { kill STOP, $$; kill CONT, $child }`;

/** A process in place of the postmaster, suspended under two wrappers. */
async function suspended() {
  const root = await mkdtemp(join(tmpdir(), 'wrappers-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const words = ['-e', wrapper, 'perl', '-e', wrapper, 'sleep', '600'];
  const outer = spawnedWith(spawn('perl', words, { detached: true, stdio: 'ignore' }).pid!);
  onTestFinished(() => void signalGroup(outer, 'SIGKILL'));
  const childOf = (parent: ProcessIdentity) => eventually(() => childrenOf(parent)[0], { what: 'a child' });
  const inner = await childOf(outer);
  const postmaster = await childOf(inner);
  const guard = await startGuard(dataDirectory(root), postmaster);
  onTestFinished(async () => {
    await guard.end();
  });
  await guard.suspend([postmaster]);
  await eventually(() => isSuspended(outer), { what: 'the wrappers to stop' });
  const guardProcess = childrenOf({ pid: process.pid }).find(({ pid }) => commandLineOf(pid).includes(root))!;
  return { root, guard, guardProcess, postmaster, all: [postmaster, inner, outer] };
}

test('the wrappers of a postmaster run again when the barrier has ended, and notice its exit', async () => {
  const { guard, postmaster, all } = await suspended();
  expect(await guard.end()).toEqual([]);
  expect(all.filter(isSuspended)).toEqual([]);
  signal(postmaster, 'SIGTERM');
  expect(await untilGone(all, systemClock, 20_000)).toBe(true);
});

test('the guard resumes them by itself', async () => {
  const { guardProcess, all } = await suspended();
  await eventually(
    () => {
      // As if its parent had fallen silent.
      for (const reader of childrenOf(guardProcess)) signal(reader, 'SIGTERM');
      return !all.some(isSuspended);
    },
    { what: 'the wrappers to run' },
  );
  expect(await untilGone([guardProcess], systemClock, 20_000)).toBe(true);
});

test('an agent resumes them after the guard was killed', async () => {
  const { root, guardProcess, postmaster, all } = await suspended();
  signalGroup(guardProcess, 'SIGKILL');
  // A subshell of the guard looks like a guard, and may die a moment later.
  const shells = () => processesOf(new Set(['sh']), (line) => line.includes(root));
  await eventually(() => shells().length === 0, { what: 'the guard and its subshell to end' });
  await resumeAbandoned(root, postmaster);
  expect(all.filter(isSuspended)).toEqual([]);
});
