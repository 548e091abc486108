import { describe, expect, test } from 'vitest';
import { checkStatus, wantedCheck } from '../../../src/agent/plan/service-check.ts';
import { summaryOf } from '../../../src/agent/plan/summary-words.ts';
import { assess } from '../../../src/cluster/assessment.ts';
import {
  isDropAcknowledged,
  lossConcerns,
  newestLossOf,
  unacknowledgedLosses,
  withLossId,
} from '../../../src/cluster/losses.ts';
import { lossesUpTo } from '../../../src/commands/slots/acknowledge-loss.ts';
import { boundSlotHistory, decodeSlotHistory, encodeSlotHistory } from '../../../src/consul/codec/history.ts';
import { mostValueBytes } from '../../../src/consul/codec/packed.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import { textOf } from '../../../src/domain/hints/hint.ts';
import type { Gap } from '../../../src/domain/slot.ts';
import type { TableSyncStage } from '../../../src/domain/table-sync.ts';
import { wantedSlotHistory } from '../../../src/slots/plan/slot-history.ts';
import type { View } from '../../../src/turn/view.ts';
import { after, aStatusWith, withKeys } from '../../support/situations.ts';
import { aKey, someKeys } from '../../support/turns.ts';

const aGap = (over: Partial<Gap> = {}): Gap => ({ slot: 'orders', from: 0x10n, to: 0x20n, why: 'skipped', ...over });

function anEntry(...gaps: readonly Gap[]): SlotHistoryEntry {
  return { timeline: 1, leader: 'alpha', timestamp: '2026-01-01T00:00:00.000Z', slots: [], gaps };
}

/** As the leader records them, with the IDs 1000, 1001 and so on. */
function recorded(...gaps: readonly Gap[]): readonly SlotHistoryEntry[] {
  return gaps.reduce<readonly SlotHistoryEntry[]>((all, gap) => [...all, withLossId(all, anEntry(gap), 1_000)], []);
}

function keysWith(entries: readonly SlotHistoryEntry[], acknowledged: string | null = null): ClusterKeys {
  const stored = decodeSlotHistory(encodeSlotHistory(entries), expect.unreachable);
  return someKeys({ slotHistory: aKey(stored), acknowledgedLoss: acknowledged === null ? null : aKey(acknowledged) });
}

const slotsIn = (keys: ClusterKeys): readonly string[] => unacknowledgedLosses(keys).map(({ slot }) => slot);
const two = recorded(aGap(), aGap({ slot: 'bills' }));

test("a slot's newest loss is not that of another slot", () => {
  expect(['orders', 'bills', 'other'].map((slot) => newestLossOf(keysWith(two), slot))).toEqual([1_000, 1_001, null]);
});

test.for([
  ['orders', 0x10n, true],
  ['orders', 0x11n, false],
  ['other', 0x10n, false],
] as const)('the acknowledged gap of orders at 0/10 covers the drop of %s at %i: %s', ([slot, from, isCovered]) => {
  const lost = { from, why: 'it was dropped on the primary', atWallMs: 0 };
  expect(isDropAcknowledged(keysWith(recorded(aGap()), '1000'), slot, lost)).toBe(isCovered);
});

describe('a recorded gap', () => {
  test('is CRITICAL, with the command that acknowledges it', () => {
    const { health, concerns } = assess(keysWith(recorded(aGap())));
    expect(health).toBe('critical');
    expect(concerns[0]?.found).toBe(
      'the consumer of orders lost changes from 0/10 to 0/20 (skipped); loss 1000 is not acknowledged',
    );
    expect(textOf(concerns[0]?.fix ?? null)).toContain('`slotkeeper acknowledge-loss 1000`');
  });

  test.for([
    [aGap(), 'data is incomplete'],
    [aGap({ isUnproved: true }), 'data may be incomplete'],
  ] as const)('has a cost that is as certain as the gap (%#)', ([gap, cost]) => {
    expect(summaryOf(assess(keysWith(recorded(gap)))).join(' ')).toContain(cost);
  });

  test('reaches the Consul check, but not the status of the slots alone', () => {
    const view = withKeys('alpha', { slotHistory: aKey(two) });
    expect(checkStatus(view, [])).toBe('critical');
    expect(wantedCheck(view, []).output).toContain('the consumers of bills and orders lost changes; loss 1001');
    expect(wantedCheck(view, []).slotsStatus).toBe('passing');
  });

  test('of an earlier release is not reported, nor is the record of its end', () => {
    const open = anEntry(aGap({ to: null }));
    expect(lossConcerns(keysWith([open, withLossId([open], anEntry(aGap()), 1_000)]))).toEqual([]);
  });

  test('is a warning without proof, and a new loss once it is proved', () => {
    const history = recorded(aGap({ to: null, isUnproved: true }), aGap());
    expect(lossConcerns(keysWith(history.slice(0, 1)))).toMatchObject([{ state: 'warning' }]);
    expect(assess(keysWith(history.slice(0, 1))).health).not.toBe('critical');
    expect(assess(keysWith(history, '1000')).health).toBe('critical');
  });

  test('is left to its own report while the slot is lost, or a table copy may start again', () => {
    const lost = new Map([['orders', { from: 0x10n, why: 'dropped', atWallMs: 0 }]]);
    expect(lossConcerns({ ...keysWith(recorded(aGap())), status: aKey(aStatusWith({ lost })) })).toEqual([]);
    expect(slotsIn(keysWith(recorded(aGap({ slot: 'pg_1_sync_2_3', isUnproved: true }))))).toEqual([]);
  });
});

