import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { archivedTimelines, endOfOriginal } from '../../../../../src/commands/backup/postgres/original-end.ts';
import type { Archive } from '../../../../../src/manage/postgres/wal/archive.ts';
import { stopInManifest } from '../../../../../src/postgres/files/backup-label.ts';
import { dataDirectory, historyFileName, walFileName } from '../../../../../src/postgres/files/data-directory.ts';

const mebibyte = 1024 * 1024;
/** Every file of the archive has so many bytes. */
const segmentBytes = mebibyte;
const notArchived = 512n * 1024n * 1024n;
const at = (file: number): bigint => BigInt(file) * BigInt(segmentBytes);
const start = { file: walFileName(1, at(7), segmentBytes), timeline: 1, lsn: at(7) + 40n };

/** A file's first page says what it is (`XLogLongPageHeaderData`), of PostgreSQL 17. */
function walFile(file: number): Buffer {
  const bytes = Buffer.alloc(segmentBytes);
  bytes.writeUInt16LE(0xd116, 0);
  bytes.writeUInt16LE(2, 2);
  bytes.writeBigUInt64LE(at(file), 8);
  bytes.writeUInt32LE(segmentBytes, 32);
  bytes.writeUInt32LE(8_192, 36);
  return bytes;
}

/** The backup itself is in files 7 and 8. */
const historyOfBackup = Buffer.from(
  'START WAL LOCATION: 0/700028 (file 000000010000000000000007)\nSTOP WAL LOCATION: 0/800100 (file 000000010000000000000008)\n',
);

const noStandby = () => Promise.resolve(null);

const anyFile = Buffer.alloc(segmentBytes);

/** `timelines`: number → where it left its parent, and which files are there. */
function archiveWith(
  timelines: Readonly<Record<number, { readonly branch?: number; readonly files: readonly number[] }>>,
): Archive & { readonly asked: string[] } {
  const files = new Map<string, Buffer>();
  for (const [timeline, { branch, files: numbers }] of Object.entries(timelines)) {
    // Only the first one is read.
    for (const file of numbers) files.set(walFileName(Number(timeline), at(file), segmentBytes), anyFile);
    if (branch !== undefined)
      files.set(historyFileName(Number(timeline)), Buffer.from(`1\t0/${(branch * mebibyte).toString(16)}\tpromoted\n`));
  }
  files.set(start.file, walFile(7));
  files.set(`${start.file}.00000028.backup`, historyOfBackup);
  const asked: string[] = [];
  return {
    asked,
    get: (name) => {
      asked.push(name);
      return Promise.resolve(files.get(name) ?? null);
    },
  };
}

const range = (from: number, to: number): readonly number[] =>
  Array.from({ length: to - from + 1 }, (_, index) => from + index);

async function writtenEnd(...question: Parameters<typeof endOfOriginal>): Promise<bigint | null> {
  return (await endOfOriginal(...question))?.written ?? null;
}

