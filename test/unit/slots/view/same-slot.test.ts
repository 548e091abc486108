import { describe, expect, test } from 'vitest';
import type { LogicalSlotReport } from '../../../../src/domain/cluster.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { otherSlotBecause, predatesBecause, twoPhaseBecause } from '../../../../src/slots/view/incarnation.ts';
import type { FollowedSlot } from '../../../../src/turn/select.ts';
import { aLogicalReport, aLogicalSlot } from '../../../support/turns.ts';

function followed(report: Partial<LogicalSlotReport> = {}): FollowedSlot {
  return { name: 'orders', report: aLogicalReport(report), position: 0x3000n };
}

describe('a copy that decodes differently is another slot (S2.1)', () => {
  test.each<[Partial<LogicalSlot>, string]>([
    [{ database: 'crm' }, 'pgoutput in crm'],
    [{ plugin: 'wal2json' }, 'wal2json in shop'],
    [{ twoPhase: true }, 'pgoutput in shop, two_phase'],
  ])('%o', (copy, here) => {
    const reason = otherSlotBecause(followed(), aLogicalSlot(copy));
    expect(reason).toEqual({ code: 'other_slot', here, primary: 'pgoutput in shop' });
  });

  const twoPhase = followed({ twoPhase: true, twoPhaseAt: 0x2800n });

  test('so is one with another two_phase_at', () => {
    expect(otherSlotBecause(twoPhase, aLogicalSlot({ twoPhase: true, twoPhaseAt: 0x1800n }))).toEqual({
      code: 'other_slot',
      here: 'pgoutput in shop, two_phase from 0/1800',
      primary: 'pgoutput in shop, two_phase from 0/2800',
    });
  });

  test.each<[string, Partial<LogicalSlot>]>([
    ['is the same', { twoPhaseAt: 0x2800n }],
    ['could not be read', {}],
    ['differs, but PostgreSQL would synchronize the same again', { twoPhaseAt: 0n, synced: true }],
  ])('but not one whose two_phase_at %s', (_, copy) => {
    expect(otherSlotBecause(twoPhase, aLogicalSlot({ twoPhase: true, ...copy }))).toBeNull();
  });
});

test.each<[string, Partial<LogicalSlot>, bigint | undefined]>([
  ['the copy has no two_phase', {}, 0x2800n],
  ['the primary publishes none', { twoPhase: true, twoPhaseAt: 0x2800n }, undefined],
  ['neither slot has one', { twoPhase: true, synced: true, restartLsn: null }, 0n],
])('two_phase_at is no obstacle if %s (S2.1.1)', (_, copy, onPrimary) => {
  expect(twoPhaseBecause(aLogicalSlot(copy), onPrimary)).toBeNull();
});

test.each<[Partial<LogicalSlot>, string, bigint, bigint]>([
  [{ confirmedFlushLsn: 0x27ffn }, 'position', 0x27ffn, 0x2800n],
  [{ confirmedFlushLsn: null }, 'position', 0n, 0x2800n],
  [{ restartLsn: 0x27c7n }, 'restart position', 0x27c7n, 0x27c8n],
  [{ restartLsn: null }, 'restart position', 0n, 0x27c8n],
])('a copy with %o predates a recreated slot by its %s (S2.5)', (copy, of, at, needs) => {
  const recreated = followed({ incarnation: 0x2800n, restartLsn: 0x27c8n });
  expect(predatesBecause(null, recreated, aLogicalSlot(copy))).toEqual({ code: 'older_than_source', of, at, needs });
});
