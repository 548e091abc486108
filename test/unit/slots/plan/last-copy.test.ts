import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { unacknowledgedLosses } from '../../../../src/cluster/losses.ts';
import type { SlotHistoryEntry } from '../../../../src/domain/cluster.ts';
import { isProved } from '../../../../src/domain/loss.ts';
import { isOnLastCopy, type LogicalSlot } from '../../../../src/domain/slot.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after, statusKey } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aPrimaryLook, aStandbyLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

const from = 0x4000n;
const gap = { slot: 'orders', from, to: null, why: 'dropped' };
const loss: SlotHistoryEntry = { timeline: 1, leader: 'alpha', timestamp: 'now', slots: [], gaps: [gap], lossId: 7 };

/** The primary has lost `orders`, and this standby has a copy. */
function standbyWith(copy: Partial<LogicalSlot> = {}): View {
  const lost = new Map([['orders', { from, why: 'dropped', atWallMs: 0 }]]);
  const status = statusKey({ logical: new Map(), lost, ceiling: null }, { slots: new Map() });
  const look = aStandbyLook({ slots: [aLogicalSlot(copy)] });
  return after(aView('beta'), [
    { kind: 'keys', keys: someKeys({ status, slotHistory: aKey([loss]) }) },
    { kind: 'look', look, startedAtMs: nowMs },
  ]);
}

/** Whether each loss that remains after the standby's promotion is proved. */
function lossesAfterPromotion(standby: View, versionNum: number): readonly boolean[] {
  const switches = [{ timeline: 1, lsn: 0x5000n, reason: '', timestamp: null, newLeader: 'beta' }];
  const promoted = after(standby, [
    { kind: 'look', look: aPrimaryLook({ timeline: 2, versionNum }), startedAtMs: nowMs },
    { kind: 'timeline_history', timeline: 2, switches },
  ]);
  const history = wantedSlotHistory(promoted);
  expect(history).toHaveLength(2);
  return unacknowledgedLosses(someKeys({ slotHistory: aKey(history) })).map(isProved);
}

test('a usable last copy is reported as such, and not as a slot to drop', () => {
  const view = standbyWith();
  expect(view.verdicts.filter(isOnLastCopy)).toHaveLength(1);
  expect(plan(view).problems.map(({ code }) => code)).not.toContain('slot_left_behind');
});

test.each<[string, Partial<LogicalSlot>]>([
  ['is ahead of the consumer', { confirmedFlushLsn: from + 8n }],
  ['is invalidated', { invalidation: 'rows_removed' }],
  ['lacks its WAL', { walOnDisk: false }],
])('a last copy that %s is no way back', (_what, copy) => {
  const view = standbyWith(copy);
  expect(view.verdicts.filter(isOnLastCopy)).toEqual([]);
  expect(lossesAfterPromotion(view, 170_000)).toContain(true);
});

test('its promotion ends the loss; before PostgreSQL 16 a possible gap remains', () => {
  expect(lossesAfterPromotion(standbyWith(), 170_000)).toEqual([]);
  expect(lossesAfterPromotion(standbyWith(), 150_000)).toEqual([false]);
});
