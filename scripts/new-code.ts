// What CI lints and checks for its format. The whole tree takes minutes, and is left to `npm run check` and the release check.

import { execFileSync } from 'node:child_process';

/** A commit on which `npm run check` has passed. */
const checked = 'fb12dd99b';

/** The paths of all files that have changed since then; `.` if the rules may have changed too. */
export function newCode(): readonly string[] {
  const git = (...args: readonly string[]): string[] => execFileSync('git', args, { encoding: 'utf8' }).split('\0');
  const changed = [
    ...git('diff', '-z', '--name-only', '--diff-filter=d', checked, '--'),
    ...git('ls-files', '-z', '--others', '--exclude-standard'),
  ].filter((file) => file !== '');
  const hasNewRules = ['eslint.config.js', 'tsconfig.json', '.prettierrc.json'].some((file) => changed.includes(file));
  return hasNewRules || changed.length === 0 ? ['.'] : changed;
}
