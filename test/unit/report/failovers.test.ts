import { describe, expect, test } from 'vitest';
import { ofPresentCluster } from '../../../src/cluster/upgrades.ts';
import { slotHistoryTable } from '../../../src/commands/slots/slot-history.ts';
import { changeLines } from '../../../src/commands/status/history.ts';
import { readWith } from '../../../src/consul/codec/reading.ts';
import { decodeLeaderHistory, encodeLeaderHistory } from '../../../src/consul/codec/records.ts';
import type { HistoryEntry, SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import type { Tenure } from '../../../src/domain/records.ts';
import type { Gap } from '../../../src/domain/slot.ts';
import { failoverText, failoverToJson } from '../../../src/report/summaries/failover-words.ts';
import { failoversOf } from '../../../src/report/summaries/failovers.ts';
import { aKey, someKeys } from '../../support/turns.ts';

const day = (number: number): number => Date.UTC(2026, 0, number);
const iso = (number: number): string => new Date(day(number)).toISOString();

function promotion(on: number, timeline: number, leader: string): SlotHistoryEntry {
  const slots = [{ slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 1n } as const];
  return { timeline, leader, timestamp: iso(on), slots, gaps: [] };
}

function tenure(on: number, timeline: number, leader: string, over: Partial<Tenure> = {}): Tenure {
  return {
    ...{ leader, timeline, systemIdentifier: '1', major: 15, sinceWallMs: day(on) },
    ...{ from: null, cause: 'unknown', downtime: null, endedBy: null, ...over },
  };
}

describe('the history across a major upgrade', () => {
  const upgraded = { systemIdentifier: '2', major: 17 };
  const gap = { slot: 'audit', from: 0n, to: 2_048n, why: 'it was dropped' };
  const entries = [promotion(2, 2, 'b'), promotion(3, 3, 'a'), { ...promotion(5, 2, 'b'), gaps: [gap] }];
  const line: HistoryEntry = { timeline: 1, lsn: 1n, reason: 'none', timestamp: iso(5), newLeader: 'b' };
  const tenures = [
    tenure(1, 1, 'a'),
    tenure(2, 2, 'b', {
      from: 'a',
      cause: 'host_lost',
      downtime: { ms: 14_000, isLowerBound: false },
      endedBy: 'shutdown',
    }),
    tenure(3, 3, 'a', { from: 'b', cause: 'agent_crash', downtime: { ms: 900, isLowerBound: true } }),
    tenure(4, 1, 'a', upgraded),
    tenure(5, 2, 'b', { ...upgraded, from: 'a', cause: 'consul_lost' }),
  ];
  const old = someKeys({ initialize: aKey('2'), slotHistory: aKey(entries), history: aKey([line]) });
  const keys = { ...old, leaderHistory: aKey(tenures) };

  test('has each change once, in order, with its own cause and slots', () => {
    expect(changeLines(keys, { columns: null, colour: false })).toEqual([
      '2026-01-02 00:00 UTC: b took over from a. Cause: host lost or unreachable. Time without a primary: about 14 s.',
      '  orders survived',
      '2026-01-03 00:00 UTC: a took over from b. Cause: operator (the agent was stopped). Time without a primary: at least 0.9 s.',
      '  orders survived',
      '2026-01-04 00:00 UTC: a was upgraded. Cause: operator (major upgrade). Time without a primary: unknown.',
      '2026-01-05 00:00 UTC: b took over from a. Cause: Consul lost. Time without a primary: unknown.',
      '  audit lost 2 kB: it was dropped',
      '  orders survived',
    ]);
  });

  test('is in order also where an older release wrote it', () => {
    expect(failoversOf(old)).toMatchObject([
      { timestamp: iso(5), isPromotion: true, leader: 'b', former: 'a', cause: 'unknown' },
      { timestamp: iso(3), isPromotion: true, leader: 'a', former: 'b' },
      { timestamp: iso(2), isPromotion: true, leader: 'b', former: null },
    ]);
  });

  test('does not take an old entry for the record of a new timeline', () => {
    const unrecorded = { ...keys, slotHistory: aKey(entries.slice(0, 2)) };
    expect(failoversOf(unrecorded)[0]).toMatchObject({ timestamp: iso(5), cause: 'consul_lost', slots: null });
    expect(ofPresentCluster(entries, keys, day(6))).toEqual(entries.slice(2));
    expect(ofPresentCluster(entries, old, day(6))).toEqual(entries);
  });

  test('is read back as written, with a cause of a later release as unknown', () => {
    const read = (raw: string) => readWith('leader_history', (complain) => decodeLeaderHistory(raw, complain));
    expect(read(encodeLeaderHistory(tenures))).toEqual({ value: tenures, problem: null });
    expect(read(encodeLeaderHistory(tenures).replace('host_lost', 'flood')).value?.[1]?.cause).toBe('unknown');
  });
});

test('a later loss on the same timeline is no promotion', () => {
  const loss = { ...promotion(3, 2, 'b'), slots: [], gaps: [{ slot: 'orders', from: 1n, to: null, why: 'dropped' }] };
  const failovers = failoversOf(someKeys({ slotHistory: aKey([promotion(2, 2, 'b'), loss]) }));
  expect(failovers.map(({ isPromotion }) => isPromotion)).toEqual([false, true]);
});

/** The column `Lost` of `slots --history`. */
function lostColumn(entries: readonly SlotHistoryEntry[]): readonly unknown[] {
  const { columns, rows } = slotHistoryTable(entries);
  const cells = rows.map((row) => row[columns.length - 2]);
  return cells.map((cell) => (typeof cell === 'object' ? cell.text : cell));
}

describe('a loss that the key records twice', () => {
  const gap = (from: bigint, to: bigint | null = null): Gap => ({ slot: 'orders', from, to, why: 'dropped' });
  const first = (...gaps: Gap[]): SlotHistoryEntry => ({ ...promotion(2, 2, 'b'), gaps });
  const later = (...gaps: Gap[]): SlotHistoryEntry => ({ ...promotion(3, 2, 'b'), slots: [], gaps });
  const verdict = { kind: 'not_ready', reason: { code: 'no_leader' } } as const;
  const unverified = {
    ...first(gap(16n)),
    slots: [{ slot: 'orders', type: 'logical', verdict, position: 1n } as const],
  };
  const [open, closed] = ['0/10 to an unknown position', '0/10 to 0/20 (16 bytes)'];

  test.each([
    ['is listed once with two starts in one entry', [first(gap(16n), gap(24n))], [open]],
    ['is listed once when its start is corrected', [first(gap(24n)), later(gap(16n))], [open]],
    ['gets its end when the slot is recreated', [first(gap(16n)), later(gap(16n, 32n))], [closed]],
    ['gets no end from the gap of an unverified slot', [unverified, later(gap(16n, 32n))], [open, closed]],
    ['does not hide the next loss', [first(gap(16n)), later(gap(32n))], [open, '0/20 to an unknown position']],
  ])('%s', (_, entries, lost) => {
    expect(lostColumn(entries)).toEqual(lost);
    const lines = changeLines(someKeys({ slotHistory: aKey(entries) }), { columns: null, colour: false });
    expect(lines.filter((line) => line.includes('orders lost'))).toHaveLength(lost.length);
    expect(lines.filter((line) => line.startsWith('2026'))).toHaveLength(lost.length);
  });
});

describe.each([
  ['that an agent saw', promotion(2, 2, 'b')],
  ['that no agent saw', { ...promotion(2, 2, 'b'), slots: [] }],
])('a promotion %s', (_, entry) => {
  test('is unknown in every view while the former primary has not reported', () => {
    const entries = [{ ...entry, unverified: { timeline: 1, slots: ['orders'] } }];
    const keys = someKeys({ slotHistory: aKey(entries) });
    const [failover] = failoversOf(keys);
    expect(lostColumn(entries)).toEqual(['unknown']);
    expect(failoverText(failover!)).toMatch(/no known gap; the consumers of 1 slot may hold /i);
    expect(failoverToJson(failover!)['slots']).toEqual([{ slot: 'orders', effect: 'unknown' }]);
    expect(changeLines(keys, { columns: null, colour: false })[1]).toMatch(/orders .*may have delivered changes/);
  });
});
