import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { slotHistoryTable } from '../../../../src/commands/slots/slot-history.ts';
import { decodeSlotHistory, encodeSlotHistory } from '../../../../src/consul/codec/history.ts';
import { decodeMember, encodeMember } from '../../../../src/consul/codec/member.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../../../src/domain/cluster.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { slotEventsBetween } from '../../../../src/report/changes/slot-events.ts';
import { arrivalGaps, withArrivals } from '../../../../src/slots/plan/arrival-gaps.ts';
import { isStatusEvidence, owesPromotion, wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import { formerPrimaryReport, withReports } from '../../../../src/slots/plan/unverified.ts';
import { dueAtPromotion } from '../../../../src/slots/view/positions.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aDisk, leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { after, aStatusWith, done, statusKey, type Undated, withKeys } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aPrimaryLook, aStandbyLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

const branch = 0x5000n;
const settled: SlotHistoryEntry = {
  timeline: 2,
  leader: 'beta',
  timestamp: 'now',
  slots: [],
  gaps: [],
  writableFrom: 0x8000n,
};
const entry: SlotHistoryEntry = { ...settled, unverified: { timeline: 1, slots: ['orders'] } };
const switches = [{ timeline: 1, lsn: branch, reason: '', timestamp: null, newLeader: 'beta' }];
const history: Undated = { kind: 'timeline_history', timeline: 2, switches };
const keysWith = (...entries: readonly SlotHistoryEntry[]): ClusterKeys =>
  someKeys({ history: aKey(switches), slotHistory: aKey(entries) });
const recorded = (...entries: readonly SlotHistoryEntry[]): Undated => ({ kind: 'keys', keys: keysWith(...entries) });
const seen = (look: ServerLook): Undated => ({ kind: 'look', startedAtMs: nowMs, look });
const later = (step: Undated): Undated => (step.kind === 'look' ? { ...step, startedAtMs: nowMs + 1 } : step);
const walsender = {
  applicationName: 'c',
  clientAddress: null,
  state: 'streaming',
  syncState: 'async',
  replayLsn: null,
  slotName: 'orders',
  sinceWallMs: 0,
};
const complain = (place: string): never => expect.unreachable(place);

test('a promotion is unverified unless the former leader published its final position', () => {
  const unverified = (ceiling: bigint) => {
    const keys = someKeys({ status: statusKey({ ceiling }) });
    const view = after(aView('beta'), [{ kind: 'keys', keys }, seen(aPrimaryLook({ timeline: 2 })), history]);
    return wantedSlotHistory(view)?.at(-1)?.unverified;
  };
  expect(unverified(0x8000n)).toEqual(entry.unverified);
  expect(unverified(branch)).toBeUndefined();
});

test('a promotion is not recorded before the branch point is known, if a consumer may have read beyond it', () => {
  const keys = someKeys({ status: statusKey({}, { slots: new Map([['orders', 0x6000n]]) }) });
  const promoted = after(aView('beta'), [{ kind: 'keys', keys }, seen(aPrimaryLook({ timeline: 2 }))]);
  expect(wantedSlotHistory(promoted)).toBeNull();
  expect(wantedSlotHistory(after(promoted, [history]))?.at(-1)?.undone).toEqual([
    { slot: 'orders', from: branch, to: 0x6000n },
  ]);
});

test('a promotion is unverified if the former primary wrote past its ceiling', () => {
  const keys = someKeys({
    status: aKey(aStatusWith({ ceiling: 0x4000n }, { optime: 0x3000n, slots: new Map([['orders', 0x3000n]]) })),
  });
  const view = after(aView('beta'), [{ kind: 'keys', keys }, seen(aPrimaryLook({ timeline: 2 })), history]);
  expect(wantedSlotHistory(view)?.at(-1)?.unverified).toEqual(entry.unverified);
});

test.each([
  ['proved if its consumer had read beyond the branch point', branch + 1n, 'some', undefined],
  ['unproved if its consumer is not known to have been ahead', branch, 'some', true],
  ['unproved if the window could not be read', branch + 1n, 'unknown', true],
] as const)('the gap of a failed write barrier is %s', (_name, published, commits, isUnproved) => {
  const keys = someKeys({ status: statusKey({}, { slots: new Map([['orders', published]]) }) });
  const skipWindow = { from: branch, beyond: 0x8000n, slots: ['orders'], commits };
  const view = after(aView('beta'), [{ kind: 'keys', keys }, seen(aPrimaryLook({ timeline: 2, skipWindow })), history]);
  const gap = wantedSlotHistory(view)!
    .at(-1)!
    .gaps.find(({ to }) => to === skipWindow.beyond)!;
  expect(gap.isUnproved).toBe(isUnproved);
});

test('the new leader keeps the former status, and delays its exit, until the promotion is recorded', () => {
  const promoted = after(aView('beta'), [recorded(), seen(aPrimaryLook({ timeline: 2 })), history]);
  expect([isStatusEvidence(promoted), owesPromotion(promoted)]).toEqual([true, true]);
  const slotHistory = wantedSlotHistory(promoted)!;
  const written = after(promoted, [
    done({ kind: 'publish_slot_history', session: 's', slotHistory, index: 0 }, { createIndex: 7, modifyIndex: 7 }),
    recorded(...slotHistory),
  ]);
  expect([isStatusEvidence(written), owesPromotion(written)]).toEqual([false, false]);
});

test('the last copy of a dropped slot is protected and accounted for like any other', () => {
  const lost = new Map([['orders', { from: 0x6000n, why: 'dropped', atWallMs: 0 }]]);
  const status = statusKey({ logical: new Map(), lost, ceiling: null }, { optime: 0x7000n, slots: new Map() });
  const standby = after(aView('beta'), [{ kind: 'keys', keys: someKeys({ status }) }]);
  expect(dueAtPromotion(standby)).toBeGreaterThan(0x7000n);
  const promoted = after(standby, [seen(aPrimaryLook({ timeline: 2 })), history]);
  expect(wantedSlotHistory(promoted)?.at(-1)).toMatchObject({
    undone: [{ slot: 'orders', from: branch, to: 0x6000n }],
    unverified: entry.unverified,
  });
});

test('without any status, a promotion is unverified for every slot on the server', () => {
  const usual = aView('beta');
  const started = { ...usual, memory: { ...usual.memory, lastStatus: null, asStandby: null } };
  const keys = someKeys({ status: null });
  const promoted = after(started, [{ kind: 'keys', keys }, seen(aPrimaryLook({ timeline: 2 })), history]);
  expect(wantedSlotHistory(promoted)).toMatchObject([{ timeline: 2, unverified: entry.unverified }]);
});

describe('a timeline whose beginning no agent saw is unverified', () => {
  const skipWindow = { from: branch, beyond: 0x8000n, slots: ['orders'], commits: 'none' } as const;
  test.each<[string, Partial<ClusterKeys>, Partial<ServerLook>]>([
    ['after a promotion', {}, { skipWindow }],
    ['after a restore', { status: null }, { skipWindow: { ...skipWindow, isRestore: true } }],
  ])('%s', (_name, keys, over) => {
    const usual = aView('alpha');
    const started = { ...usual, memory: { ...usual.memory, lastStatus: null, asPrimary: null } };
    const look = aPrimaryLook({ timeline: 2, currentLsn: 0x900_0000n, ...over });
    const view = after(started, [{ kind: 'keys', keys: someKeys(keys) }, seen(look), history]);
    const wanted = wantedSlotHistory(view);
    expect(wanted).toMatchObject([{ timeline: 2, unverified: entry.unverified, writableFrom: 0x8000n }]);
    expect(wantedSlotHistory(after(view, [recorded(...wanted!)]))).toBeNull();
  });
});

test('a site that returns as a standby cluster records what its consumers had read', () => {
  const standbyCluster = {
    host: 'far.test',
    port: 5432,
    primarySlotName: null,
    recovery: {},
    createReplicaMethods: [],
    followSlots: true,
  };
  const line = { timeline: 2, switches, isPrimary: true, beganHere: null };
  const config = leadConfig({ standbyCluster });
  const returned = (end: bigint, lastSlotHistory: readonly SlotHistoryEntry[] = []): View => {
    const view = managed('beta', { config, lead: { data: { remoteLine: { line, atMs: nowMs } } } });
    const asPrimary = { timeline: 1, end, read: new Map([['orders', end]]), idle: [], polled: null, isFinal: true };
    return { ...view, memory: { ...view.memory, asPrimary, lastSlotHistory } };
  };
  const member = decodeMember(encodeMember(plan(returned(0x7000n)).member), complain);
  const keys = managedKeys({ members: new Map([['beta', aKey(member)]]) });
  const wanted = wantedSlotHistory(managed('gamma', { config, keys }));
  expect(wanted).toMatchObject([{ timeline: 2, undone: [{ slot: 'orders', from: branch, to: 0x7000n }] }]);
  expect(formerPrimaryReport(returned(0x7000n, wanted!))).toBeNull();
  expect(formerPrimaryReport(returned(branch))).toBeNull();
});

describe('a former primary that returns', () => {
  const slot = aLogicalSlot({ identity: '7-100', active: false });
  const sending = (sentLsn: bigint): Undated =>
    seen(aPrimaryLook({ slots: [{ ...slot, active: true }], replication: [{ ...walsender, sentLsn }] }));
  const stopped = (end: bigint | null, saved = 0x3000n, isCopy = false): Undated => {
    const usual = aDisk();
    const control = { ...usual.control, timeline: 1, state: 'in production' } as const;
    return {
      kind: 'disk',
      startedAtMs: nowMs,
      disk: { ...usual, isCopy, control, consumers: { end, confirmed: new Map([['orders', saved]]) } },
    };
  };
  const emptied: Undated = { kind: 'disk', startedAtMs: nowMs, disk: { kind: 'empty' } };
  const following = (identity: string): Undated => seen(aStandbyLook({ timeline: 2, slots: [{ ...slot, identity }] }));
  const undone = (to: bigint) => ({ undone: [{ slot: 'orders', from: branch, to }] });

  test.each<[string, readonly Undated[], SlotHistoryEntry]>([
    [
      'reports changes that were sent but not confirmed',
      [sending(0x6000n), stopped(0x7000n)],
      { ...settled, ...undone(0x7000n) },
    ],
    [
      'reports its saved slots after its data is removed',
      [stopped(0x7000n, 0x6000n), emptied],
      { ...settled, ...undone(0x7000n) },
    ],
    [
      'reports from its restart as a standby',
      [sending(0x6000n), seen(aStandbyLook({ replayedLsn: 0x7000n, receiver: null, slots: [slot] }))],
      { ...settled, ...undone(0x7000n) },
    ],
    [
      'reports its last poll after another tool rewound it',
      [sending(0x6000n), following('8-200')],
      { ...entry, ...undone(0x6000n) },
    ],
    ['clears all slots if its WAL ends at the branch point', [stopped(branch)], settled],
    ['clears all slots if it follows without a rewind', [sending(0x4000n), following('7-100')], settled],
    ['clears a slot that had no consumer', [seen(aPrimaryLook({ slots: [slot] })), stopped(0x7000n)], settled],
    [
      'does not trust an old saved position',
      [stopped(0x7000n)],
      { ...entry, unverified: { timeline: 1, slots: ['orders'], end: 0x7000n } },
    ],
    ['clears nothing if its WAL is unreadable', [stopped(null)], entry],
    ['clears nothing from a restored backup', [stopped(0x4000n, 0x3000n, true)], entry],
    ['clears nothing after another tool rewound it', [sending(0x4000n), following('8-200')], entry],
  ])('%s', (_name, steps, expected) => {
    const former = after(aView('alpha'), [recorded(entry), ...steps]);
    const member = decodeMember(encodeMember(plan(former).member), complain);
    const leader = withKeys('beta', { ...keysWith(entry), members: new Map([['alpha', aKey(member)]]) });
    expect(decodeSlotHistory(encodeSlotHistory([withReports(leader, entry)]), complain)).toEqual([expected]);
    expect(formerPrimaryReport(after(former, [recorded(expected)]))).toBeNull();
  });

  test('clears nothing from the data of another cluster', () => {
    const usual = aDisk({ systemIdentifier: '99', state: 'in production' });
    const disk = { ...usual, consumers: { end: branch, confirmed: new Map([['orders', 0x3000n]]) } };
    const former = after(aView('alpha'), [recorded(entry), { kind: 'disk', startedAtMs: nowMs, disk }]);
    expect(formerPrimaryReport(former)).toBeNull();
  });

  test.each<[string, string, Undated, SlotHistoryEntry['unverified']]>([
    ['has lost nothing if it kept all its WAL', 'alpha', stopped(branch), undefined],
    ['is unverified if its WAL went beyond the branch point', 'alpha', stopped(0x7000n), entry.unverified],
    ['is unverified if the end of its WAL is unknown', 'alpha', stopped(null), entry.unverified],
    ['is unverified if another member led on that timeline', 'beta', stopped(branch), entry.unverified],
  ])('and is promoted again %s', (_name, leader, disk, unverified) => {
    const status = statusKey({ ceiling: 0x8000n });
    const terms = aKey([{ term: status.value!.extras!.term, leader, timeline: 1, from: null }]);
    const keys = someKeys({ status, terms });
    const promoted = later(seen(aPrimaryLook({ timeline: 2 })));
    const view = after(aView('alpha'), [{ kind: 'keys', keys }, disk, promoted, history, promoted]);
    expect(wantedSlotHistory(view)?.at(-1)?.unverified).toEqual(unverified);
  });

  test('is logged although the entry is not new', () => {
    const before = after(aView('alpha'), [recorded(entry)]);
    expect(slotEventsBetween(before, after(before, [recorded({ ...settled, ...undone(0x7000n) })]))).toMatchObject([
      { kind: 'slot_undone' },
    ]);
  });
});

describe('a consumer that arrives at the new primary', () => {
  const poll = (startLsn: bigint | null, confirmedFlushLsn = 0x3000n, over: Partial<ServerLook> = {}): Undated => {
    const replication = startLsn === null ? [] : [{ ...walsender, sentLsn: null, startLsn }];
    return seen(
      aPrimaryLook({
        timeline: 2,
        currentLsn: 0xa000n,
        slots: [aLogicalSlot({ confirmedFlushLsn })],
        replication,
        ...over,
      }),
    );
  };
  const leading = (steps: readonly Undated[], known = entry): View =>
    after(aView('alpha'), [recorded(known), poll(null), history, ...steps]);
  const gapsOf = (view: View) => arrivalGaps(view, view.local.look!);

  describe('before the first poll of a restarted agent', () => {
    function restarted(...steps: readonly Undated[]): View {
      const usual = aView('alpha');
      return after({ ...usual, local: { ...usual.local, look: null } }, [recorded(entry), ...steps, history]);
    }

    test('may have read its position here, so its gap is unproved and it stays unverified', () => {
      const view = restarted(poll(0x9000n));
      expect(gapsOf(view)).toMatchObject([{ slot: 'orders', from: 0x8000n, to: 0x9000n, isUnproved: true }]);
      expect(withArrivals(view, view.local.look!, entry)).toBe(entry);
      expect(gapsOf(after(view, [recorded({ ...entry, gaps: gapsOf(view) })]))).toEqual([]);
    });

    test('has a position in the skipped WAL from the former primary', () => {
      const view = restarted(poll(0x8000n));
      expect(withArrivals(view, view.local.look!, entry).undone).toEqual([
        { slot: 'orders', from: branch, to: 0x8000n },
      ]);
    });

    test('has a proved gap if its position is beyond the end of the WAL', () => {
      const [gap] = gapsOf(restarted(poll(0xb000n)));
      expect(gap).toMatchObject({ to: 0xb000n });
      expect(gap?.isUnproved).toBeUndefined();
    });
  });

  test('within the window of a failed write barrier turns an unproved gap into a proved one', () => {
    const window = { slot: 'orders', from: branch, to: 0x8000n, why: 'a commit' };
    const opened = { ...entry, writableFrom: branch };
    const afterDoubt = leading([poll(0x6000n)], { ...opened, gaps: [{ ...window, isUnproved: true }] });
    expect(gapsOf(afterDoubt)).toEqual([
      { slot: 'orders', from: branch, to: 0x6000n, why: expect.any(String) as string },
    ]);
    expect(gapsOf(leading([poll(0x6000n)], { ...opened, gaps: [window] }))).toEqual([]);
  });

  test.each<[string, readonly Undated[], bigint]>([
    ['the WAL has passed its position', [poll(0x9000n, 0x9800n)], 0x9000n],
    ['it confirms nothing', [poll(0xb000n)], 0xb000n],
    [
      'only its confirmation is visible',
      [poll(null, 0xb000n), later(poll(null, 0xb000n)), poll(null, 0xb000n, { currentLsn: 0xc000n })],
      0xb000n,
    ],
  ])('gets one gap although %s', (_name, steps, to) => {
    const view = leading(steps);
    const gaps = gapsOf(view);
    expect(gaps).toMatchObject([{ slot: 'orders', from: 0x8000n, to }]);
    expect(gapsOf(after(view, [recorded(entry, { ...settled, gaps })]))).toEqual([]);
  });

  test('gets a gap without any promotion, as after a restored snapshot', () => {
    const ahead = poll(0xb000n, 0x3000n, { timeline: 1 });
    const view = after(aView('alpha'), [poll(null, 0x3000n, { timeline: 1 }), ahead, later(ahead)]);
    expect(gapsOf(view)).toMatchObject([{ from: 0x3000n, to: 0xb000n }]);
  });

  test('gets no gap within the skip, but holds changes that the cluster lost', () => {
    const view = leading([poll(0x6000n)]);
    expect(gapsOf(view)).toEqual([]);
    expect(withArrivals(view, view.local.look!, entry).undone).toEqual([{ slot: 'orders', from: branch, to: 0x6000n }]);
  });

  test('gets its gap after a second failover, unless it was seen to resume in between', () => {
    const third = { timeline: 3, currentLsn: 0xf000n };
    const both = [...switches, { ...switches[0]!, timeline: 2, lsn: 0xa000n }];
    const gapsAfter = (first: SlotHistoryEntry, start: bigint) =>
      gapsOf(
        after(aView('alpha'), [
          recorded(first, { ...settled, timeline: 3, writableFrom: 0xc000n }),
          poll(null, 0x3000n, third),
          { kind: 'timeline_history', timeline: 3, switches: both },
          poll(start, 0x3000n, third),
          later(poll(start, 0x3000n, third)),
        ]),
      );
    for (const to of [0x9000n, 0xf800n]) expect(gapsAfter(entry, to)).toMatchObject([{ from: 0x8000n, to }]);
    const between = leading([poll(0x3000n)]);
    const stored = encodeSlotHistory([withArrivals(between, between.local.look!, entry)]);
    expect(gapsAfter(decodeSlotHistory(stored, complain)![0]!, 0x9000n)).toEqual([]);
  });

  test('is unknown if it had read beyond the skip and its first connection was missed', () => {
    const lostAfter = (steps: readonly Undated[], to: bigint) => {
      const reported = { ...settled, undone: [{ slot: 'orders', from: branch, to }] };
      const view = leading(steps, reported);
      return slotHistoryTable([withArrivals(view, view.local.look!, reported)]).rows[0]?.[6];
    };
    expect(lostAfter([poll(null, 0x9800n)], 0x9000n)).toMatchObject({ text: 'changes already read, unknown' });
    expect(lostAfter([poll(0x3000n)], 0x9000n)).toMatchObject({ text: 'changes already read' });
    expect(lostAfter([poll(null, 0x9800n)], 0x7000n)).toMatchObject({ text: 'changes already read' });
  });

  test('gets no gap when it reconnects, or after a clean handover', () => {
    expect(gapsOf(leading([poll(0x3000n), poll(null), poll(0x9000n)]))).toEqual([]);
    expect(gapsOf(leading([poll(null, 0x8800n), poll(0x9000n, 0x8800n)]))).toEqual([]);
    expect(gapsOf(leading([poll(0x9000n)], settled))).toEqual([]);
  });
});
