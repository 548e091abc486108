import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { guardFile, guardPath, readGuard } from '../../../../src/manage/lifeline/guard-file.ts';
import { bootId } from '../../../../src/process/process-table.ts';

let root: string;
beforeEach(async () => {
  root = join(await mkdtemp(join(tmpdir(), 'guard-')), 'data');
  await mkdir(root);
});
afterEach(() => rm(dirname(root), { recursive: true, force: true }));

const troubles: (string | null)[] = [];
const fileNow = () => guardFile((why) => troubles.push(why?.message ?? null));
const recordOf = (term: number) => ({
  bootId: bootId(),
  root,
  term,
  session: 's',
  deadlineMs: 1,
  lifeline: null,
  agent: null,
  postmaster: null,
});

test('nothing is put into the data directory, which initdb wants empty and pg_rewind clears', async () => {
  const file = fileNow();
  await file.write(recordOf(1));
  expect(await readdir(root)).toEqual([]);
  expect(await readGuard(root)).toMatchObject({ term: 1 });
  await file.remove();
  expect(await readGuard(root)).toBeNull();
});

test('a link in its place is replaced, and what it leads to left alone', async () => {
  await writeFile(join(root, 'of-root'), 'precious');
  await symlink(join(root, 'of-root'), guardPath(root));
  const file = fileNow();
  await file.write(recordOf(1));
  expect(await readFile(join(root, 'of-root'), 'utf8')).toBe('precious');
  expect(await readGuard(root)).toMatchObject({ term: 1 });
  await file.release();
});

test('a missing parent directory is no trouble before a bootstrap, and the file is written once it exists', async () => {
  const heard: (Error | null)[] = [];
  const file = guardFile((why) => heard.push(why));
  const record = { ...recordOf(1), root: join(root, 'later', 'data') };
  await file.write(record);
  expect(heard).toEqual([]);
  await mkdir(record.root, { recursive: true });
  await file.write(record);
  expect(await readGuard(record.root)).toMatchObject({ term: 1 });
  await file.release();
});
