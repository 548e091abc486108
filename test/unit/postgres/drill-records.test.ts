import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { DrillRecord } from '../../../src/domain/last-drill.ts';
import { NewerFormatError } from '../../../src/domain/stored-format.ts';
import { type DataDirectory, dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { watchDrillRecords, writeDrillRecords } from '../../../src/postgres/files/drill-records.ts';

async function emptyDirectory(): Promise<DataDirectory & { readonly file: string }> {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(root, { recursive: true }));
  return { ...dataDirectory(root), file: join(root, 'slotkeeper.drills.json') };
}

const failure: DrillRecord = {
  ...{ identity: '7-1', incarnation: 0x1_0000_1000n, atWallMs: 1_000, transactions: 3, maxWalBytes: 64 },
  ...{ outcome: 'different', reason: 'the copy skips a transaction', plugin: 'pgoutput' },
};

test('the agent sees each new version of the records, and their removal', async () => {
  const directory = await emptyDirectory();
  const read = watchDrillRecords(directory);
  await expect(read()).resolves.toBeNull();
  for (const record of [failure, { ...failure, incarnation: null, transactions: 4, damagedBefore: 9n }]) {
    const slots = new Map([['orders', record]]);
    await writeDrillRecords(directory, slots);
    await expect(read()).resolves.toEqual({ kind: 'read', slots });
  }
  await rm(directory.file);
  await expect(read()).resolves.toBeNull();
});

test.each(['', '{"slots": [{"name": "orders"}]}'])('the file %j is damaged, not empty', async (text) => {
  const directory = await emptyDirectory();
  await writeFile(directory.file, text);
  await expect(watchDrillRecords(directory)()).resolves.toEqual({
    kind: 'unreadable',
    why: `${directory.file} is damaged`,
  });
});

test('a newer format is neither read nor replaced', async () => {
  const directory = await emptyDirectory();
  const text = '{"format_version": 2, "slots": []}';
  await writeFile(directory.file, text);
  await expect(watchDrillRecords(directory)()).resolves.toMatchObject({ kind: 'unreadable' });
  await expect(writeDrillRecords(directory, new Map())).rejects.toThrow(NewerFormatError);
  await expect(readFile(directory.file, 'utf8')).resolves.toBe(text);
});
