import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import {
  expectMadeFor,
  forgetUpgrade,
  formerNote,
  noteOfScope,
  readUpgradeNote,
  type UpgradeNote,
  writeUpgradeNote,
} from '../../../../../src/commands/upgrade/postgres/upgrade-note.ts';

let folder = '';
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
});

const place = (major: number) => ({ dataDir: join(folder, `${major}`), binDir: '/bin', identifier: `${major}` });
const noteOf = (from: number, to: number, former: string | null): UpgradeNote => ({
  ...{ old: place(from), new: { ...place(to), isOpen: false }, keys: {}, former },
});

/** As an agent that has led leaves it. */
async function makeData(major: number, files: Readonly<Record<string, string>>): Promise<void> {
  await mkdir(place(major).dataDir);
  for (const [name, text] of Object.entries(files)) await writeFile(join(place(major).dataDir, name), text);
}

test('an upgrade that fails leaves the way back from the one before', async () => {
  const first = noteOf(15, 17, null);
  await writeUpgradeNote(first, null);
  const second = noteOf(17, 18, await formerNote(place(17).dataDir));
  await writeUpgradeNote(second, null);
  expect(await readUpgradeNote(place(17).dataDir)).toEqual(second);
  await forgetUpgrade(second, null);
  expect(await readUpgradeNote(place(17).dataDir)).toEqual(first);
  expect(await readUpgradeNote(place(18).dataDir)).toBeNull();
  await forgetUpgrade(first, null);
  expect(await readUpgradeNote(place(15).dataDir)).toBeNull();
});

test.each([
  ['nobody has led with it', { PG_VERSION: '18\n' }, false],
  ['an agent has led with it', { PG_VERSION: '18\n', 'slotkeeper.term': '{}' }, true],
  ['somebody has deleted it', {}, false],
])('the new cluster is only deleted where it has no data of its own: %s', async (_what, files, isOpen) => {
  await makeData(18, files);
  await writeUpgradeNote(noteOf(17, 18, null), null);
  expect((await readUpgradeNote(place(18).dataDir))?.new.isOpen).toBe(isOpen);
});

test('an upgrade to 18 is not ended by a command that asks for 17', async () => {
  await makeData(18, { PG_VERSION: '18\n' });
  const note = noteOf(15, 18, null);
  await expectMadeFor(note, 18);
  await expect(expectMadeFor(note, 17)).rejects.toThrow('created PostgreSQL 18');
});

test('what an upgrade of a former cluster has left on the same path does not count', async () => {
  const note = noteOf(15, 18, null);
  await writeUpgradeNote(note, null);
  await mkdir(join(place(15).dataDir, 'global'), { recursive: true });
  // The system identifier is in the first eight bytes.
  await writeFile(join(place(15).dataDir, 'global', 'pg_control'), new BigUint64Array([77n]));
  expect(await noteOfScope(place(15).dataDir, '77')).toBeNull();
  // The data here is not the one that its members lead with: which cluster is meant is for a person to say.
  expect(await noteOfScope(place(15).dataDir, '78')).toEqual(note);
  expect(await noteOfScope(place(15).dataDir, '15')).toEqual(note);
});
