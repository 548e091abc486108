import { mkdtemp, open, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { patchFile, prepared, replaceFile } from '../../../src/postgres/files/durable-file.ts';

const owner = { uid: process.geteuid!(), gid: process.getegid!(), fileMode: 0o600, directoryMode: 0o700 };

const letters = 'a b c d e f g h i j k l'.split(' ');

async function emptyFolder() {
  const folder = await mkdtemp(join(tmpdir(), 'durable-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

/** Runs the writers together. Each starts one file operation later than the one before it. */
function overlapping(folder: string, writers: readonly (() => Promise<unknown>)[]) {
  return Promise.all(
    writers.map(async (write, index) => {
      for (let step = 0; step < index; step += 1) await stat(folder);
      await write();
    }),
  );
}

test('writers that replace one file at once all succeed, and leave one complete version', async () => {
  const folder = await emptyFolder();
  const path = join(folder, 'note');
  const texts = letters.map((letter) => letter.repeat(100_000));
  await overlapping(
    folder,
    texts.map((text) => () => replaceFile(path, text, owner)),
  );
  expect(texts).toContain(await readFile(path, 'utf8'));
  expect(await readdir(folder)).toEqual(['note']);
});

test('writers that patch a new file at once all succeed', async () => {
  const folder = await emptyFolder();
  const path = join(folder, 'page');
  await overlapping(
    folder,
    letters.map((letter, offset) => () => patchFile(path, offset, Buffer.from(letter), owner)),
  );
  expect(await readFile(path, 'utf8')).toBe(letters.join(''));
  expect(await readdir(folder)).toEqual(['page']);
});

test('a write removes the drafts of its file that are older than its process, and nothing else', async () => {
  const folder = await emptyFolder();
  const others = ['pgsql_tmp.note', 'pgsql_tmp.note.conf', 'pgsql_tmp.note.conf.0123456789ab', 'note.0123456789ab'];
  const beforeStart = new Date(Date.now() - (process.uptime() + 1) * 1_000);
  for (const name of ['pgsql_tmp.note.0123456789ab', ...others]) {
    await writeFile(join(folder, name), '');
    await utimes(join(folder, name), beforeStart, beforeStart);
  }
  const inUse = 'pgsql_tmp.note.ba9876543210';
  await writeFile(join(folder, inUse), '');
  await replaceFile(join(folder, 'note'), 'text', owner);
  expect((await readdir(folder)).sort()).toEqual(['note', inUse, ...others].sort());
});

test('a file whose preparation fails is closed, and is not left to the garbage collector', async () => {
  const file = await open(join(await emptyFolder(), 'file'), 'w');
  await expect(prepared(file, () => Promise.reject(new Error('EACCES')))).rejects.toThrow('EACCES');
  expect(file.fd).toBe(-1);
});
