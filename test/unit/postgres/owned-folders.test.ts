import { execFileSync } from 'node:child_process';
import { chown, mkdir, mkdtemp, readFile, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  makeDirectory,
  removeTree,
  renameDurably,
  replaceFile,
  writeSynced,
} from '../../../src/postgres/files/durable-file.ts';

/** Any user but root: what the server's user could have laid into a data directory. */
const uid = 12_345;
const owner = { uid, gid: uid, fileMode: 0o600, directoryMode: 0o700 };

describe.runIf(process.geteuid?.() === 0)('a root agent in the folder of another user', () => {
  let top: string;
  let data: string;
  let roots: string;
  const precious = (): string => join(roots, 'precious');

  beforeEach(async () => {
    top = await mkdtemp(join(tmpdir(), 'owned-'));
    execFileSync('chmod', ['755', top]);
    data = join(top, 'data');
    roots = join(top, 'roots');
    for (const folder of [data, roots]) await mkdir(folder);
    await writeFile(precious(), 'of root');
    await chown(data, uid, uid);
  });
  afterEach(() => rm(top, { recursive: true, force: true }));

  const isUntouched = async (): Promise<void> => {
    expect(await readdir(roots)).toEqual(['precious']);
    expect(await readFile(precious(), 'utf8')).toBe('of root');
    expect((await stat(precious())).uid).toBe(0);
    expect((await stat(roots)).uid).toBe(0);
  };

  test('writes over no file that a link leads to', async () => {
    for (const name of ['term', 'pgsql_tmp.term']) await symlink(precious(), join(data, name));
    await writeSynced(join(data, 'term'), 'ours', owner);
    await replaceFile(join(data, 'term'), 'ours again', owner);
    expect(await readFile(join(data, 'term'), 'utf8')).toBe('ours again');
    expect((await stat(join(data, 'term'))).uid).toBe(uid);
    await isUntouched();
  });

  test('puts nothing into a folder that a link leads to', async () => {
    await symlink(roots, join(data, 'pg_replslot'));
    await writeSynced(join(data, 'staged'), 'ours', owner);
    const refusal = /not a directory owned by the server's user/;
    await expect(writeSynced(join(data, 'pg_replslot', 'state'), 'ours', owner)).rejects.toThrow(refusal);
    await expect(makeDirectory(join(data, 'pg_replslot', 'slot'), owner)).rejects.toThrow(refusal);
    await expect(renameDurably(join(data, 'staged'), join(data, 'pg_replslot', 'slot'))).rejects.toThrow(refusal);
    await isUntouched();
  });

  test('goes by the links that root has laid', async () => {
    await symlink(roots, join(top, 'way'));
    await writeSynced(join(top, 'way', 'note'), 'ours', owner);
    expect(await readFile(join(roots, 'note'), 'utf8')).toBe('ours');
    await removeTree(join(top, 'way', 'note'));
    await isUntouched();
  });

  test('deletes nothing that a link leads to', async () => {
    await symlink(roots, join(data, 'copy'));
    await removeTree(join(data, 'copy', 'precious')).catch(() => undefined);
    await isUntouched();
    await removeTree(join(data, 'copy'));
    expect(await readdir(data)).toEqual([]);
    await isUntouched();
  });
});
