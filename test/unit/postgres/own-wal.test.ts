import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataDirectory, historyFileName, walFileName } from '../../../src/postgres/files/data-directory.ts';
import { placeholder } from '../../../src/postgres/files/taken-timelines.ts';
import { decodedWalFiles, ownWal } from '../../../src/postgres/wal/own-wal.ts';
import { writeControlFile } from './control-file.ts';

/** `2/5` is segment 5 on timeline 2. */
const named = (files: string) =>
  files.split(' ').map((file) => {
    const [timeline, segment] = file.split('/').map(Number);
    return walFileName(timeline!, BigInt(segment!) << 24n, 2 ** 24);
  });

interface Disk {
  readonly histories?: Record<number, string>;
  readonly checkpointTimeline?: number;
  readonly redo?: bigint;
  readonly backupMethod?: string;
}

async function directoryWith(files: string, disk: Disk) {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-unit-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const directory = dataDirectory(root);
  await mkdir(directory.wal);
  for (const name of named(files)) await writeFile(join(directory.wal, name), '');
  for (const [timeline, text] of Object.entries(disk.histories ?? {}))
    await writeFile(join(directory.wal, historyFileName(Number(timeline))), text);
  await writeControlFile(root, disk.checkpointTimeline ?? 1, disk.redo);
  if (disk.backupMethod) await writeFile(join(root, 'backup_label'), `BACKUP METHOD: ${disk.backupMethod}\n`);
  return directory;
}

const fromFirst = '1\t0/3000100\tno recovery target specified\n';

test.each<[string, string, Disk, string]>([
  ['after a promotion', '1/2 1/3 2/3', { histories: { 2: fromFirst } }, '1/2 1/3 2/3'],
  ['after a rewind to timeline 1', '1/2 1/3 2/3', {}, '1/2 1/3'],
  ['after a rewind that fetched WAL from the archive', '1/3 2/3 2/4 2/5', {}, '1/3'],
  ['between such a rewind and the start', '1/3 2/3 2/4', { backupMethod: 'pg_rewind' }, '1/3'],
  ['after a rewind to timeline 2', '1/3 2/3 2/4 3/4 3/5', { histories: { 2: fromFirst } }, '1/3 2/3 2/4'],
  ['after a rewind to a higher timeline', '1/3 2/3 2/4 3/3', { histories: { 3: fromFirst } }, '1/3 3/3'],
  [
    "when the undone timeline's history was fetched again",
    '1/3 2/3 2/4 3/3',
    { histories: { 2: fromFirst, 3: fromFirst }, checkpointTimeline: 2 },
    '1/3 2/3 2/4',
  ],
  [
    'when that history forks before the last restartpoint',
    '1/3 2/3 2/4',
    { histories: { 2: fromFirst }, redo: 0x3000200n },
    '1/3',
  ],
  [
    'on an ancestor that has only a placeholder',
    '1/3 2/3 2/4',
    { histories: { 2: placeholder, 3: `${fromFirst}\n2\t0/7000000\t\n` } },
    '1/3 2/3 2/4',
  ],
  ['when the undone timeline has a placeholder', '1/3 2/3', { histories: { 2: placeholder } }, '1/3'],
  ['in a backup without history files', '1/2 2/3 3/4', { backupMethod: 'streamed' }, '1/2 2/3 3/4'],
  ['on a timeline whose history file was deleted', '1/3 2/3 2/4 3/4', { checkpointTimeline: 2 }, '1/3 2/3 2/4'],
])("a server's own WAL files %s", async (_title, files, disk, own) => {
  expect((await ownWal(await directoryWith(files, disk))).names).toEqual(named(own));
});

test("an ancestor's files are not decoded from the segment in which it ends", async () => {
  const directory = await directoryWith('1/2 1/3 1/4 2/5', { histories: { 2: fromFirst } });
  expect(await decodedWalFiles(directory, 2 ** 24)).toEqual(named('1/2 2/5'));
});
