import { describe, expect, test } from 'vitest';
import type { SlotHistoryEntry, Status, StatusExtras } from '../../../../src/domain/cluster.ts';
import type { Problem } from '../../../../src/domain/problem.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { inheritedWindows } from '../../../../src/slots/view/inherited-windows.ts';
import type { Memory, View } from '../../../../src/turn/view.ts';
import { aStatusWith, withKeys } from '../../../support/situations.ts';
import { aKey, aPrimaryLook, aStandbyLook, aStatus, ceilingAtRest } from '../../../support/turns.ts';

const mebibyte = 1024n * 1024n;

interface Situation {
  readonly status?: Status;
  /** Each earlier timeline with its end. The server is on the next one. */
  readonly ends?: Readonly<Record<number, bigint>>;
  readonly look?: ServerLook;
  readonly isHistoryRead?: boolean;
  /** The members that were elected after the last status, with the timelines that their terms list. */
  readonly elected?: readonly (readonly [string, number | null])[];
  readonly memory?: Partial<Memory>;
  readonly failsafeCeilingOf?: string;
  readonly reported?: View['reported'];
}

/** By default `alpha` is the primary on timeline 3, and the last status is of timeline 1. */
function windowsIn(situation: Situation = {}) {
  const { status = aStatus(), ends = { 1: 0x5000n, 2: 0x9000n }, elected = [], isHistoryRead = true } = situation;
  const switches = Object.entries(ends).map(([timeline, lsn]) => ({ timeline: Number(timeline), lsn, reason: '' }));
  const timeline = switches.at(-1)!.timeline + 1;
  const look = situation.look ?? aPrimaryLook({ timeline });
  const terms = elected.map(([leader, listed], at) => ({ term: 31 + at, leader, timeline: listed, from: null }));
  const usual = withKeys('alpha', { status: aKey(status), terms: aKey(terms), leader: null });
  const ceilingOf = situation.failsafeCeilingOf ?? null;
  const failsafe = { ...usual.memory.lead.failsafe, ceiling: ceilingOf === null ? null : 100n * mebibyte, ceilingOf };
  const view: View = {
    ...usual,
    local: { ...usual.local, look, history: isHistoryRead ? { timeline, switches } : null },
    memory: { ...usual.memory, lastStatus: status, lead: { ...usual.memory.lead, failsafe }, ...situation.memory },
    reported: situation.reported ?? usual.reported,
  };
  return inheritedWindows(view, look);
}

const window = { from: 0x5000n, to: 0x9000n, beyond: ceilingAtRest };

describe('a primary inherits', () => {
  test('the window of each timeline between that of the last status and its own', () => {
    expect(windowsIn()).toEqual([{ ...window, slots: ['orders'], isAnnounced: false, commits: undefined }]);
  });

  test('no window of the timeline of the last status, or of an earlier one', () => {
    const ends = { 1: 0x1000n, 2: 0x2000n, 3: 0x5000n, 4: 0x9000n };
    expect(windowsIn({ status: aStatusWith({ timeline: 3 }), ends })).toMatchObject([window]);
  });

  test('no window of the first timeline in its history, whose beginning is unknown', () => {
    expect(windowsIn({ ends: { 2: 0x5000n, 3: 0x9000n } })).toMatchObject([window]);
  });

  test.for<[string, Situation]>([
    ['it is a standby again', { look: aStandbyLook({ timeline: 3 }) }],
    ['Patroni wrote the last status', { status: aStatus({ extras: null }) }],
    ['the last leader had no logical slots', { status: aStatusWith({ ceiling: null, logical: new Map() }) }],
    ['it follows the last leader directly', { ends: { 1: 0x5000n } }],
  ])('nothing, and needs no timeline history, if %s', ([, situation]) => {
    expect(windowsIn({ ...situation, isHistoryRead: false })).toEqual([]);
  });
});

test('the windows are unknown until the timeline history is read, or reported as unreadable', () => {
  const problem: Problem = { code: 'timeline_history_unreadable', severity: 'warning', what: '', fix: null };
  expect(windowsIn({ isHistoryRead: false })).toBeNull();
  expect(windowsIn({ isHistoryRead: false, reported: new Map([[problem.code, problem]]) })).toEqual([]);
});

