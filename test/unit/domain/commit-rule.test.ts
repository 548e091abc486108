import { expect, test } from 'vitest';
import { commitRule, implies, parseCommitRule, quorumSetting } from '../../../src/domain/commit-rule.ts';
import { subsets } from '../../sim/lead/quorum-overlap.ts';

test('implies agrees with enumeration for all rules over five standbys', () => {
  const sizes = [0, 1, 2, 3, 4, 5];
  const sets = sizes.flatMap((size) => subsets(['a', 'b', 'c', 'd', 'e'], size));
  const rules = sets.flatMap((names) => sizes.slice(0, names.length + 1).map((count) => commitRule(count, names)));
  for (const rule of rules) {
    const expected = rules.map(({ count, names }) =>
      subsets(rule.names, rule.count).every((set) => set.filter((name) => names.includes(name)).length >= count),
    );
    expect(rules.map((promise) => implies(rule, promise))).toEqual(expected);
  }
});

test.each([
  ['', 0, []],
  ['ANY 1 (*)', 0, []],
  ['b, a', 1, ['a', 'b']],
  ['first 2(a,b,c)', 2, ['a', 'b', 'c']],
  ['ANY 1 ("pg-1",pg2)', 1, ['pg-1', 'pg2']],
])('parses the setting "%s"', (setting, count, names) => {
  expect(parseCommitRule(setting)).toEqual({ count, names });
});

test('quotes keywords and unusual names', () => {
  const rule = commitRule(2, ['1', 'Any', 'a "b" (c)', 'node_1']);
  expect(quorumSetting(rule)).toBe('ANY 2 ("1","Any","a ""b"" (c)",node_1)');
  expect(parseCommitRule(quorumSetting(rule))).toEqual(rule);
});
