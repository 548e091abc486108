import { expect, test } from 'vitest';
import { partOfCi, selectionOf } from '../../scripts/test-selection.ts';
import { suites } from '../suites.ts';

test('CI reports against a budget for each suite that it runs', () => {
  const { budgets, vitest } = selectionOf([], true);
  expect(vitest).toContain('--reporter=./scripts/durations.js');
  const without = Object.keys(suites).filter((name) => suites[name]!.ci.length > 0 && !(budgets[name]! > 0));
  expect(without).toEqual([]);
});

test('the two parts of CI have each of its suites once', () => {
  const projects = (args: readonly string[]) => args.filter((arg) => arg.startsWith('--project=')).sort();
  expect(projects(partOfCi('serverless'))).toContain('--project=unit');
  expect(projects([...partOfCi('serverless'), ...partOfCi('servers')])).toEqual(projects(selectionOf([], true).vitest));
});
