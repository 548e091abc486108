import { describe, expect, test } from 'vitest';
import { decodeStatus, encodeStatus } from '../../../../src/consul/codec/status.ts';
import type { ClusterKeys, Status } from '../../../../src/domain/cluster.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { beyondAtBranch, isSufficient, type SkipTarget } from '../../../../src/domain/skip-target.ts';
import type { SkipWindow } from '../../../../src/domain/wal-skip.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import {
  dueAtPromotion,
  dueOfSuccessor,
  extensionAtPromotion,
  passingOf,
} from '../../../../src/slots/view/positions.ts';
import type { View } from '../../../../src/turn/view.ts';
import { actionsOf, after, aStatusWith, done, kindsOf, withKeys } from '../../../support/situations.ts';
import { aKey, aPrimaryLook, aStandbyLook, aStatus, ceilingAtRest, sessionOf } from '../../../support/turns.ts';

const mebibyte = 1024n * 1024n;

/** `beta` after `alpha`, whose term is 30, has published this status. */
function beta(status: Status, keys: Partial<ClusterKeys> = {}, look: ServerLook = aStandbyLook()): View {
  const view = withKeys('beta', { leader: null, status: aKey(status), ...keys });
  return { ...view, local: { ...view.local, look }, memory: { ...view.memory, lastStatus: status } };
}

/** The terms after alpha's; the last one is the present one. */
function ledBy(...leaders: readonly string[]): Partial<ClusterKeys> {
  const terms = ['alpha', ...leaders].map((leader, at) => ({ term: 30 + at, leader, timeline: null, from: null }));
  const { leader, term } = terms.at(-1)!;
  return { terms: aKey(terms), leader: aKey(leader, { modifyIndex: term, session: sessionOf(leader) }) };
}

const promoted = aPrimaryLook({ timeline: 2, currentLsn: 0x5200n });

describe('a successor that has published no status', () => {
  test('has written up to its margin beyond the segment in which its skip ended', () => {
    expect(dueAtPromotion(beta(aStatus(), ledBy('beta')))).toBe(ceilingAtRest);
    expect(dueAtPromotion(beta(aStatus(), ledBy('gamma', 'beta')))).toBe((48n + 32n) * mebibyte);
    expect(dueAtPromotion(beta(aStatus(), ledBy('gamma', 'delta', 'beta')))).toBe((96n + 32n) * mebibyte);
    const busy = aStatusWith({ ceiling: 0x5000n + 300n * mebibyte });
    expect(dueAtPromotion(beta(busy, ledBy('gamma', 'beta')))).toBe((304n + 300n) * mebibyte);
  });

  test('counts after a switchover too', () => {
    const final = aStatusWith({ ceiling: 0x5000n });
    expect(dueAtPromotion(beta(final, ledBy('beta')))).toBeNull();
    expect(dueAtPromotion(beta(final, ledBy('gamma', 'beta')))).toBe((16n + 32n) * mebibyte);
  });

  test('adds at most 1 GiB, however many have failed', () => {
    const failed = Array.from({ length: 60 }, () => 'gamma');
    expect(dueAtPromotion(beta(aStatus(), ledBy(...failed, 'beta')))).toBe(ceilingAtRest + 1_024n * mebibyte);
  });

  test('is known from its announcement, which standbys reserve WAL for and its own agent completes', () => {
    const announced = (member: string): Status => aStatusWith({ successors: [{ member, beyond: 100n * mebibyte }] });
    expect(decodeStatus(encodeStatus(announced('gamma')), expect.unreachable)).toEqual(announced('gamma'));
    expect(dueAtPromotion(beta(announced('gamma')))).toBe((112n + 32n) * mebibyte);
    expect(dueOfSuccessor(beta(announced('gamma')))).toBe(100n * mebibyte);
    expect(passingOf(beta(announced('beta'), {}, promoted))).toEqual({ kind: 'due', beyond: 100n * mebibyte });
  });

  test("is known from a standby's WAL, like a leader whose agent had stopped", () => {
    const at = (timeline: number): View => beta(aStatus(), {}, aStandbyLook({ timeline, receivedLsn: 70n * mebibyte }));
    expect([dueAtPromotion(at(2)), dueAtPromotion(at(1))]).toEqual([102n * mebibyte, 102n * mebibyte]);
  });

  test('does not move its own WAL past the ceiling that the others assume for it', () => {
    for (const leaders of [['beta'], ['beta', 'beta'], ['beta', 'gamma']])
      expect(passingOf(beta(aStatus(), ledBy(...leaders), promoted))).toEqual({ kind: 'due', beyond: ceilingAtRest });
    const second = beta(aStatus(), ledBy('gamma', 'beta', 'beta'), promoted);
    expect(passingOf(second)).toEqual({ kind: 'due', beyond: 80n * mebibyte });
  });
});

