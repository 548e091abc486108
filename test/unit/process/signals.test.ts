import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type ProcessIdentity, spawnedWith } from '../../../src/process/process-table.ts';
import { signal, signalGroup } from '../../../src/process/signals.ts';

describe.each([
  ['a process', signal],
  ['a process group', signalGroup],
])('%s', (_what, send) => {
  test.each([0, -1, Number.NaN])('is not signalled by the number %s', (pid) => {
    expect(send({ pid, startedTicks: '' }, 'SIGURG')).toBe(false);
  });

  test('is signalled only under its own start time', async () => {
    const child = spawn('cat', { detached: true });
    onTestFinished(() => void child.stdin.destroy());
    const exited = once(child, 'exit');
    const identity = spawnedWith(child.pid!);
    const predecessor: ProcessIdentity = { ...identity, startedTicks: '1' };
    expect([send(predecessor, 'SIGKILL'), send(identity, 'SIGTERM')]).toEqual([false, true]);
    expect(await exited).toEqual([null, 'SIGTERM']);
    expect(send(identity, 'SIGTERM')).toBe(false);
  });
});

test('no other code signals a number, or lets pg_ctl do it', async () => {
  const root = join(import.meta.dirname, '../../../src');
  const files = (await readdir(root, { recursive: true })).filter((file) => file.endsWith('.ts'));
  const texts = await Promise.all(files.map((file) => readFile(join(root, file), 'utf8')));
  const signals = /process\.kill\((?!pid, 0\))|\[\s*'(?:stop|promote|reload|restart|kill)',\s*'-/;
  // A callback is a child that has not been collected yet, so its number is still its own.
  expect(files.filter((_file, at) => signals.test(texts[at]!)).sort()).toEqual([
    'manage/act/callbacks.ts',
    'process/signals.ts',
  ]);
});
