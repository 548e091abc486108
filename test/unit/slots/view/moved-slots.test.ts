import { describe, expect, test } from 'vitest';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { findSlot, isUnconfirmed } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after, done, withLook } from '../../../support/situations.ts';
import { aLogicalSlot, aPhysicalSlot, aPosition, nowMs } from '../../../support/turns.ts';

describe('a slot that was moved', () => {
  const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
  const before = withLook('beta', {
    replayedLsn: 0x2900n,
    slots: [aLogicalSlot({ confirmedFlushLsn: 0x2800n }), aPhysicalSlot({ name: 'archive', active: false })],
  });
  const moved = after(before, [done(advance, aPosition(0x3000n, { restartLsn: 0x2700n, catalogXmin: 710 }), 1, nowMs)]);
  const orders = (view: View) => findSlot(view.local.look!, 'orders');

  test('is known to be where its server says, without another look', () => {
    const unseen = { snapshotOnDisk: null, startsWithoutSnapshot: null, walOnDisk: null };
    const position = { confirmedFlushLsn: 0x3000n, restartLsn: 0x2700n, catalogXmin: 710 };
    expect(orders(moved)).toEqual({ ...orders(before), ...position, ...unseen });
    expect(moved.local.look?.replayedLsn).toBe(0x3000n);
    expect(moved.verdicts.find(({ slot }) => slot === 'orders')?.position).toBe(0x3000n);
    expect(isUnconfirmed(moved, 'slot:orders')).toBe(false);
  });

  test('keeps what is known of its files while it starts where it did', () => {
    const { restartLsn } = orders(before)!;
    const same = after(before, [done(advance, aPosition(0x3000n, { restartLsn }))]);
    expect(orders(same)).toMatchObject({ snapshotOnDisk: true, walOnDisk: true });
  });

  test('does not go back by a look that had begun before', () => {
    const older: ServerLook = before.local.look!;
    const seen = after(moved, [{ kind: 'look', startedAtMs: nowMs - 1, look: older }]);
    expect(orders(seen)).toMatchObject({ confirmedFlushLsn: 0x3000n, catalogXmin: 710 });
    const since = after(moved, [{ kind: 'look', startedAtMs: nowMs + 1, look: older }]);
    expect(orders(since)).toMatchObject({ confirmedFlushLsn: 0x2800n });
  });

  test('may be a physical one', () => {
    const action = { kind: 'advance_physical_slot', slot: 'archive', target: 0x2880n } as const;
    const archive = after(before, [done(action, aPosition(0x2880n, { restartLsn: 0x2880n, catalogXmin: null }))]);
    expect(findSlot(archive.local.look!, 'archive')).toMatchObject({ restartLsn: 0x2880n });
    expect(archive.memory.movedAtMs).toBe(before.memory.movedAtMs);
  });
});
