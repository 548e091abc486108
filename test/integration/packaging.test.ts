import { spawnSync } from 'node:child_process';
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { beforeEach, expect, test } from 'vitest';
import { removeWhatOnlyDevelopersRead } from '../../scripts/package/prune.ts';

const root = new URL('../../', import.meta.url);
let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  return () => rm(folder, { recursive: true });
});

test('every library in the packages keeps its licence', async () => {
  const lock = JSON.parse(await readFile(new URL('package-lock.json', root), 'utf8')) as {
    readonly packages: Readonly<Record<string, { readonly dev?: boolean; readonly optional?: boolean }>>;
  };
  const libraries = Object.entries(lock.packages).filter(([path, { dev }]) => path !== '' && dev !== true);
  expect(libraries).not.toEqual([]);
  for (const [path] of libraries) {
    const copy = join(folder, path.replaceAll('/', '-'));
    for (const entry of await readdir(new URL(path, root), { withFileTypes: true }))
      if (entry.isFile()) await cp(new URL(`${path}/${entry.name}`, root), join(copy, entry.name));
    await removeWhatOnlyDevelopersRead(copy);
    expect(await readdir(copy), path).toContainEqual(expect.stringMatching(/licen[cs]e|readme/i));
  }
});

test.runIf(process.platform === 'linux')('systemd accepts the unit without a warning', async () => {
  const unit = await readFile(new URL('scripts/package/slotkeeper.service', root), 'utf8');
  const file = join(folder, 'slotkeeper.service');
  // The programs that it names need not be installed here.
  await writeFile(file, unit.replaceAll(/^(Exec\w+=)\S+/gm, '$1/bin/true'));
  const verified = spawnSync('systemd-analyze', ['verify', '--man=no', file], { encoding: 'utf8' });
  expect(verified.error).toBeUndefined();
  expect(verified.stderr).not.toContain('slotkeeper.service');
  expect(verified.status).toBe(0);
});
