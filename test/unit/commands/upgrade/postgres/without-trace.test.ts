import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { withoutTrace } from '../../../../../src/commands/upgrade/postgres/without-trace.ts';

let folder = '';
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
});
const listing = async (): Promise<readonly string[]> => (await readdir(folder, { recursive: true })).sort();

test('a trial leaves neither folders nor notes, also when it fails', async () => {
  await mkdir(join(folder, 'wal'));
  await writeFile(join(folder, 'note'), 'of somebody else');
  const before = await listing();
  const [data, wal] = [join(folder, 'new', '18', 'main'), join(folder, 'wal', '18')];
  const trial = async (): Promise<never> => {
    await mkdir(data, { recursive: true });
    await mkdir(wal);
    await writeFile(`${data}.slotkeeper-agent`, '{}');
    throw new Error('pg_upgrade refuses');
  };
  await expect(withoutTrace(data, wal, trial)).rejects.toThrow('pg_upgrade refuses');
  expect(await listing()).toEqual(before);
});

test('what was there before stays, and what somebody else has put there meanwhile', async () => {
  const data = join(folder, '18');
  await mkdir(data);
  await writeFile(`${data}.slotkeeper-upgrade`, '{}');
  await withoutTrace(data, join(folder, 'wal'), async () => {
    await mkdir(join(folder, 'wal'));
    await writeFile(join(folder, 'wal', 'notes'), '');
  });
  expect(await listing()).toEqual(['18', '18.slotkeeper-upgrade', 'wal', 'wal/notes']);
});