describe('how far the original of a backup has got', () => {
  test('is found however far it went on', async () => {
    for (const last of [9, 10, 40, 1_007, 5_000]) {
      const archive = archiveWith({ 1: { files: range(7, last) } });
      expect(await writtenEnd(archive, start, 17, noStandby)).toBe(at(last + 1) + notArchived);
      expect(archive.asked.length).toBeLessThan(60);
    }
  });

  test('counts timelines that began after the backup, also after numbers that were never archived', async () => {
    const archive = archiveWith({
      1: { files: range(7, 20) },
      2: { branch: 12, files: range(12, 14) },
      4: { branch: 15, files: range(15, 900) },
    });
    expect(await writtenEnd(archive, start, 17, noStandby)).toBe(at(901) + notArchived);
  });

  test('is found where another member led right after the backup', async () => {
    const archive = archiveWith({ 1: { files: [7, 8] }, 2: { branch: 9, files: range(9, 600) } });
    expect(await writtenEnd(archive, start, 17, noStandby)).toBe(at(601) + notArchived);
  });

  test('is never taken for less where the archive has dropped WAL that followed the backup', async () => {
    for (let length = 1; length < 600; length += 7) {
      for (const first of [10, 11, 600, 3_000]) {
        const archive = archiveWith({ 1: { files: [7, 8, ...range(first, first + length)] } });
        expect(await writtenEnd(archive, start, 17, noStandby)).toBeNull();
      }
    }
  });

  test('is known of a backup of a standby by where that one says that it ended', async () => {
    const archive = archiveWith({ 1: { files: range(7, 20) } });
    const get = (name: string) => (name.endsWith('.backup') ? Promise.resolve(null) : archive.get(name));
    expect(await writtenEnd({ get }, start, 17, noStandby)).toBeNull();
    expect(await writtenEnd({ get }, start, 17, () => Promise.resolve(at(12) + 8n))).toBe(at(21) + notArchived);
    expect(await writtenEnd({ get }, start, 17, () => Promise.resolve(at(20) + 8n))).toBeNull();
  });

  test('is never taken for less where the archive does not answer for a moment', async () => {
    const archive = archiveWith({ 1: { files: range(7, 507) }, 2: { branch: 400, files: range(400, 1_007) } });
    for (let moment = 1; moment < 70; moment += 1) {
      let asked = 0;
      const get = (name: string) => ((asked += 1) === moment + 1 ? Promise.resolve(null) : archive.get(name));
      // Never less: an operator is asked where it cannot be told.
      expect([at(1_008) + notArchived, null]).toContain(await writtenEnd({ get }, start, 17, noStandby));
    }
  });

  test('is not taken from answers that are no files', async () => {
    const archive = archiveWith({ 1: { files: range(7, 9) } });
    const get = async (name: string) => (await archive.get(name)) ?? Buffer.from('<h1>Not found</h1>');
    expect(await writtenEnd({ get }, start, 17, noStandby)).toBe(at(10) + notArchived);
  });

  test('is not known where the archive does not answer', async () => {
    expect(await writtenEnd({ get: () => Promise.resolve(null) }, start, 17, noStandby)).toBeNull();
    const others: Archive = { get: () => Promise.resolve(Buffer.from('not found')) };
    expect(await writtenEnd(others, start, 17, noStandby)).toBeNull();
  });
});

describe("the archive's timelines", () => {
  const first = { files: range(7, 9) };
  const later = { branch: 10, files: [10] };
  /** With the file that a promotion leaves of timeline 1. */
  const ended = (archive: Archive): Archive => ({
    get: async (name) => (name === `${walFileName(1, at(10), segmentBytes)}.partial` ? anyFile : archive.get(name)),
  });

  test('are found beyond missing numbers, which are listed', async () => {
    expect(await archivedTimelines(archiveWith({ 1: first, 3: later, 14: later }), start, segmentBytes)).toMatchObject({
      found: [{ timeline: 1 }, { timeline: 3 }, { timeline: 14 }],
      missing: [2, ...range(4, 13)],
      lacksSuccessor: false,
    });
  });

  test('are searched much further after a timeline that ended in a promotion', async () => {
    expect(await archivedTimelines(ended(archiveWith({ 1: first, 90: later })), start, segmentBytes)).toMatchObject({
      missing: range(2, 89),
      lacksSuccessor: false,
    });
    expect(await archivedTimelines(ended(archiveWith({ 1: first })), start, segmentBytes)).toMatchObject({
      missing: [],
      lacksSuccessor: true,
    });
  });
});

test('where a backup of pg_basebackup ended is in its manifest', async () => {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(root, { recursive: true }));
  expect(await stopInManifest(dataDirectory(root))).toBeNull();
  const ranges = '"WAL-Ranges": [\n{ "Timeline": 1, "Start-LSN": "0/2000028", "End-LSN": "0/2000100" }\n],\n';
  await writeFile(
    join(root, 'backup_manifest'),
    `{ "Files": [${' '.repeat(100_000)}],\n${ranges}"Manifest-Checksum": ""}\n`,
  );
  expect(await stopInManifest(dataDirectory(root))).toBe(0x200_0100n);
});
