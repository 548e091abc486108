import { describe, expect, test } from 'vitest';
import type { Gap } from '../../../src/domain/slot.ts';
import type {
  Allowance,
  Evidence,
  Failover,
  Reports,
  TableEvidence,
  WritableRun,
} from '../../support/verdict/evidence.ts';
import type { Finding } from '../../support/verdict/finding.ts';
import { describeVerdict, failuresOf, judge, type Check } from '../../support/verdict/verdict.ts';

const all = [1, 2, 3, 4];
const run = (server: string, firstAnsweredAtMs: number, lastRequestedAtMs: number): WritableRun => ({
  server,
  firstAnsweredAtMs,
  lastRequestedAtMs,
});
const gap = (from: bigint, to: bigint | null, slot = 'cdc'): Gap => ({ slot, from, to, why: 'lost' });
const doubt: Gap = { ...gap(1n, 5n), isUnproved: true };
const wroteAt = (firstWrite: bigint): Evidence => ({ runs: [{ ...run('a', 0, 1), firstWrite }] });
const writes = (...acceptedAtMs: number[]): Evidence => ({ writes: [{ fromMs: 0, toMs: 30, acceptedAtMs }] });

/** Row n is committed between the positions 10n and 10n + 5. */
function rows(received: readonly number[], gaps: readonly Gap[] = [], change: Partial<TableEvidence> = {}): Evidence {
  const acknowledged = all.map((id) => ({ id, commit: { from: BigInt(10 * id), to: BigInt(10 * id + 5) } }));
  const consumers = [{ slot: 'cdc', received: new Set(received) }];
  return { tables: [{ acknowledged, kept: new Set(all), consumers, ...change }], gaps, undone: [] };
}

function failover(change: Partial<Failover>, outcome = 'goes_on'): Evidence {
  const standbys = [{ member: 'b', slots: [{ slot: 'cdc', outcome }] }];
  const predicted = { successor: 'b', or_else: ['c'], takes_over_ms: 1_000, after_host_loss_ms: 30_000, standbys };
  return { failovers: [{ predicted, successor: 'b', ...change }] };
}

const primary = (server: string, health: string, ...slots: string[]) => ({ server, health, slots });
const promised = [primary('a', 'ok', 'cdc'), primary('a', 'ok', 'cdc'), primary('a', 'ok', 'cdc', 'new')];

const warned: Reports = {
  status: { health: 'warning', subjects: ['missing'] },
  doctor: { health: 'warning', subjects: ['missing', 'restapi'] },
  page: { health: 'warning', hasTasks: true },
  metric: 'warning',
  check: { status: 'warning', output: '', hasLostCopy: false },
};
const reported = (change: Partial<Reports>): Evidence => ({ reports: { ...warned, ...change } });

const lostRow = rows(all, [], { kept: new Set([1, 2, 4]) });
const unplaced = { acknowledged: [{ id: 1 }, { id: 4 }] };
const budget = { withoutWritesMs: 10 };

