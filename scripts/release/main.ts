// The release check: runs what has not yet passed on this commit. Arguments: the names of parts; by default all.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { cacheFolder } from '../../test/sandbox/cache.ts';
import { releaseItems } from './items.ts';
import type { Recording } from './reporter.ts';
import { type Item, openItems, presentVersion, resultsIn, resultTable, store, type Version } from './results.ts';

const file = join(cacheFolder(), 'release-results.jsonl');
const interruption = new AbortController();

/** The parts whose items are no test files. */
const taskOfPart = new Map([
  ['checks', 'check'],
  ['mutants', 'test-mutants'],
]);

/** It runs one state at a time on a loaded machine, so beside other files it would exceed its two hours. */
const fullSweep = 'test/suites/sweep/long/all.test.ts';

/** Runs a task of scripts/tasks.js, unless the check was interrupted. Resolves to whether it succeeded. */
async function runTask(args: readonly string[], recording?: Recording): Promise<boolean> {
  if (interruption.signal.aborted) return false;
  const env = { ...process.env, SLOTKEEPER_RECORDING: JSON.stringify(recording) };
  const child = spawn(process.execPath, [join('scripts', 'bootstrap.js'), ...args], { stdio: 'inherit', env });
  // The task is waited for, because it has servers to stop.
  const stop = (): unknown => child.kill('SIGTERM');
  interruption.signal.addEventListener('abort', stop);
  const [exitCode] = (await once(child, 'exit')) as [number | null];
  interruption.signal.removeEventListener('abort', stop);
  return exitCode === 0;
}

async function runItems(open: readonly Item[], version: Version): Promise<void> {
  for (const { part, name } of open) {
    const task = taskOfPart.get(part);
    if (task === undefined) continue;
    const startedMs = performance.now();
    const hasPassed = await runTask([task, name]);
    const seconds = (performance.now() - startedMs) / 1_000;
    if (!interruption.signal.aborted) store(file, version, { part, name, hasPassed, seconds });
  }
  const filters = (items: readonly Item[]): readonly string[] => [
    '--reporter=./scripts/release/reporter.ts',
    ...items.map(({ name }) => name),
  ];
  const ofSuites = open.filter(({ part }) => !taskOfPart.has(part) && part !== 'versions');
  const isAlone = ({ name }: Item): boolean => name === fullSweep;
  for (const together of [ofSuites.filter((item) => !isAlone(item)), ofSuites.filter(isAlone)]) {
    const names = new Set(together.map(({ part }) => part));
    if (names.size > 0) await runTask(['test', ...names, '--release', ...filters(together)], { file, version });
  }
  const ofVersions = open.filter(({ part }) => part === 'versions');
  if (ofVersions.length > 0)
    await runTask(['test-versions', ...filters(ofVersions)], { file, version, part: 'versions' });
}

const version = presentVersion('count');
/** The others choose versions, seeds or programs, and a stored result does not record that. */
const harmless = ['SLOTKEEPER_CACHE', 'SLOTKEEPER_RUN', 'SLOTKEEPER_LAB_LOGS'];
const choices = Object.keys(process.env).filter((name) => name.startsWith('SLOTKEEPER_') && !harmless.includes(name));
if (choices.length > 0) {
  console.error(`slotkeeper: the release check runs the tests with their defaults; unset ${choices.join(', ')}`);
  process.exitCode = 64;
} else if (version === null) {
  console.error('slotkeeper: the release check is for one commit; commit or remove what `git status` lists');
  process.exitCode = 64;
} else {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort());
  mkdirSync(cacheFolder(), { recursive: true });
  const all = releaseItems();
  const parts = process.argv.slice(2);
  const chosen = all.filter(({ part }) => parts.length === 0 || parts.includes(part));
  await runItems(openItems(chosen, resultsIn(file), version), version);
  const results = resultsIn(file);
  for (const line of ['', ...resultTable(all, results, version)]) console.log(line);
  const open = openItems(chosen, results, version).length;
  console.log(`\n${chosen.length - open} of ${chosen.length} chosen files and checks have passed on ${version.commit}`);
  if (open > 0) process.exitCode = 1;
}
