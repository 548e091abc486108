// What CI lints. Linting the whole tree takes several minutes, and is left to `npm run check` and the release check.

import { execFileSync } from 'node:child_process';
import { releases } from '../test/support/released/recording.ts';

/** The paths of all code that has changed since the last release; `.` if the linter's rules may have changed too. */
export function newCode(): readonly string[] {
  const git = (...args: readonly string[]): string[] => execFileSync('git', args, { encoding: 'utf8' }).split('\0');
  const changed = [
    ...git('diff', '-z', '--name-only', '--diff-filter=d', ...releases.slice(-1), '--'),
    ...git('ls-files', '-z', '--others', '--exclude-standard'),
  ];
  const code = changed.filter((file) => /\.[cm]?[jt]s$/.test(file));
  const hasNewRules = ['eslint.config.js', 'tsconfig.json'].some((file) => changed.includes(file));
  return hasNewRules || code.length === 0 ? ['.'] : code;
}