describe('a window', () => {
  const entry: SlotHistoryEntry = { timeline: 2, leader: 'gamma', timestamp: '', slots: [], gaps: [] };

  test.for<[string, SlotHistoryEntry, number]>([
    ['is not inherited if its leader has recorded its promotion', { ...entry, writableFrom: ceilingAtRest }, 0],
    ['is inherited if its leader has recorded only something else', entry, 1],
    ['is inherited if only another promotion is recorded', { ...entry, timeline: 1, writableFrom: 0x1000n }, 1],
  ])('%s', ([, recorded, count]) => {
    expect(windowsIn({ memory: { lastSlotHistory: [recorded] } })).toHaveLength(count);
  });

  test.for<[string, bigint, bigint, string | undefined]>([
    ['has the result of the check of its range', window.from, window.to, 'none'],
    ['is unchecked if the checked range begins elsewhere', 0x6000n, window.to, undefined],
    ['is unchecked if the checked range ends elsewhere', window.from, 0x8000n, undefined],
  ])('%s', ([, from, to, commits]) => {
    const checked = [{ timeline: 3, segmentBytes: 2 ** 24, from, to, commits: 'none' } as const];
    const positions = { pace: null, ahead: new Map(), skipped: new Map(), checked };
    expect(windowsIn({ memory: { positions } })).toMatchObject([{ commits }]);
  });

  test('of the other site is left to that site, unless a member of this cluster was promoted', () => {
    const remote: StatusExtras['remote'] = {
      end: 0x5000n,
      atWallMs: 1,
      timeline: 1,
      catalogXmin: 700,
      isDemoted: false,
    };
    expect(windowsIn({ status: aStatusWith({ remote }) })).toEqual([]);
    expect(windowsIn({ status: aStatusWith({ remote }), elected: [['gamma', 2]] })).toMatchObject([window]);
  });
});

describe('a window reaches as far as the skip of', () => {
  const ofFirst = ceilingAtRest;
  const ofSecond = 80n * mebibyte;
  const beyondsIn = (situation: Situation) => windowsIn(situation)?.map(({ beyond }) => beyond);
  const announcing = (...members: readonly string[]): Status =>
    aStatusWith({ successors: members.map((member) => ({ member, beyond: ceilingAtRest })) });

  test('the successor whose term lists its timeline', () => {
    const gamma = ['gamma', 2] as const;
    expect(beyondsIn({ elected: [gamma, ['delta', 3]] })).toEqual([ofFirst]);
    expect(beyondsIn({ elected: [['delta', null], gamma, ['epsilon', 3]] })).toEqual([ofSecond]);
  });

  test('the latest successor that leaves one for each later timeline', () => {
    const status = announcing('gamma', 'delta');
    expect(beyondsIn({ status })).toEqual([ofSecond]);
    expect(beyondsIn({ status, ends: { 1: 0x5000n, 2: 0x9000n, 3: 0xa000n } })?.[0]).toBe(ofFirst);
  });

  test('the latest successor if no term fits its timeline', () => {
    const elected = [['gamma', 7] as const, ['delta', 8] as const];
    expect(windowsIn({ elected })).toMatchObject([{ beyond: ofSecond, isAnnounced: true }]);
  });

  test("a later successor, which had to pass an earlier one's failsafe ceiling even after a switchover", () => {
    const status = aStatusWith({ ceiling: 0x5000n });
    const elected = [['gamma', null] as const, ['delta', 2] as const];
    expect(beyondsIn({ status, elected, failsafeCeilingOf: 'gamma' })).toEqual([(112n + 32n) * mebibyte]);
    expect(beyondsIn({ status, elected, failsafeCeilingOf: 'beta' })).toEqual([(16n + 32n) * mebibyte]);
  });

  test('a successor that had to pass the failsafe ceiling of a leader that published none', () => {
    const status = aStatusWith({ ceiling: null });
    expect(beyondsIn({ status, elected: [['gamma', 2]], failsafeCeilingOf: 'beta' })).toEqual([100n * mebibyte]);
  });
});
