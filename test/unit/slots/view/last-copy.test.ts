import { describe, expect, test } from 'vitest';
import type { StandbyClusterConfig } from '../../../../src/domain/config.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { isLastCopy, isUsableLastCopy } from '../../../../src/slots/view/last-copy.ts';
import type { Self, View } from '../../../../src/turn/view.ts';
import { leadConfig } from '../../../support/lead.ts';
import { statusKey, withKeys } from '../../../support/situations.ts';
import { aLedger, aLogicalSlot, aSelf, aStandbyLook, aView } from '../../../support/turns.ts';

const lostAt = 0x4000n;

/** A standby of a primary that has lost `orders`. */
function afterLoss(over: Partial<View> = {}): View {
  const lost = new Map([['orders', { from: lostAt, why: 'dropped', atWallMs: 0 }]]);
  return withKeys('beta', { status: statusKey({ logical: new Map(), lost }, { slots: new Map() }) }, over);
}

describe('the copy of a lost slot', () => {
  const remote = (followSlots: boolean): StandbyClusterConfig => ({
    host: 'remote.test',
    port: 5432,
    primarySlotName: null,
    followSlots,
    recovery: {},
    createReplicaMethods: [],
  });

  test.for<[string, Self['ha'], StandbyClusterConfig | null, boolean]>([
    ['is kept in a managed cluster', 'manage', null, true],
    ['is kept in a standby cluster that follows the remote slots', 'manage', remote(true), true],
    ['is not kept in a standby cluster that does not', 'manage', remote(false), false],
    ['is kept by an agent that only observes, whatever standby_cluster says', 'observe', remote(false), true],
  ])('%s', ([, ha, standbyCluster, isKept]) => {
    const view = { ...afterLoss(), self: aSelf('beta', { ha }), config: leadConfig({ standbyCluster }) };
    expect(isLastCopy(view, aLogicalSlot())).toBe(isKept);
    expect(isUsableLastCopy(view, aStandbyLook(), aLogicalSlot())).toBe(isKept);
  });

  test.for<[string, Partial<LogicalSlot>, boolean]>([
    ["is usable at exactly the consumer's position", { confirmedFlushLsn: lostAt }, true],
    ['is not usable one byte further', { confirmedFlushLsn: lostAt + 1n }, false],
    ['is not usable without a position', { confirmedFlushLsn: null }, false],
    ['is not usable if it is temporary', { temporary: true }, false],
  ])('%s', ([, copy, isUsable]) => {
    expect(isUsableLastCopy(afterLoss(), aStandbyLook(), aLogicalSlot(copy))).toBe(isUsable);
  });

  test('is not usable unless it is known to decode without a loss', () => {
    const view = afterLoss({ ledger: aLedger('beta', { slots: new Map() }) });
    expect(isUsableLastCopy(view, aStandbyLook(), aLogicalSlot())).toBe(false);
  });
});

test('the copy of a slot that the primary still has is no last copy', () => {
  expect(isLastCopy(aView('beta'), aLogicalSlot())).toBe(false);
  expect(isUsableLastCopy(aView('beta'), aStandbyLook(), aLogicalSlot())).toBe(false);
});
