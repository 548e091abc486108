import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll } from 'vitest';

const run = promisify(execFile);

/**
 * Compiles a model of this folder for the test file. `search` resolves to Spin's report on the model without the guard of that
 * number; 0 = with all guards. `hashBits` sizes the table of states.
 */
export function useModel(file: string, { optimization, hashBits }: { optimization: number; hashBits: number }) {
  const model = readFileSync(new URL(file, import.meta.url), 'utf8');
  const guards = [...model.matchAll(/^#define GUARD_(\w+) (\d+)$/gm)].map(([, name = '', number = '']) => ({
    name,
    number,
  }));
  let cwd: string;
  beforeAll(async () => {
    cwd = await mkdtemp(join(tmpdir(), 'slotkeeper-model-'));
    await writeFile(join(cwd, file), model);
    await run('spin', ['-a', file], { cwd });
    await run('gcc', [`-O${optimization}`, '-w', '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c'], { cwd });
  }, 120_000);
  afterAll(() => rm(cwd, { recursive: true, force: true }));

  const search = async (without: string): Promise<string> => {
    const options = ['-m100000', `-w${hashBits}`, '-n'];
    return (await run(join(cwd, 'pan'), options, { cwd, env: { WITHOUT: without } })).stdout;
  };
  return { guards, search };
}
