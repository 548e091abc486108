import { statSync } from 'node:fs';
import { chown, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { giveTimelinesBack, takeTimelines } from '../../../src/postgres/files/taken-timelines.ts';

const uid = process.geteuid!() || 12_345;

async function standbyData() {
  const directory = dataDirectory(await mkdtemp(join(tmpdir(), 'timelines-')));
  onTestFinished(() => rm(directory.root, { recursive: true }));
  await mkdir(directory.wal);
  for (const folder of [directory.root, directory.wal]) await chown(folder, uid, -1);
  return directory;
}

test("a standby that polls for a reserved timeline finds only a complete file of the server's user", async () => {
  const directory = await standbyData();
  const taking = takeTimelines(directory, 2).then(() => true);
  const seen = new Set<string>();
  for (let isDone = false; !isDone;) {
    isDone = await Promise.race([taking, nextTurn(false)]);
    const file = statSync(join(directory.wal, '00000002.history'), { throwIfNoEntry: false });
    if (file !== undefined) seen.add(`owner ${file.uid}, ${file.size > 0 ? 'written' : 'empty'}`);
  }
  expect([...seen]).toEqual([`owner ${uid}, written`]);
});

test('a draft that a crash left behind does not keep timelines reserved', async () => {
  const directory = await standbyData();
  await takeTimelines(directory, 3);
  await writeFile(join(directory.wal, 'pgsql_tmp.00000004.history'), '');
  await giveTimelinesBack(directory);
  expect(await readdir(directory.wal)).toEqual(['pgsql_tmp.00000004.history']);
});
