import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { keepingWal } from '../../../../../src/commands/backup/postgres/kept-wal.ts';
import { dataDirectory } from '../../../../../src/postgres/files/data-directory.ts';
import { writeControlFile } from '../../../postgres/control-file.ts';

const file = (timeline: number, number: number): string => `0000000${timeline}00000000000000${number}`;

let root: string;
let wal: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'kept-wal-'));
  wal = join(root, 'pg_wal');
  await mkdir(join(wal, 'archive_status'), { recursive: true });
  for (const number of [10, 11, 12, 13]) await writeFile(join(wal, file(1, number)), String(number));
});
afterEach(() => rm(root, { recursive: true, force: true }));

test('WAL that a recovery removes is there after it, up to the new timeline', async () => {
  await keepingWal(dataDirectory(root), async () => {
    for (const number of [10, 11, 13]) await rm(join(wal, file(1, number)));
    await writeFile(join(wal, file(2, 12)), 'new');
    await writeControlFile(root, 2);
  });
  const left = [file(1, 10), file(1, 11), file(1, 12), file(2, 12), 'archive_status'];
  expect((await readdir(wal)).sort()).toEqual(left);
  expect(await readFile(join(wal, file(1, 10)), 'utf8')).toBe('10');
  // An archive that has them already would refuse them.
  expect((await readdir(join(wal, 'archive_status'))).sort()).toEqual([`${file(1, 10)}.done`, `${file(1, 11)}.done`]);
});

test('and all of it is there after a recovery that failed', async () => {
  const failed = keepingWal(dataDirectory(root), async () => {
    await rm(join(wal, file(1, 13)));
    throw new Error('no recovery');
  });
  await expect(failed).rejects.toThrow('no recovery');
  expect((await readdir(wal)).sort()).toEqual([...[10, 11, 12, 13].map((number) => file(1, number)), 'archive_status']);
});