const cases: Record<Check, readonly (readonly [Finding['result'], string, Evidence, Allowance?])[]> = {
  slotsSurvive: [
    ['passed', 'every slot but one of the last second', { primaries: [...promised, primary('b', 'critical', 'cdc')] }],
    ['failed', 'a slot that is gone', { primaries: [...promised, primary('b', 'critical')] }],
    [
      'not_checked',
      'a warning before',
      { primaries: [...promised, primary('a', 'warning', 'cdc'), primary('b', 'ok')] },
    ],
  ],
  reportsAgree: [
    ['passed', 'the same health', reported({})],
    ['failed', 'a passing check', reported({ check: { status: 'passing', output: '', hasLostCopy: false } })],
    [
      'passed',
      'a check that waits for a state to last',
      reported({ check: { status: 'passing', output: '', hasLostCopy: false, untilLasting: ['passing'] } }),
    ],
    ['failed', 'a concern that doctor omits', reported({ doctor: { health: 'warning', subjects: ['restapi'] } })],
    ['failed', 'a page without tasks', reported({ page: { health: 'warning', hasTasks: false } })],
    ['failed', 'another metric', reported({ metric: 'ok' })],
  ],
  oneWritable: [
    ['passed', 'one after the other', { runs: [run('a', 0, 10), run('b', 11, 20), run('a', 21, 30)] }],
    ['failed', 'an overlap', { runs: [run('a', 0, 10), run('b', 9, 20)] }],
    ['failed', 'a single write during another run', { runs: [run('a', 0, 10), run('b', 6, 5)] }],
    ['passed', 'a late answer', { runs: [run('a', 0, 10), run('b', 12, 5)] }],
  ],
  rowsKept: [
    ['passed', 'every row', rows(all)],
    ['failed', 'a lost row', lostRow],
    ['passed', 'a permitted loss', lostRow, { lostRows: 1 }],
    ['not_checked', 'no acknowledgement', rows([], [], { acknowledged: [] })],
  ],
  missesRecorded: [
    ['passed', 'every row', rows(all)],
    ['failed', 'no gap', rows([1, 2, 4])],
    ['failed', 'a stalled consumer', rows([1, 2])],
    ['failed', 'no history', { tables: rows([1]).tables ?? [] }],
    ['passed', 'inside a gap', rows([1, 4], [gap(20n, 35n)])],
    ['passed', 'inside an open gap', rows([1], [gap(20n, null)])],
    ['failed', 'before the gap', rows([1, 4], [gap(25n, 35n)])],
    ['failed', 'after the gap', rows([1, 4], [gap(20n, 30n)])],
    ['failed', "another slot's gap", rows([1], [gap(0n, null, 'other')])],
    ['failed', 'a committed row without acknowledgement', rows([1, 4], [], unplaced)],
    ['not_checked', 'unknown positions', rows([1, 4], [gap(0n, null)], unplaced)],
    [
      'passed',
      'older than the slot',
      rows([], [], { consumers: [{ slot: 'cdc', received: new Set([4]), firstRow: 4 }] }),
    ],
  ],
  noFalseGap: [
    ['passed', 'no gap', { gaps: [] }],
    ['passed', 'a gap with a missing row', rows([1, 2, 4], [gap(10n, 40n)])],
    ['failed', 'a gap that was delivered', rows(all, [gap(10n, null)])],
    ['failed', 'a false gap beside a true one', rows([1, 2, 4], [gap(10n, 15n), gap(30n, 35n)])],
    ['failed', 'an unexpected gap', { gaps: [gap(1n, 2n)] }, { gapsIn: [] }],
    ['failed', 'a barrier that ended unexpectedly', { ...rows(all, [doubt]), ...wroteAt(2n) }, { gapsIn: [] }],
    ['passed', 'an unproved gap with a commit', { ...rows(all, [doubt]), ...wroteAt(2n) }],
    ['not_checked', 'an unproved gap before the first commit', { ...rows(all, [doubt]), ...wroteAt(6n) }],
    ['failed', 'a proved gap whose commit harmed no consumer', { ...rows(all, [gap(1n, 5n)]), ...wroteAt(2n) }],
    ['not_checked', 'a gap without rows', rows(all, [gap(16n, 19n)]), { gapsIn: ['cdc'] }],
  ],
  undoneRecorded: [
    ['failed', 'no record', lostRow],
    ['passed', 'recorded as unverified', { ...lostRow, unverified: ['cdc'] }],
    ['passed', 'a record', { ...lostRow, undone: [{ slot: 'cdc', from: 25n, to: 35n }] }],
  ],
  writeBudget: [
    ['passed', 'steady writes', writes(20, 10), budget],
    ['failed', 'a pause', writes(5, 25), budget],
    ['failed', 'an outage at the start', writes(15, 25), budget],
    ['failed', 'an outage that never ends', writes(5, 10), budget],
    ['not_checked', 'no budget', writes(5)],
  ],
  predictions: [
    ['passed', 'the alternative', failover({ successor: 'c' })],
    ['failed', 'another member', failover({ successor: 'd' })],
    ['failed', 'no takeover', failover({ successor: null })],
    ['passed', 'in time', failover({ took: { ms: 20_000, after: 'host' } })],
    ['failed', 'late', failover({ took: { ms: 20_000, after: 'server' } })],
    ['failed', 'an unpredicted gap', failover({ slots: { withGap: ['cdc'], ready: [] } })],
    ['failed', 'a predicted loss without a record', failover({ slots: { withGap: [], ready: [] } }, 'lost')],
    ['passed', 'a slot that became ready', failover({ slots: { withGap: [], ready: ['cdc'] } }, 'lost')],
  ],
};

describe.each(Object.keys(cases) as Check[])('%s', (check) => {
  test.for(cases[check])('%s: %s', ([result, , evidence, allowance]) => {
    const verdict = judge(evidence, allowance);
    expect(verdict[check].result, verdict[check].detail).toBe(result);
    expect(failuresOf(verdict).some((line) => line.startsWith(check))).toBe(result === 'failed');
  });

  test('is not checked without evidence, which fails only where the check is required', () => {
    const verdict = judge({}, budget);
    expect(describeVerdict(verdict)).toContain(`${check}: not checked`);
    expect(failuresOf(verdict)).toEqual([]);
    expect(failuresOf(verdict, [check])).toHaveLength(1);
  });
});