describe('a promotion that replays more than the standby had', () => {
  const targetIn = (view: View): SkipTarget => ({
    beyond: dueAtPromotion(view)!,
    extension: extensionAtPromotion(view),
  });
  const far = { timeline: 1, lsn: 70n * mebibyte };

  test.each([
    ['below the ceiling', 1, 20n],
    ['past the ceiling', 1, 70n],
    ['on a later timeline', 2, 20n],
  ])('%s skips as far as if it had been known', (_where, timeline, mebibytes) => {
    const branch = { timeline, lsn: mebibytes * mebibyte };
    for (const keys of [ledBy('beta'), ledBy('gamma', 'beta')]) {
      const target = targetIn(beta(aStatus(), keys));
      const known = beta(aStatus(), keys, aStandbyLook({ timeline, receivedLsn: branch.lsn }));
      expect([beyondAtBranch(target, branch), isSufficient(target, branch)]).toEqual([dueAtPromotion(known), true]);
    }
  });

  test('extends its skip only as far as the disk and the slots allow, which is not sufficient', () => {
    const usual = aStandbyLook();
    const settings = { ...usual.settings, maxSlotWalKeepBytes: 80n * mebibyte, forbidsAlterSystem: true as const };
    const results = [{ walFreeBytes: 192n * mebibyte }, { settings }].map((limit) => {
      const target = targetIn(beta(aStatus(), {}, aStandbyLook(limit)));
      return [beyondAtBranch(target, far), isSufficient(target, far)];
    });
    expect(results).toEqual([
      [0x5000n + 80n * mebibyte, false],
      [80n * mebibyte - 1n, false],
    ]);
  });

  test('is not sufficient if it passes a position that is no ceiling', () => {
    expect(isSufficient(targetIn(beta(aStatusWith({ ceiling: null }))), far)).toBe(false);
  });
});

describe('the window of a successor that has recorded nothing', () => {
  const range = { timeline: 3, segmentBytes: 2 ** 24, from: 0x5000n, to: 0x9000n };

  /** `alpha` leads on timeline 3, and the last status is of timeline 1. */
  function leading(successors: readonly string[]): View {
    const status = aStatusWith({ successors: successors.map((member) => ({ member, beyond: ceilingAtRest })) });
    const view = withKeys('alpha', { status: aKey(status) });
    const look = aPrimaryLook({ timeline: 3, currentLsn: 200n * mebibyte });
    const switches = [range.from, range.to].map((lsn, at) => ({ timeline: at + 1, lsn, reason: '' }));
    const local = { ...view.local, look, history: { timeline: 3, switches } };
    return { ...view, local, memory: { ...view.memory, lastStatus: status } };
  }
  const checked = (view: View, commits: SkipWindow['commits']): View =>
    after(view, [done({ kind: 'check_window', range }, commits)]);
  const gapsOf = (view: View): unknown => wantedSlotHistory(view)?.flatMap(({ gaps }) => gaps) ?? [];

  test('is checked, and its gap recorded, before the last status is replaced', () => {
    const view = leading(['gamma']);
    expect(actionsOf(view, 'check_window')).toEqual([{ kind: 'check_window', range }]);
    expect(gapsOf(checked(view, 'some'))).toMatchObject([{ slot: 'orders', from: range.from, to: ceilingAtRest }]);
    expect(gapsOf(checked(view, 'none'))).toEqual([]);
    const unread = { ...view, local: { ...view.local, history: null } };
    for (const open of [unread, view, checked(view, 'some')]) expect(kindsOf(open)).not.toContain('publish_status');
    const clear = checked(view, 'none');
    const recorded = { ...clear, memory: { ...clear.memory, lastSlotHistory: wantedSlotHistory(clear)! } };
    expect(kindsOf(recorded)).toContain('publish_status');
  });

  const final = aStatusWith({ ceiling: 0x5000n });

  /** `gamma` began timeline 2 after a switchover. These members were elected from then on. */
  function afterSwitchover(...elected: readonly string[]): View {
    const { local } = leading([]);
    const view = withKeys('alpha', { status: aKey(final), ...ledBy('gamma', ...elected, 'alpha') });
    return { ...view, local, memory: { ...view.memory, lastStatus: final } };
  }

  test('is empty after a switchover, also if a member was elected in vain before this one', () => {
    expect(actionsOf(afterSwitchover(), 'check_window')).toEqual([]);
    expect(actionsOf(afterSwitchover('beta'), 'check_window')).toEqual([]);
  });

  test('is that of the later successor, if the number of the timeline allows that', () => {
    const view = afterSwitchover('beta');
    const switches = [
      { timeline: 1, lsn: range.from, reason: '' },
      { timeline: 3, lsn: range.to, reason: '' },
    ];
    const look = aPrimaryLook({ timeline: 4, currentLsn: 200n * mebibyte });
    const later = { ...view, local: { ...view.local, look, history: { timeline: 4, switches } } };
    expect(actionsOf(later, 'check_window')).toEqual([{ kind: 'check_window', range: { ...range, timeline: 4 } }]);
  });

  const told = (view: View, ceilingOf: string): View => {
    const failsafe = { ...view.memory.lead.failsafe, ceiling: 100n * mebibyte, ceilingOf };
    return { ...view, memory: { ...view.memory, lead: { ...view.memory.lead, failsafe } } };
  };

  test.for(['alpha', 'gamma'])('is empty after a switchover, whatever %s announced in failsafe mode', (leader) => {
    expect(actionsOf(told(afterSwitchover(), leader), 'check_window')).toEqual([]);
  });

  test('reaches what the former leader announced in failsafe mode, but not what the successor did', () => {
    expect(gapsOf(checked(told(leading(['gamma']), 'beta'), 'some'))).toMatchObject([{ to: 100n * mebibyte }]);
    expect(gapsOf(checked(told(leading(['gamma']), 'gamma'), 'some'))).toMatchObject([{ to: ceilingAtRest }]);
  });

  test('is a gap if it cannot be read, unless another tool promoted', () => {
    expect(gapsOf(checked(leading(['gamma']), 'unknown'))).toMatchObject([{ slot: 'orders', isUnproved: true }]);
    expect(gapsOf(checked(leading([]), 'unknown'))).toEqual([]);
  });
});
