import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { startsAsStandby } from '../../../../src/manage/lifeline/machine-state.ts';
import { dataDirectory } from '../../../../src/postgres/files/data-directory.ts';
import {
  isStandbyOnDisk,
  markPrimary,
  signalStandby,
  unmarkPrimary,
} from '../../../../src/postgres/files/recovery-signal.ts';

/** Of `DBState` in PostgreSQL. */
const states = { shutDown: 1, inCrashRecovery: 4, inArchiveRecovery: 5, inProduction: 6 } as const;

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'slotkeeper-'));
  await mkdir(join(root, 'global'));
});
afterEach(() => rm(root, { recursive: true }));

async function runs(state: keyof typeof states, status: string): Promise<void> {
  const control = Buffer.alloc(8_192);
  new Int32Array(control.buffer, control.byteOffset + 16, 1)[0] = states[state];
  await writeFile(join(root, 'global', 'pg_control'), control);
  await writeFile(join(root, 'postmaster.pid'), `1\n${root}\n1\n5432\n/tmp\n*\n1 1\n${status}\n`);
}

test('a primary whose data is marked is one, and whoever else starts it gets a standby', async () => {
  const directory = dataDirectory(root);
  await markPrimary(directory, 15);
  await runs('inProduction', 'ready   ');
  expect([await startsAsStandby(root), await isStandbyOnDisk(directory, 15)]).toEqual([false, false]);
  await runs('inProduction', 'starting');
  expect(await startsAsStandby(root)).toBe(true);
  await runs('inCrashRecovery', 'starting');
  expect(await startsAsStandby(root)).toBe(true);
  await runs('inArchiveRecovery', 'ready   ');
  expect([await startsAsStandby(root), await isStandbyOnDisk(directory, 15)]).toEqual([true, true]);
});

test('the mark is taken away from a primary only', async () => {
  const directory = dataDirectory(root);
  await runs('shutDown', 'stopping');
  await markPrimary(directory, 15);
  expect(await readFile(join(root, 'standby.signal'), 'utf8')).toContain('pg_ctl promote');
  await unmarkPrimary(directory);
  expect(await startsAsStandby(root)).toBe(false);
  await signalStandby(directory, 15);
  await unmarkPrimary(directory);
  expect(await isStandbyOnDisk(directory, 15)).toBe(true);
});
