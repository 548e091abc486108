// The release check's results. Each is stored as soon as it is known, under the hash of the tree that it is valid for.

import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

export interface Version {
  readonly tree: string;
  readonly commit: string;
}

/** A test file or a check. The part `versions` has the same files as two suites. */
export interface Item {
  readonly part: string;
  readonly name: string;
}

export interface Result extends Item, Version {
  readonly hasPassed: boolean;
  readonly seconds: number;
}

/** Null = the files differ from the last commit, so no hash describes them. */
export function presentVersion(untracked: 'count' | 'ignored'): Version | null {
  const git = (...args: readonly string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim();
  if (git('status', '--porcelain', `--untracked-files=${untracked === 'count' ? 'normal' : 'no'}`) !== '') return null;
  return { tree: git('rev-parse', 'HEAD^{tree}'), commit: git('rev-parse', '--short', 'HEAD') };
}

/** Stores nothing if the files have changed since `version`, because it is then unknown what was tested. */
export function store(file: string, version: Version, result: Omit<Result, keyof Version>): void {
  // The line break comes first, so that a line which a killed run has cut short does not damage the next one.
  if (presentVersion('ignored')?.tree === version.tree)
    appendFileSync(file, `\n${JSON.stringify({ ...version, ...result })}`);
}

/** The oldest first. */
export function resultsIn(file: string): readonly Result[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  return lines.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line) as Result);
}

function resultsOf({ part, name }: Item, results: readonly Result[]): readonly Result[] {
  return results.filter((result) => result.part === part && result.name === name);
}

/** The items whose last result on this tree is not a pass. */
export function openItems(items: readonly Item[], results: readonly Result[], { tree }: Version): readonly Item[] {
  return items.filter((item) => resultsOf(item, results).findLast((each) => each.tree === tree)?.hasPassed !== true);
}

/** One row for each part, and a line for each item that has failed on this tree, even if it passed later. */
export function resultTable(items: readonly Item[], results: readonly Result[], version: Version): readonly string[] {
  const here = results.filter(({ tree }) => tree === version.tree);
  const row = (part: string, numbers: readonly (number | string)[], earlier: string): string =>
    `${part.padEnd(14)}${numbers.map((each) => String(each).padStart(9)).join('')}  ${earlier}`.trimEnd();
  const rows = [...new Set(items.map(({ part }) => part))].map((part) => {
    const own = items.filter((item) => item.part === part);
    const last = own.flatMap((item) => resultsOf(item, here).at(-1) ?? []);
    const passed = last.filter(({ hasPassed }) => hasPassed).length;
    const seconds = Math.round(last.reduce((sum, each) => sum + each.seconds, 0));
    const notRun = own.filter((item) => resultsOf(item, here).length === 0);
    const commits = notRun.map((item) => resultsOf(item, results).findLast((each) => each.hasPassed)?.commit ?? 'none');
    const earlier = [...new Set(commits)].map((one) => `${one} (${commits.filter((each) => each === one).length})`);
    return row(part, [passed, last.length - passed, notRun.length, seconds], earlier.join(', '));
  });
  const failures = items.flatMap((item) => {
    const runs = resultsOf(item, here);
    const state = runs.at(-1)?.hasPassed === true ? 'passed only when repeated' : 'failed';
    return runs.some(({ hasPassed }) => !hasPassed) ? [`${state}: ${item.part} ${item.name}`] : [];
  });
  const heading = row(version.commit, ['passed', 'failed', 'not run', 'seconds'], 'where those not run passed last');
  return [heading, ...rows, ...failures];
}
