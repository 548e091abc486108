import { expect, test } from 'vitest';
import { mistakes } from '../../../src/commands/failure.ts';
import { readYaml } from '../../../src/config/yaml-document.ts';
import type { Problem } from '../../../src/domain/problem.ts';

function problemsIn(text: string): readonly Problem[] {
  const read = readYaml(text);
  return 'problems' in read ? read.problems : [];
}

test.each([
  ['consul:\n\thost: a\n  port: 1\n', 'line 2, column 1: this line is indented with a tab; use spaces'],
  ['scope:\u00a0shop\nname: a\n', 'line 1, column 1: this line contains a no-break space; use ordinary spaces'],
  ['```yaml\nscope: shop\n```\n', 'line 1, column 1: this line is a Markdown code fence; remove it'],
])('the first error names the cause in %j', (text, what) => {
  expect(problemsIn(text)[0]?.what).toBe(what);
});

test('the same characters are allowed inside a value', () => {
  expect(problemsIn('script: |\n  a\n  \tb: c\n  \u00a0\n')).toEqual([]);
});

test('a shortened list of errors is not taken for their number', () => {
  expect(mistakes(problemsIn('k: "a" b\n'.repeat(300)))).toBe('more than 100 errors');
});
