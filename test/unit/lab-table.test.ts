import { expect, test } from 'vitest';
import { planOf } from '../support/network/random-plan.ts';
import { tableReport, type TableResult } from '../support/network/table-report.ts';

function run(seconds: number, primaries: readonly string[], over: Partial<TableResult> = {}): TableResult {
  return {
    row: 'loss',
    agent: 'slotkeeper',
    figures: { 's without writes': seconds },
    primaries,
    failures: [],
    summary: '',
    ...over,
  };
}

test("the lab's table has the median, the range, restarts and findings", () => {
  const report = tableReport([
    run(30, ['n1', 'n2'], { twoPrimaries: true, failures: ['two servers wrote'] }),
    run(0.2, ['n1']),
    run(9, ['n1', 'n1']),
  ]).replaceAll(/ +/g, ' ');
  expect(report).toContain('| 9.0 (0.20 to 30.0, n=3); failover in 1 of 3; primary restarted in 1 | not run |');
  expect(report).toContain('| two writable primaries | in 1 of 3 | in 0 of 0 |');
  expect(report).toContain('- loss: two servers wrote');
});

test('a random plan with a fixed mode never leaves it', () => {
  const { options, rounds } = planOf(7, 100, 'quorum');
  expect(options.quorum).toBe(true);
  expect(planOf(7, 100).rounds.map(({ action }) => action)).toContain('toggle-synchronous');
  expect(rounds.map(({ action }) => action)).not.toContain('toggle-synchronous');
});
