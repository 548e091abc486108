import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const node = (...words: string[]) => promisify(execFile)(process.execPath, words, { cwd: folder, env: {} });
let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'bundle-'));
  await mkdir(join(folder, 'dist'));
  const files = ['bin.js', 'bundle.js', 'program.bundle', 'program.bundle.map'].map((name) => `dist/${name}`);
  for (const file of [...files, 'package.json']) await cp(join(root, file), join(folder, file));
});
afterEach(() => rm(folder, { recursive: true }));

async function isCached(): Promise<boolean> {
  const script = `import('./dist/bundle.js').then(({ loadBundle }) => console.log(JSON.stringify(loadBundle().isCached)))`;
  return JSON.parse((await node('-e', script)).stdout) as boolean;
}

test('the program runs without a code cache, and uses one that was made for it', async () => {
  expect(await isCached()).toBe(false);
  expect((await node('dist/bin.js', '--help')).stdout).toContain('slotkeeper <command>');
  await node(join(root, 'scripts/code-cache.js'), 'dist');
  expect(await isCached()).toBe(true);
});

test('the cache of another bundle of the same length is not used', async () => {
  await node(join(root, 'scripts/code-cache.js'), 'dist');
  const path = join(folder, 'dist/program.bundle');
  await writeFile(path, (await readFile(path, 'latin1')).replace(/^\/\/ ./, '// x'), 'latin1');
  expect(await isCached()).toBe(false);
});

test('--debug shows positions in the source', async () => {
  await expect(node('dist/bin.js', 'show-config', '-c', join(folder, 'absent.yml'), '--debug')).rejects.toMatchObject({
    stderr: expect.stringMatching(/\(src\/commands\/cluster\.ts:\d+:\d+\)/) as string,
  });
});

test('the bundle leaves out unused parts of zod and rxjs', async () => {
  const { sources } = JSON.parse(await readFile(join(folder, 'dist/program.bundle.map'), 'utf8')) as {
    sources: string[];
  };
  const namesIn = (path: string) => sources.flatMap((source) => source.split(path).slice(1));
  expect(namesIn('/zod/v4/locales/')).toEqual(['en.js', 'index.js']);
  expect(namesIn('/internal/operators/')).toContain('switchMap.ts');
  expect(namesIn('/internal/operators/')).not.toContain('windowToggle.ts');
});

test('the help loads Unicode tables only for a text that needs them', async () => {
  await writeFile(
    join(folder, 'count.cjs'),
    `Intl.Segmenter = class extends Intl.Segmenter { n = console.error('tables'); };`,
  );
  const help = (command: string) => node('--require=./count.cjs', 'dist/bin.js', command, '--help');
  expect((await help('agent')).stderr).toBe('');
  const { stdout, stderr } = await help('edit-config');
  expect(stdout).toContain('postgresql.parameters.…');
  expect(stderr).toContain('tables');
});

test.each(['lifeline/main.js', 'report/rest/front-thread.js'])('%s loads without any other module', async (entry) => {
  await cp(join(root, 'dist', entry), join(folder, 'dist', entry));
  const running = node(join('dist', entry));
  running.child.stdin?.end();
  expect(await running).toEqual({ stdout: '', stderr: '' });
});
