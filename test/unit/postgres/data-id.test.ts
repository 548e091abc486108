import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rename, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { readLastTerm, writeTerm } from '../../../src/manage/postgres/files/term-file.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { dataIdOf } from '../../../src/postgres/files/data-id.ts';
import { eventually } from '../../support/eventually.ts';

/** Overwrites the control file as a checkpoint does, until the file system's coarse clock shows it. */
async function checkpoint(root: string): Promise<void> {
  const path = join(root, 'global', 'pg_control');
  const before = await stat(path, { bigint: true });
  const hasChanged = async (): Promise<boolean> => {
    await writeFile(path, 'first', { flag: 'r+' });
    return (await stat(path, { bigint: true })).ctimeNs > before.ctimeNs;
  };
  await eventually(hasChanged, { what: 'a later change time', timeoutMs: 10_000 });
}

test('the identifier of a data directory survives writes and a rename, and no copy has it', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'data-id-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [root, moved] = [join(folder, 'data'), join(folder, 'moved')];
  expect(await dataIdOf(root)).toEqual({});
  await mkdir(join(root, 'global'), { recursive: true });
  await writeFile(join(root, 'global', 'pg_control'), 'first control file');
  await checkpoint(root);
  const { dataId } = await dataIdOf(root);
  expect(dataId).toMatch(/^\d+$/);

  await checkpoint(root);
  await rename(root, moved);
  expect(await dataIdOf(moved)).toEqual({ dataId });

  await writeTerm(dataDirectory(moved), 'alpha', 7);
  await promisify(execFile)('cp', ['-a', moved, root]);
  await checkpoint(root);
  const copy = await dataIdOf(root);
  expect(copy.dataId).toMatch(/^\d+$/);
  expect(copy.dataId).not.toBe(dataId);
  const notes = await Promise.all([moved, root].map((each) => readLastTerm(dataDirectory(each), 'alpha')));
  expect(notes.map(({ term }) => [term?.term, term?.isCopied])).toEqual([
    [7, undefined],
    [7, true],
  ]);
});
