// Adds the configurations of a release's unit tests, samples and manual to configurations.jsonl, if the release accepts them:
// npx tsx test/support/released/record-configurations.ts <commit>

import { readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { parse } from 'yaml';
import { isMap } from '../../../src/config/field.ts';
import { run } from '../../sandbox/run.ts';
import { configurationsFile, recordedConfigurations } from './configurations.ts';
import { exportsOf, isAccepted, readerModules, readWith, withCheckout, type Input, type Readers } from './readers.ts';

const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error('usage: record-configurations.ts <commit>');

/** Longer ones are generated, to test the limits. */
const longest = 12_000;

/** Runs the release's tests of its readers, after making the readers write down their arguments. */
async function inputsOfTests(folder: string, files: readonly string[]): Promise<readonly Input[]> {
  const log = join(folder, 'inputs.jsonl');
  const tap = async (module: string, name: string, input: string): Promise<void> => {
    const path = join(folder, 'src', module);
    const source = (await readFile(path, 'utf8')).replace(`export function ${name}(`, 'function untapped(');
    const tapped = `import { appendFileSync } from 'node:fs';
      export function ${name}(...all) {
        appendFileSync(${JSON.stringify(log)}, JSON.stringify(${input}) + '\\n');
        return untapped(...all);
      }`;
    await writeFile(path, `${source}\n${tapped}\n`);
  };
  await tap('config/agent.ts', 'decodeAgentConfig', `{ place: 'file', text: all[0], env: all[1] }`);
  await tap('config/dynamic.ts', 'decodeDynamicConfig', `{ place: 'cluster', text: all[0], ha: all[1] ?? null }`);
  const tests: string[] = [];
  for (const name of files.filter((it) => /^test\/unit\/.*\.test\.ts$/.test(it))) {
    const source = await readFile(join(folder, name), 'utf8');
    if (!/decode(Agent|Dynamic)Config/.test(source)) continue;
    // Properties would add random inputs.
    await writeFile(join(folder, name), source.replaceAll(/\bfc\.assert\(/g, '(() => undefined)('));
    tests.push(name);
  }
  const vitest = [join('node_modules', 'vitest', 'vitest.mjs'), 'run', '--project', 'unit', ...tests];
  // Only their inputs matter. A test may fail here because its property did not run, or by its time limit.
  await run(process.execPath, vitest, { cwd: folder, timeoutMs: 300_000 }).catch(() => undefined);
  // Temporary folders have another name in every run.
  const temporary = new RegExp(`${tmpdir()}/slotkeeper-[a-z]+-\\w+`, 'g');
  return (await readFile(log, 'utf8'))
    .replaceAll(temporary, '/srv/folder')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Input);
}

/** Whole files, and the manual's fragments, which are tried as a cluster configuration and as part of a file. */
function inputsOfSample(text: string): readonly Input[] {
  let value: unknown;
  try {
    value = parse(text, { logLevel: 'error' });
  } catch {
    return [];
  }
  if (!isMap(value) || !Object.keys(value).every((key) => /^[a-z_0-9]+$/.test(key))) return [];
  const env = { PATRONI_SCOPE: 'shop', PATRONI_NAME: 'alpha', PATRONI_POSTGRESQL_DATA_DIR: '/srv/data' };
  const file = 'consul' in value ? text : `${text}\nconsul: {}\n`;
  const asCluster: Input = { place: 'cluster', text: JSON.stringify(value), ha: 'manage' };
  return [{ place: 'file', text: file, env }, ...('scope' in value ? [] : [asCluster])];
}

async function inputsOfSamples(folder: string, files: readonly string[]): Promise<readonly Input[]> {
  const texts: string[] = [];
  for (const name of files) {
    if (/(slotkeeper|patroni)[^/]*\.ya?ml$|^test\/.*\.ya?ml$/.test(name))
      texts.push(await readFile(join(folder, name), 'utf8'));
    if (!name.endsWith('.md')) continue;
    const page = await readFile(join(folder, name), 'utf8');
    for (const [, fenced, indented = ''] of page.matchAll(/```(?:ya?ml|json)\n([^]*?)```|\n\n((?: {4}.*\n)+)/g))
      texts.push(fenced ?? indented.replaceAll(/^ {4}/gm, ''));
  }
  return texts.flatMap(inputsOfSample);
}

const accepted = await withCheckout(commit, async (folder) => {
  const readers = await exportsOf<Readers>(folder, readerModules);
  const files = (await run('tar', ['-tf', join(folder, 'source.tar')])).trim().split('\n');
  const inputs = [...(await inputsOfSamples(folder, files)), ...(await inputsOfTests(folder, files))];
  return inputs.filter((input) => JSON.stringify(input).length <= longest && isAccepted(readWith(readers, input)));
});
const lines = new Set([...recordedConfigurations(), ...accepted].map((input) => JSON.stringify(input)));
await writeFile(configurationsFile, `${[...lines].sort().join('\n')}\n`);
