import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { unacknowledgedLosses } from '../../../../src/cluster/losses.ts';
import type { LogicalSlotReport, SlotHistoryEntry } from '../../../../src/domain/cluster.ts';
import { isProved } from '../../../../src/domain/loss.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { isOnLastCopy, type LogicalSlot } from '../../../../src/domain/slot.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after, failuresOf, reports, statusKey } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalReport,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aView,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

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

describe('the copy of a slot that PostgreSQL has invalidated on the primary', () => {
  interface Situation {
    readonly copy?: Partial<LogicalSlot>;
    readonly report?: Partial<LogicalSlotReport>;
    readonly look?: Partial<ServerLook>;
    readonly settings?: Partial<ServerLook['settings']>;
    readonly view?: Partial<View>;
  }

  function standbyIn({ copy, report, look, settings, view }: Situation = {}): View {
    const lost = new Map([['orders', { from, why: 'invalidated', atWallMs: 0 }]]);
    const logical = reports(['orders', aLogicalReport({ invalidation: 'wal_removed', restartLsn: null, ...report })]);
    const status = statusKey({ logical, lost, ceiling: null }, { slots: new Map([['orders', from]]) });
    const seen = aStandbyLook({
      slots: [aLogicalSlot(copy)],
      settings: { ...aStandbyLook().settings, ...settings },
      ...look,
    });
    return after(aView('beta', view), [
      { kind: 'look', look: seen, startedAtMs: nowMs },
      { kind: 'keys', keys: someKeys({ status, slotHistory: aKey([loss]) }) },
    ]);
  }

  const verdictIn = (view: View): unknown => view.verdicts.find(({ slot }) => slot === 'orders')?.verdict;
  const native: Situation = { report: { failover: true }, look: { versionNum: 170_000 } };
  const consumersOwn: Partial<View> = { ledger: aLedger('beta', { clusterSlots: [] }) };
  const failedRead = (failure: object): Situation => ({
    view: { failures: failuresOf([['advance_logical_slot:orders', { count: 9, sinceMs: 0, ...failure }]]) },
  });

  test.each<[string, Situation]>([
    ['it is intact', {}],
    ['it has only not been read', failedRead({ message: 'too many connections' })],
    ['its synchronization is off', { ...native, copy: { synced: true }, settings: { syncReplicationSlots: false } }],
  ])('is a last copy if %s', (_what, situation) => {
    expect(verdictIn(standbyIn(situation))).toEqual({ kind: 'orphan', reason: { code: 'last_copy' } });
  });

  test.each<[string, Situation]>([
    ['it is missing', { look: { slots: [] } }],
    ['it is invalidated too', { copy: { invalidation: 'wal_removed' } }],
    ['it is ahead of the consumer', { copy: { confirmedFlushLsn: from + 8n } }],
    ['it is of an earlier slot of that name', { report: { incarnation: 0x3800n } }],
    ['it has another plugin', { copy: { plugin: 'test_decoding' } }],
    ['its plugin does not load', { look: { brokenPlugins: new Map([['pgoutput', 'undefined symbol']]) } }],
    ['decoding fails', failedRead({ decodingError: 'invalid record length' })],
    ['its last drill may have failed', { look: { drills: { kind: 'unreadable', why: 'invalid JSON' } } }],
    ['a consumer created it here', { look: { versionNum: 160_010 }, view: consumersOwn }],
    ['it is past max_slot_wal_keep_size', { look: { replayedLsn: 1n << 30n }, settings: { maxSlotWalKeepBytes: 0n } }],
    ['PostgreSQL synchronizes it', { ...native, copy: { synced: true }, settings: { syncReplicationSlots: true } }],
    ['it blocks the synchronization', { ...native, copy: { failover: true } }],
  ])('is lost if %s', (_what, situation) => {
    const view = standbyIn(situation);
    expect(verdictIn(view)).toMatchObject({ kind: 'lost', reason: { code: 'invalidated', on: 'primary' } });
    expect(lossesAfterPromotion(view, 170_000)).toContain(true);
  });

  test('ends the loss when it is promoted; before PostgreSQL 16 a possible gap remains', () => {
    expect(lossesAfterPromotion(standbyIn(), 170_000)).toEqual([]);
    expect(lossesAfterPromotion(standbyIn(), 150_000)).toEqual([false]);
  });

  test('does not end the loss if it loses its WAL while there is no leader', () => {
    const view = after(standbyIn(), [
      { kind: 'keys', keys: someKeys({ leader: null, slotHistory: aKey([loss]) }) },
      { kind: 'look', look: aStandbyLook({ slots: [aLogicalSlot({ walOnDisk: false })] }), startedAtMs: nowMs },
    ]);
    expect(lossesAfterPromotion(view, 170_000)).toContain(true);
  });

  test('does not end the loss if it passes the limit on its WAL while there is no leader', () => {
    const settings = { ...aStandbyLook().settings, maxSlotWalKeepBytes: 0n };
    const vacant = after(standbyIn(), [{ kind: 'keys', keys: someKeys({ leader: null, slotHistory: aKey([loss]) }) }]);
    const lossesWith = (over: Partial<ServerLook>): readonly boolean[] =>
      lossesAfterPromotion(after(vacant, [{ kind: 'look', look: aStandbyLook(over), startedAtMs: nowMs }]), 170_000);
    expect(lossesWith({ settings, receivedLsn: 0x900_0000n })).toContain(true);
    expect(lossesWith({})).toEqual([]);
  });

  test('is a new loss if a checkpoint invalidates it after the promotion, also at the same position', () => {
    const recovery: SlotHistoryEntry = { ...loss, timeline: 2, slots: standbyIn().verdicts, gaps: [], lossId: 8 };
    const status = statusKey({ timeline: 2, ceiling: null }, { slots: new Map([['orders', from]]) });
    const look = aPrimaryLook({ timeline: 2, slots: [aLogicalSlot({ invalidation: 'wal_removed' })] });
    const historyAfter = (history: readonly SlotHistoryEntry[]): readonly SlotHistoryEntry[] | null =>
      wantedSlotHistory(
        after(aView('alpha'), [
          { kind: 'keys', keys: someKeys({ status, slotHistory: aKey(history) }) },
          { kind: 'look', look, startedAtMs: nowMs },
        ]),
      );
    const history = historyAfter([loss, recovery]) ?? [];
    expect(unacknowledgedLosses(someKeys({ slotHistory: aKey(history) }))).toMatchObject([{ slot: 'orders', from }]);
    expect(historyAfter(history)).toBeNull();
  });
});
