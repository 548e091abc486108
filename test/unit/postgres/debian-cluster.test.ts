import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { setDebianStart, startsAtBoot } from '../../../src/postgres/control/debian-cluster.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'slotkeeper-debian-'));
  return () => rm(root, { recursive: true });
});

async function cluster(
  name: string,
  start: string | null,
  settings = `data_directory = '/data/${name}'`,
): Promise<string> {
  const folder = join(root, 'etc/postgresql/15', name);
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'postgresql.conf'), `${settings}\n`);
  if (start !== null) await writeFile(join(folder, 'start.conf'), start);
  return folder;
}
const startOf = (folder: string): Promise<string> => readFile(join(folder, 'start.conf'), 'utf8');

test.each(['# auto: start it\nauto\n', 'manual\n'])(
  'manage turns %j off once, and observe restores it',
  async (text) => {
    const folder = await cluster('main', text);
    expect(await setDebianStart('/data/main/', 'manage', root)).toHaveLength(1);
    expect(await setDebianStart('/data/main', 'manage', root)).toEqual([]);
    expect(await setDebianStart('/data/main', 'beside', root)).toEqual([]);
    expect(await startsAtBoot(folder)).toBe(false);
    expect(await setDebianStart('/data/main', 'observe', root)).toHaveLength(1);
    expect(await startOf(folder)).toBe(text);
  },
);

test.each([null, '  auto  # mine\n', 'auto\r\n'])('%j counts as auto', async (text) => {
  const folder = await cluster('main', text);
  expect(await startsAtBoot(folder)).toBe(true);
  await setDebianStart('/data/main', 'manage', root);
  expect(await startsAtBoot(folder)).toBe(false);
});

test('other clusters, those with unknown data, disabled ones and those that are not managed stay as they are', async () => {
  await cluster('other', 'auto\n');
  await cluster('unknown', 'auto\n', '');
  await cluster('main', 'disabled\n');
  expect(await setDebianStart('/data/main', 'manage', root)).toEqual([]);
  expect(await setDebianStart('/data/other', 'observe', root)).toEqual([]);
  expect(await setDebianStart('/data/other', 'beside', root)).toEqual([]);
});

test('the directory for statistics is created, as pg_ctlcluster would', async () => {
  const statistics = join(root, '14-main.pg_stat_tmp');
  await cluster('main', 'manual\n', `data_directory = '/data/main'\nstats_temp_directory = '${statistics}'`);
  await setDebianStart('/data/main', 'manage', root);
  expect(existsSync(statistics)).toBe(true);
});
