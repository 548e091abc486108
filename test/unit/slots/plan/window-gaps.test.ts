import { describe, expect, test } from 'vitest';
import type { Status } from '../../../../src/domain/cluster.ts';
import type { SkipWindow } from '../../../../src/domain/wal-skip.ts';
import {
  hasUncheckedWindow,
  isInCheckedWindow,
  planWindowChecks,
  windowGaps,
} from '../../../../src/slots/plan/window-gaps.ts';
import type { Memory, View } from '../../../../src/turn/view.ts';
import { aConfig, aStatusWith, inTrouble, withLook } from '../../../support/situations.ts';
import { aPrimaryLook, aStatus, aView, ceilingAtRest, nowWallMs } from '../../../support/turns.ts';

const branch = 0x5000n;
const window: SkipWindow = { from: branch, beyond: ceilingAtRest, slots: ['orders'], commits: 'some' };
const at = (position: bigint): Status['slots'] => new Map([['orders', position]]);
const gapsOf = (view: View) => windowGaps(view, view.local.look!);

describe("the window of this server's promotion", () => {
  function promoted(skipWindow: Partial<SkipWindow>, remembered: Partial<Memory>): View {
    const memory = { ...aView('alpha').memory, ...remembered };
    return withLook('alpha', { timeline: 2, skipWindow: { ...window, ...skipWindow } }, { config: aConfig(), memory });
  }
  const ahead = { lastStatus: aStatus({ slots: at(branch + 1n) }) };
  const ownStatus = aStatusWith({ timeline: 2 }, { slots: at(ceilingAtRest) });
  const seenAt = (position: bigint): Memory['promotion'] => ({
    timeline: 2,
    atWallMs: nowWallMs,
    before: { timeline: 1, verdicts: [], published: at(position), reached: branch },
  });

  test.for<[string, Partial<Memory>, boolean]>([
    ['proves a gap if the consumer was published beyond the branch point', ahead, true],
    ['proves none if it was published exactly there', { lastStatus: aStatus({ slots: at(branch) }) }, false],
    ['proves none if nothing was published', { lastStatus: null }, false],
    ["proves none from a position in this server's own status", { lastStatus: ownStatus }, false],
    [
      'proves one from a position seen before the promotion',
      { lastStatus: ownStatus, promotion: seenAt(0x6000n) },
      true,
    ],
  ])('with a commit %s', ([, memory, isProved]) => {
    const gaps = gapsOf(promoted({}, memory));
    expect(gaps).toMatchObject([{ slot: 'orders', from: branch, to: ceilingAtRest }]);
    expect(gaps[0]?.isUnproved).toBe(isProved ? undefined : true);
  });

  test('is an unproved gap if it cannot be read, even for a consumer that was ahead', () => {
    expect(gapsOf(promoted({ commits: 'unknown' }, ahead))).toMatchObject([{ slot: 'orders', isUnproved: true }]);
  });

  test('is no gap without a commit, or for a slot that was created later', () => {
    expect(gapsOf(promoted({ commits: 'none' }, ahead))).toEqual([]);
    expect(gapsOf(promoted({ slots: [] }, ahead))).toEqual([]);
  });

  test('settles what a consumer has missed up to its end, and no further', () => {
    const look = aPrimaryLook({ skipWindow: window });
    expect(isInCheckedWindow(look, ceilingAtRest)).toBe(true);
    expect(isInCheckedWindow(look, ceilingAtRest + 1n)).toBe(false);
    expect(isInCheckedWindow(aPrimaryLook(), branch)).toBe(false);
  });
});

describe('the window of an earlier promotion', () => {
  const range = { timeline: 3, segmentBytes: 2 ** 24, from: branch, to: 0x9000n };

  /** `alpha` leads on timeline 3, and the last status is of timeline 1. */
  function inheriting(lastStatus: Status, commits?: SkipWindow['commits']): View {
    const { local, memory } = aView('alpha');
    const switches = [range.from, range.to].map((lsn, index) => ({ timeline: index + 1, lsn, reason: '' }));
    const positions = { ...memory.positions, checked: commits === undefined ? [] : [{ ...range, commits }] };
    return aView('alpha', {
      config: aConfig(),
      local: { ...local, look: aPrimaryLook({ timeline: 3 }), history: { timeline: 3, switches } },
      memory: { ...memory, lastStatus, positions },
    });
  }
  const announced = aStatusWith({ successors: [{ member: 'gamma', beyond: ceilingAtRest }] });

  test('is checked once, and is no gap until then', () => {
    expect(planWindowChecks(inheriting(announced))).toMatchObject([{ action: { kind: 'check_window', range } }]);
    expect(gapsOf(inheriting(announced))).toEqual([]);
    expect(planWindowChecks(inheriting(announced, 'none'))).toEqual([]);
  });

  test('counts as unchecked until the timeline history is read and the check is done', () => {
    const isUnchecked = (view: View): boolean => hasUncheckedWindow(view, view.local.look!);
    const view = inheriting(announced);
    expect(isUnchecked({ ...view, local: { ...view.local, history: null } })).toBe(true);
    expect(isUnchecked(view)).toBe(true);
    expect(isUnchecked(inheriting(announced, 'none'))).toBe(false);
  });

  test('is not checked while the server does not answer', () => {
    const { local, memory } = inheriting(announced);
    const silent = inTrouble('alpha', { look: local.look, history: local.history }, { memory });
    expect(planWindowChecks(silent)).toEqual([]);
  });

  test('is a gap if it has a commit, even if another tool promoted', () => {
    expect(gapsOf(inheriting(aStatus(), 'some'))).toMatchObject([{ slot: 'orders', from: branch }]);
  });
});
