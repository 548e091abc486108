import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';

const run = promisify(execFile);
const model = await readFile(new URL('lease.pml', import.meta.url), 'utf8');
const guards = [...model.matchAll(/^#define GUARD_(\w+) (\d+)$/gm)].map(([, name = '', number = '']) => ({
  name,
  number,
}));

let cwd: string;
beforeAll(async () => {
  cwd = await mkdtemp(join(tmpdir(), 'slotkeeper-model-'));
  await writeFile(join(cwd, 'lease.pml'), model);
  await run('spin', ['-a', 'lease.pml'], { cwd });
  await run('gcc', ['-O1', '-w', '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c'], { cwd });
}, 120_000);
afterAll(() => rm(cwd, { recursive: true, force: true }));

async function search(without: string): Promise<string> {
  const { stdout } = await run(join(cwd, 'pan'), ['-m100000', '-w22', '-n'], { cwd, env: { WITHOUT: without } });
  return stdout;
}

test('no state of the model has two primaries', { timeout: 120_000 }, async () => {
  const report = await search('0');
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/too small|not completed/);
  expect(guards).toHaveLength(28);
});

test.each(guards)('the model fails without the guard $name', async ({ number }) => {
  expect(await search(number)).toContain('assertion violated');
});
