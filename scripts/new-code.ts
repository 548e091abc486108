// What CI lints and checks for its format. The whole tree takes minutes, and is left to `npm run check` and the release check.

import { execFileSync, spawnSync } from 'node:child_process';
import { lstatSync } from 'node:fs';

/** A commit on which `npm run check` has passed. */
const checked = '1928c1c5';

const rules = ['eslint.config.js', 'tsconfig.json', '.prettierrc.json', 'package-lock.json'];

/** The paths of all files that have changed since then; `.` if the rules may have changed too. Null = unknown, with a message. */
export function newCode(): readonly string[] | null {
  if (spawnSync('git', ['cat-file', '-e', checked]).status !== 0) {
    console.error(
      `slotkeeper: CI needs the git history, with commit ${checked}; in a shallow clone, run git fetch --unshallow`,
    );
    return null;
  }
  const git = (...args: readonly string[]): string[] => execFileSync('git', args, { encoding: 'utf8' }).split('\0');
  const changed = [
    ...git('diff', '-z', '--name-only', '--no-renames', checked, '--'),
    ...git('ls-files', '-z', '--others', '--exclude-standard'),
  ];
  const files = changed.filter((file) => lstatSync(file, { throwIfNoEntry: false })?.isFile());
  // With the prefix, no name is taken for an option.
  return files.length === 0 || rules.some((file) => changed.includes(file)) ? ['.'] : files.map((file) => `./${file}`);
}
