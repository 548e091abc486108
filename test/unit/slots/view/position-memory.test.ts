// What a primary remembers of its pace and of consumers that are ahead of it.

import { describe, expect, test } from 'vitest';
import type { Outcome } from '../../../../src/domain/action.ts';
import type { PositionMemory } from '../../../../src/domain/positions.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import {
  noPositions,
  positionsAfterLook,
  positionsAfterOutcome,
  readBeyond,
} from '../../../../src/slots/view/positions.ts';
import type { Promotion, View } from '../../../../src/turn/view.ts';
import { withSettings } from '../../../support/situations.ts';
import { aLogicalSlot, aPrimaryLook, aStandbyLook, aView, nowMs, nowWallMs } from '../../../support/turns.ts';

const end = 0x5000n;

function remembering(known: Partial<PositionMemory>, view: View = aView('alpha')): View {
  return { ...view, memory: { ...view.memory, positions: { ...noPositions, ...known } } };
}

describe('the pace of the WAL', () => {
  const measured = (agoMs: number) => ({ lsn: end, atMs: nowMs - agoMs, bytesPerSecond: 100 });
  const restarted = (lsn: bigint, bytesPerSecond: number) => ({ lsn, atMs: nowMs, bytesPerSecond });

  test.for<[string, number, Partial<ServerLook>, PositionMemory['pace']]>([
    ['is measured after a full second', 1_000, { currentLsn: end + 50n }, restarted(end + 50n, 50)],
    ['does not fall earlier', 999, { currentLsn: end + 50n }, measured(999)],
    ['does not fall earlier while nothing is written', 999, { currentLsn: end }, measured(999)],
    ['rises at once', 999, { currentLsn: end + 500n }, { ...measured(999), bytesPerSecond: 500 }],
    ['starts from zero if the position has gone back', 1_000, { currentLsn: end - 1n }, restarted(end - 1n, 0)],
    ['leaves out WAL switches', 1_000, { currentLsn: end + 950n, paddingBytes: 900n }, restarted(end + 50n, 50)],
  ])('%s', ([, agoMs, look, pace]) => {
    const view = remembering({ pace: measured(agoMs) });
    expect(positionsAfterLook(view, aPrimaryLook(), aPrimaryLook(look)).pace).toEqual(pace);
  });

  test("leaves out the server's own skip", () => {
    const view = remembering({ pace: measured(1_000) }, withSettings('alpha', { closedToWriters: true }));
    const skipped = aPrimaryLook({ currentLsn: 0x200_0000n });
    expect(positionsAfterLook(view, aPrimaryLook(), skipped).pace).toEqual(restarted(0x200_0000n, 0));
  });
});

describe('a consumer in the previous poll', () => {
  const at = (confirmedFlushLsn: bigint) => ({ slots: [aLogicalSlot({ confirmedFlushLsn })] });

  test.for<[string, ServerLook, boolean]>([
    ['is ahead beyond the end of the WAL', aPrimaryLook(at(end + 1n)), true],
    ['is not ahead exactly there', aPrimaryLook(at(end)), false],
    ['does not count if the server was a standby', aStandbyLook({ ...at(end + 1n), timeline: 2 }), false],
  ])('%s', ([, before, isAhead]) => {
    const look = aPrimaryLook({ timeline: before.timeline, currentLsn: end });
    expect(positionsAfterLook(aView('alpha'), before, look).ahead.has('orders')).toBe(isAhead);
  });
});

test('what was skipped is forgotten on another timeline, on a standby, and when the end of the WAL is unknown', () => {
  const view = remembering({ skipped: new Map([['orders', { read: 0x6000n, to: 0x5300n }]]) });
  const isKeptAfter = (look: ServerLook): boolean => positionsAfterLook(view, aPrimaryLook(), look).skipped.size > 0;
  expect(isKeptAfter(aPrimaryLook())).toBe(true);
  expect(isKeptAfter(aPrimaryLook({ timeline: 2 }))).toBe(false);
  expect(isKeptAfter(aStandbyLook())).toBe(false);
  expect(isKeptAfter(aPrimaryLook({ currentLsn: null }))).toBe(false);
});

describe('after a promotion', () => {
  const published = new Map([
    ['orders', end + 1n],
    ['sales', end],
  ]);
  const before = { timeline: 1, verdicts: [], published, reached: end };
  const promotion: Promotion = { timeline: 2, atWallMs: nowWallMs, before };
  const passed: Extract<Outcome, { kind: 'done' }> = {
    kind: 'done',
    startedAtMs: 0,
    endedAtMs: 0,
    done: { action: { kind: 'pass_positions', beyond: 0x9000n }, result: { before: 0x5300n, warnings: [] } },
  };

  function skippedAfter(closedToWriters: boolean, seen: Promotion | null): PositionMemory['skipped'] {
    const memory = { ...aView('alpha').memory, promotion: seen };
    return positionsAfterOutcome(withSettings('alpha', { closedToWriters }, { memory }), passed).skipped;
  }

  test('a consumer that was ahead has missed what clients wrote before the skip', () => {
    expect(skippedAfter(false, promotion)).toEqual(new Map([['orders', { read: end + 1n, to: 0x5300n }]]));
  });

  test('it has missed nothing if the server was closed to writers', () => {
    expect(skippedAfter(true, promotion).size).toBe(0);
  });

  test("no consumer is known to have been ahead if the promotion or the standby's position was not seen", () => {
    expect(skippedAfter(false, null).size).toBe(0);
    expect(readBeyond({ ...promotion, before: { ...before, reached: null } }).size).toBe(0);
  });
});