describe('an acknowledgement', () => {
  test.for([
    ['1001', []],
    ['1000', ['bills']],
    ['1002', ['orders', 'bills']],
    ['', ['orders', 'bills']],
    ['undefined', ['orders', 'bills']],
  ] as const)('of "%s" leaves %j', ([id, left]) => {
    expect(slotsIn(keysWith([...two, anEntry()], id))).toEqual(left);
  });

  test('is refused by the command for an unknown ID, and changes nothing for an earlier one', () => {
    expect(() => lossesUpTo(keysWith(two), '1002')).toThrow('no recorded loss has the ID "1002"');
    expect(lossesUpTo(keysWith(two), '1000')).toMatchObject([{ slot: 'orders' }]);
    expect(lossesUpTo(keysWith(two, '1001'), '1000')).toEqual([]);
  });

  const leading = (keys: ClusterKeys): View => after(withKeys('alpha', {}), [{ kind: 'keys', keys }]);

  test('is copied into the history, and then outlives its key', () => {
    const marked = wantedSlotHistory(leading(keysWith(two, '1000'))) ?? [];
    expect(slotsIn(keysWith(marked))).toEqual(['bills']);
    expect(wantedSlotHistory(leading(keysWith(marked, '1000')))).toBeNull();
  });

  test('is not implied by an empty Consul', () => {
    const emptied = after(leading(keysWith(two)), [{ kind: 'keys', keys: someKeys({ slotHistory: null }) }]);
    expect(wantedSlotHistory(emptied)).toEqual(two);
  });
});

describe('a full history', () => {
  const later = Array.from({ length: 150 }, () => anEntry());

  test('keeps a loss until it is acknowledged', () => {
    expect(slotsIn(keysWith([...two, ...later]))).toEqual(['orders', 'bills']);
    const acknowledged = two.map((entry): SlotHistoryEntry => ({ ...entry, isAcknowledged: true }));
    expect(boundSlotHistory([...acknowledged, ...later])).toHaveLength(100);
  });

  test('fits into its key with any number of losses, and still names their slots', () => {
    const flood = Array.from({ length: 5_000 }, (_, at) => ({
      ...anEntry(aGap({ slot: 'flapping', from: BigInt(at), to: BigInt(at + 1) })),
      lossId: 2_000 + at,
    }));
    const all = [...two, ...flood, ...later];
    expect(encodeSlotHistory(all).length).toBeLessThan(mostValueBytes);
    expect(unacknowledgedLosses(keysWith(all))).toMatchObject([
      aGap({ why: expect.any(String) as string }),
      { slot: 'bills' },
      { slot: 'flapping', from: 0n, to: 5_000n, id: 6_999 },
    ]);
  });
});

describe('the concern about losses', () => {
  const unproved = { isUnproved: true } as const;

  test.for<[readonly Gap[], string]>([
    [[aGap({ to: null })], 'the consumer of orders lost changes from 0/10 on (skipped); loss 1000'],
    [[aGap(), aGap({ from: 0x30n, to: 0x40n })], 'the consumer of orders lost changes in 2 ranges of WAL; loss 1001'],
    [
      [aGap({ to: 0x30n, ...unproved }), aGap()],
      'the consumer of orders lost changes from 0/10 to 0/20 (skipped); loss 1001',
    ],
    [[aGap(unproved)], 'the consumer of orders may have missed changes from 0/10 to 0/20 (skipped); loss 1000'],
    [
      [aGap(unproved), aGap({ slot: 'audit', ...unproved }), aGap({ slot: 'bills' })],
      'the consumer of bills lost changes from 0/10 to 0/20 (skipped); the consumers of audit and orders may have missed changes; loss 1002',
    ],
  ])('says what is known of each consumer (%#)', ([gaps, found]) => {
    expect(lossConcerns(keysWith(recorded(...gaps)))).toMatchObject([{ found: `${found} is not acknowledged` }]);
  });

  test.for<[TableSyncStage, number]>([
    ['lost', 0],
    ['invalidated', 0],
    ['copying', 1],
  ])('leaves a table synchronization slot to its own report only while it is unusable: %s', ([stage, count]) => {
    const slot = 'pg_1_sync_2_3';
    const sync = { stage, sinceWallMs: 0, database: 'shop', plugin: 'pgoutput', failover: false };
    const tableSyncs = new Map([[slot, { ...sync, position: 0x10n, catalogXmin: null }]]);
    const keys = { ...keysWith(recorded(aGap({ slot }))), status: aKey(aStatusWith({ tableSyncs })) };
    expect(lossConcerns(keys)).toHaveLength(count);
  });
});

describe('the ID of a loss', () => {
  test('is later than every recorded one, even if the clock has gone back', () => {
    expect(withLossId(two, anEntry(aGap({ slot: 'audit' })), 5).lossId).toBe(1_002);
  });

  test('is not given to an entry that records no new loss', () => {
    const open = recorded(aGap({ to: null }));
    for (const entry of [anEntry(), anEntry(aGap()), anEntry(aGap({ slot: 'pg_1_sync_2_3', isUnproved: true }))])
      expect(withLossId(open, entry, 2_000)).toBe(entry);
  });
});
