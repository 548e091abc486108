import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { rivalConfigOf } from '../../../../src/manage/postgres/conf/layout.ts';

let top: string;
let data: string;
let etc: string;
let debians: string;
beforeEach(async () => {
  top = await mkdtemp(join(tmpdir(), 'layout-'));
  data = join(top, 'data');
  etc = join(top, 'etc');
  debians = join(etc, '15', 'main');
  await mkdir(data);
  await mkdir(debians, { recursive: true });
  await writeFile(join(debians, 'postgresql.conf'), `port = 5432\ndata_directory = '${data}'  # of this server\n`);
});
afterEach(() => rm(top, { recursive: true, force: true }));

test('a postgresql.conf that a backup has brought along is a rival of Debian’s', async () => {
  expect(await rivalConfigOf(data, etc)).toBeNull();
  await writeFile(join(data, 'postgresql.conf'), '');
  expect(await rivalConfigOf(data, etc)).toBe(debians);
  await symlink(data, join(top, 'link'));
  expect(await rivalConfigOf(join(top, 'link'), etc)).toBe(debians);
});

test('and is none where both are one file, or the last start was with Debian’s', async () => {
  const conf = join(data, 'postgresql.conf');
  await symlink(join(debians, 'postgresql.conf'), conf);
  expect(await rivalConfigOf(data, etc)).toBeNull();
  await rm(conf);
  await writeFile(conf, '');
  const start = `/bin/postgres "-D" "${data}" "-c" "config_file=${join(debians, 'postgresql.conf')}"\n`;
  await writeFile(join(data, 'postmaster.opts'), start);
  expect(await rivalConfigOf(data, etc)).toBeNull();
  await writeFile(join(data, 'postmaster.opts'), `/bin/postgres "-D" "${data}" "-D" "${debians}"\n`);
  expect(await rivalConfigOf(data, etc)).toBeNull();
  await writeFile(join(data, 'postmaster.opts'), `/bin/postgres "-D" "${data}"\n`);
  expect(await rivalConfigOf(data, etc)).toBe(debians);
});
