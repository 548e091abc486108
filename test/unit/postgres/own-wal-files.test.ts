import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { historyFileName, walFileName } from '../../../src/postgres/files/data-directory.ts';
import { ownWalFiles } from '../../../src/postgres/wal/own-wal-files.ts';

/** `2/5` is segment 5 on timeline 2. */
const named = (files: string) =>
  files.split(' ').map((file) => {
    const [timeline, segment] = file.split('/').map(Number);
    return walFileName(timeline!, BigInt(segment!) << 24n, 2 ** 24);
  });

test.each<[string, string, number[], string]>([
  ['after a promotion', '1/2 1/3 2/3', [2], '1/2 1/3 2/3'],
  ['after a rewind to timeline 1', '1/2 1/3 2/3', [], '1/2 1/3'],
  ['after a rewind to timeline 2, and further WAL', '1/3 2/3 2/4 2/5 3/4', [2], '1/3 2/3 2/4 2/5'],
  ['in a backup without history files', '1/2 2/3 3/4', [], '1/2 2/3 3/4'],
  ['on a timeline whose history file was deleted', '1/3 2/3 2/4', [], '1/3 2/3 2/4'],
])("a server's own WAL files %s", async (_title, files, histories, own) => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-unit-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const name of [...named(files), ...histories.map(historyFileName)]) await writeFile(join(folder, name), '');
  expect(await ownWalFiles(folder)).toEqual(named(own));
});
