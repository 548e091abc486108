import { expect, test } from 'vitest';
import { selectionOf } from '../../scripts/test-selection.ts';
import { suites } from '../suites.ts';

test('CI reports against a budget for each suite that it runs', () => {
  const { budgets, vitest } = selectionOf([], true);
  expect(vitest).toContain('--reporter=./scripts/durations.js');
  const without = Object.keys(suites).filter((name) => suites[name]!.ci.length > 0 && !(budgets[name]! > 0));
  expect(without).toEqual([]);
});
