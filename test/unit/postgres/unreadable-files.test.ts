import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { newestUnreadable } from '../../../src/postgres/files/unreadable-files.ts';

test.each([
  ['pg_wal/000000010000000100000002', 0x1_02ff_ffffn],
  ['pg_wal/00000002.history', 2n ** 64n - 1n],
  ['pg_logical/snapshots/1-2A0.snap', 0x1_0000_02a0n],
  ['pg_logical/mappings/map-5-4eb-1_2B0-2e4-2e6', 0x1_0000_02b0n],
])('%s matters only while it is unreadable, and to a slot that restarts early enough', async (path, neededUpTo) => {
  const root = await mkdtemp(join(tmpdir(), 'unreadable-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const from = (restartLsn: bigint) => newestUnreadable(dataDirectory(root), restartLsn, 2 ** 24);
  await mkdir(dirname(join(root, path)), { recursive: true });
  await writeFile(join(root, path), '');
  expect(await from(0n)).toBeNull();
  await chmod(join(root, path), 0o244);
  expect([await from(neededUpTo), await from(neededUpTo + 1n)]).toEqual([{ path, neededUpTo }, null]);
});

test.each([
  ['pg_wal/000000010000000100000002', 0o400, false],
  ['pg_logical/snapshots/1-2A0.snap', 0o400, true],
  ['pg_logical/mappings/map-5-4eb-1_2B0-2e4-2e6', 0o400, true],
  ['pg_logical/snapshots/', 0o500, true],
  ['pg_logical/', 0o500, true],
])('%s without the permission to write (mode %d) is an obstacle: %s', async (path, mode, isObstacle) => {
  const root = await mkdtemp(join(tmpdir(), 'unreadable-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await mkdir(dirname(join(root, `${path}x`)), { recursive: true });
  if (!path.endsWith('/')) await writeFile(join(root, path), '');
  await chmod(join(root, path), mode);
  const found = await newestUnreadable(dataDirectory(root), 0n, 2 ** 24);
  expect(found?.path).toBe(isObstacle ? path.replace(/\/$/, '') : undefined);
});
