import { describe, expect, test } from 'vitest';
import { codeOf } from '../../../../src/domain/reason.ts';
import { needsNewFeedback } from '../../../../src/slots/plan/feedback.ts';
import { needAfter } from '../../../../src/slots/view/needed-xmin.ts';
import { followedSlots } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aSyncedSlot, nativeKeys, nativeLook, type NativeSituation, onStandby } from '../../../support/native.ts';
import { after, later } from '../../../support/situations.ts';
import { aLogicalSlot } from '../../../support/turns.ts';

/** The link protects from xid 700, which is also the catalog_xmin of the primary's slot at 0x3000. */
const copyAt = (confirmedFlushLsn: bigint): NativeSituation => ({
  slots: [aSyncedSlot({ catalogXmin: 650, confirmedFlushLsn })],
  look: { replayedLsn: 0x9000n, receivedLsn: 0x9000n },
});
const withLook = (view: View, situation: NativeSituation): View =>
  after(view, [{ kind: 'look', startedAtMs: view.nowMs, look: nativeLook(situation) }]);
const withKeys = (view: View, situation: NativeSituation): View =>
  after(view, [{ kind: 'keys', keys: nativeKeys(situation) }]);
const needOf = (view: View) => view.memory.slots.get('orders')?.need;

function codeIn({ verdicts }: View): string | null {
  const { verdict } = verdicts.find(({ slot }) => slot === 'orders')!;
  return verdict.kind === 'ready' ? 'ready' : codeOf(verdict.reason);
}

describe('a synchronized copy that shows an old catalog_xmin', () => {
  test('is ready at the position of the primary’s slot, and not before it', () => {
    expect(codeIn(onStandby(copyAt(0x3000n)))).toBe('ready');
    expect(codeIn(onStandby(copyAt(0x2fffn)))).toBe('link_protects_less');
  });

  test('is not ready if the primary’s slot needs older rows than the link protects', () => {
    expect(codeIn(onStandby({ ...copyAt(0x3000n), report: { catalogXmin: 699 } }))).toBe('link_protects_less');
  });

  test('is not ready before the WAL from before the protection is replayed', () => {
    expect(codeIn(onStandby({ ...copyAt(0x3000n), look: { replayedLsn: 0x3000n } }))).toBe('catalog_rows_older');
  });

  test.each([700, 710])('stays ready behind a consumer that has moved on with catalog_xmin %i', (catalogXmin) => {
    const moved = withKeys(onStandby(copyAt(0x3000n)), { position: 0x3800n, report: { catalogXmin } });
    expect(codeIn(withLook(moved, copyAt(0x3400n)))).toBe('ready');
    expect(needOf(moved)).toEqual({ position: 0x3000n, catalogXmin: 700 });
  });

  test('becomes ready at the first published position, although it never reaches the latest', () => {
    const moved = withKeys(onStandby(copyAt(0x2800n)), { position: 0x3800n });
    expect(codeIn(withLook(moved, copyAt(0x3000n)))).toBe('ready');
  });

  test('takes a newer catalog_xmin once it has reached its position', () => {
    const moved = withKeys(onStandby(copyAt(0x3000n)), { position: 0x3800n, report: { catalogXmin: 710 } });
    expect(needOf(withLook(moved, copyAt(0x3800n)))).toEqual({ position: 0x3800n, catalogXmin: 710 });
  });

  test('keeps nothing once its own catalog_xmin has caught up', () => {
    expect(needOf(withLook(onStandby(copyAt(0x3000n)), {}))).toBeUndefined();
  });

  test.each([
    [null, 700],
    [4_294_967_000, null],
  ])('keeps nothing with catalog_xmin %s here and %s on the primary', (here, catalogXmin) => {
    const view = onStandby({ report: { catalogXmin } });
    const copy = aSyncedSlot({ catalogXmin: here });
    expect(needAfter(view, view.local.look!, followedSlots(view)![0]!, copy, undefined)).toBeUndefined();
  });

  test('keeps nothing of another primary', () => {
    const other = withKeys(onStandby(copyAt(0x3000n)), { timeline: 2, report: { catalogXmin: 650 } });
    expect(needOf(other)).toBeUndefined();
  });

  test.each<[string, NativeSituation]>([
    ['synchronization is off', { settings: { syncReplicationSlots: false } }],
    ['the primary’s slot has no failover mark', { report: { failover: false } }],
    ['PostgreSQL did not create it', { slots: [aLogicalSlot({ catalogXmin: 650, failover: true })] }],
  ])('is judged by the value shown if %s', (_, situation) => {
    const view = onStandby({ ...copyAt(0x3000n), ...situation });
    expect(needOf(view)).toBeUndefined();
    expect(codeIn(view)).not.toBe('ready');
  });

  test.each([
    [0x3000n, false],
    [0x2fffn, true],
  ])('at %i needs new feedback: %s', (position, isNeeded) => {
    const view = later(onStandby(copyAt(position)), 10_000);
    expect(needsNewFeedback(view, view.local.look!, followedSlots(view)![0]!)).toBe(isNeeded);
  });
});
