import { link, mkdtemp, open, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { rotateLog } from '../../../src/postgres/files/server-log.ts';

let folder: string;
const at = (name: string): string => join(folder, name);
const textOf = (name: string): Promise<string> => readFile(at(name), 'utf8');
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'server-log-'));
});
afterEach(() => rm(folder, { recursive: true }));

test('a log above its limit is rotated while the server has it open', async () => {
  const server = await open(at('log'), 'a');
  await server.write('1234');
  await rotateLog(at('log'), 4);
  expect(await readdir(folder)).toEqual(['log']);
  await server.write('5');
  await rotateLog(at('log'), 4);
  await server.write('abcdefghij');
  await server.close();
  expect([await textOf('log.1'), await textOf('log')]).toEqual(['12345', 'abcdefghij']);
  await rotateLog(at('log'), 4);
  expect([await textOf('log.1'), await textOf('log')]).toEqual(['cdefghij', '']);
});

test('no other file is changed through a link', async () => {
  await writeFile(at('other'), 'precious');
  await symlink(at('other'), at('soft'));
  await expect(rotateLog(at('soft'), 4)).rejects.toMatchObject({ code: 'ELOOP' });
  await link(at('other'), at('hard'));
  await rotateLog(at('hard'), 4);
  await writeFile(at('log'), '12345');
  await symlink(at('other'), at('log.1'));
  await rotateLog(at('log'), 4);
  expect(await textOf('other')).toBe('precious');
});
