import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import { saidVerdict } from '../../../../src/domain/check.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { missingSlots, unreadySlots } from '../../../../src/manage/plan/fitness.ts';
import { isPrimary } from '../../../../src/report/rest/health-answers.ts';
import { lockedOutStatus } from '../../../../src/slots/plan/locked-out-status.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aSyncedSlot, onStandby } from '../../../support/native.ts';
import { aConfig, actionsOf, after, done, failed, later, statusKey, withLook } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aMember,
  aPosition,
  aPrimaryLook,
  aStandbyLook,
  aView,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const advance = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
const probe = { ...advance, kind: 'probe_slot' } as const;
const damaged = { message: 'incorrect resource manager data checksum', sqlstate: 'XX000', trouble: 'refused' } as const;

const codeOf = ({ verdicts }: Pick<View, 'verdicts'>): string => saidVerdict(verdicts[0]!.verdict).code ?? 'ready';
const looked = (view: View, over: Partial<ServerLook>): View =>
  after(view, [{ kind: 'look', startedAtMs: view.nowMs + 1, look: aStandbyLook(over) }]);
const withCopy = (view: View, copy: Partial<LogicalSlot>): View => looked(view, { slots: [aLogicalSlot(copy)] });
const read = (view: View): View => after(view, [done(advance, aPosition(0x3000n), 1, view.nowMs)]);
const failing = (view: View, times: number, action: typeof advance | typeof probe = advance): View =>
  after(view, Array(times).fill(failed(action, damaged)), 3_000);
const leaderless = (view: View): View =>
  after(view, [{ kind: 'tick' }, { kind: 'keys', keys: { ...view.consul.keys!, leader: null } }]);

describe('the evidence that a copy decodes', () => {
  test('a copy is ready only after PostgreSQL has read it', () => {
    const started = withCopy(aView('beta', { memory: { ...aView('beta').memory, slots: new Map() } }), {});
    expect(codeOf(started)).toBe('not_read');
    expect(actionsOf(started, advance.kind)).toEqual([advance]);
    expect(codeOf(read(started))).toBe('ready');
  });

  test('a copy that is only unread excludes no candidate, and its read still counts without a leader', () => {
    const started = leaderless(withCopy(aView('beta', { memory: { ...aView('beta').memory, slots: new Map() } }), {}));
    const unread = withCopy(started, {});
    expect([codeOf(unread.memory.asStandby!), missingSlots(unread).size]).toEqual(['not_read', 0]);
    expect(codeOf(withCopy(read(unread), {}).memory.asStandby!)).toBe('ready');
    expect(missingSlots(withCopy(unread, { walOnDisk: false })).size).toBe(1);
  });

  test('the last verdict outlives a leader whose member key is deleted before its leader key', () => {
    const view = after(aView('beta'), [{ kind: 'tick' }]);
    const members = new Map([...view.consul.keys!.members].filter(([name]) => name !== 'alpha'));
    const left = leaderless(after(view, [{ kind: 'keys', keys: { ...view.consul.keys!, members } }]));
    expect(codeOf(left.memory.asStandby!)).toBe('ready');
  });

  test('a refused session takes ready away, but is no evidence against the copy', () => {
    const full = { message: 'too many clients already', sqlstate: '53300', trouble: 'refused' } as const;
    const view = after(aView('beta'), Array(3).fill(failed(advance, full)), 3_000);
    expect([codeOf(view), missingSlots(view).size]).toEqual(['not_read', 0]);
    expect(saidVerdict(view.verdicts[0]!.verdict).reason).toContain(full.message);
  });

  test.each([
    ['no free slot', { sqlstate: '53400' }],
    ['a position that has moved', { sqlstate: '55000' }],
    ['an unknown error', { sqlstate: 'ZZ999' }],
    ['a library that only the login needs', { sqlstate: '58P01', isAtLogin: true }],
    ['a server that is not reached', { sqlstate: null, trouble: 'other', isAtLogin: true }],
  ] as const)('%s is no evidence against the copy, and clears none', (_, error) => {
    const attempts = Array(3).fill(failed(advance, { ...damaged, message: 'other', ...error }));
    const view = after(aView('beta'), attempts, 3_000);
    expect([codeOf(view), missingSlots(view).size]).toEqual(['not_read', 0]);
    expect(codeOf(after(failing(aView('beta'), 3), attempts, 3_000))).toBe('decoding_fails');
  });

  test('a synchronized copy that replay does not reach stays ready for minutes, and is then only unread', () => {
    const waited = Array(3).fill(failed(probe, { message: 'replay', sqlstate: null, trouble: 'timeout' }));
    const view = onStandby({ slots: [aSyncedSlot()] });
    expect(codeOf(after(view, waited, 60_000))).toBe('ready');
    expect(codeOf(after(view, waited, 160_000))).toBe('not_read');
  });

  test('the failed reads of a copy are forgotten at the promotion', () => {
    const view = failing(failing(aView('beta'), 3), 3, probe);
    expect(after(view, [{ kind: 'look', startedAtMs: Infinity, look: aPrimaryLook() }]).failures.size).toBe(0);
  });

  test('an idle copy is read again and again, and its last read expires', () => {
    const view = read(aView('beta'));
    expect(actionsOf(later(view, 29_000), advance.kind)).toEqual([]);
    expect(actionsOf(later(view, 30_000), advance.kind)).toEqual([advance]);
    expect(codeOf(later(view, 359_000))).toBe('ready');
    expect(codeOf(later(view, 360_000))).toBe('not_read');
  });

  test('a read that takes long is repeated less often', () => {
    const view = after(aView('beta'), [done(advance, aPosition(0x3000n), 2_000, aView('beta').nowMs)]);
    expect(actionsOf(later(view, 199_000), advance.kind)).toEqual([]);
    expect(actionsOf(later(view, 200_000), advance.kind)).toEqual([advance]);
  });

  test('an advance that keeps failing takes ready away, until one succeeds', () => {
    expect(codeOf(failing(aView('beta'), 2))).toBe('ready');
    const view = failing(aView('beta'), 3);
    expect(saidVerdict(view.verdicts[0]!.verdict)).toMatchObject({
      code: 'decoding_fails',
      reason: expect.stringContaining(damaged.message) as string,
    });
    expect(codeOf(read(view))).toBe('ready');
  });

  test("the agent's own retry does not pass for a reader of the slot", () => {
    const retrying = after(failing(aView('beta'), 3), [{ kind: 'started', action: advance }]);
    expect(codeOf(withCopy(retrying, { active: true }))).toBe('decoding_fails');
  });

  test('a synchronized copy is probed instead, while a slot stays free', () => {
    const view = later(onStandby({ slots: [aSyncedSlot()] }), 30_000);
    expect([codeOf(view), actionsOf(view, advance.kind), actionsOf(view, probe.kind)]).toEqual(['ready', [], [probe]]);
    expect(actionsOf(after(view, [done(probe, { readMs: 1 }, 1, view.nowMs)]), probe.kind)).toEqual([]);
    expect(codeOf(failing(view, 3, probe))).toBe('decoding_fails');
    const full = later(onStandby({ slots: [aSyncedSlot()], settings: { maxReplicationSlots: 2 } }), 30_000);
    expect(actionsOf(full, probe.kind)).toEqual([]);
  });

  test('a proof ends when its snapshot is gone, also without a leader', () => {
    const proved = withCopy(aView('beta'), {});
    expect(proved.ledger?.slots.get('orders')?.usesSnapshot).toBe(true);
    const gone = { snapshotOnDisk: false, startsWithoutSnapshot: false };
    expect(codeOf(withCopy(proved, gone))).toBe('snapshot_missing');
    expect(codeOf(withCopy(leaderless(proved), gone).memory.asStandby!)).toBe('snapshot_missing');
    expect(codeOf(withCopy(leaderless(proved), { walOnDisk: false }).memory.asStandby!)).toBe('wal_missing');
    expect(codeOf(withCopy(proved, { ...gone, startsWithoutSnapshot: true }))).toBe('ready');
    // A slot that was created here never had one.
    expect(codeOf(withCopy(aView('beta'), gone))).toBe('ready');
  });

  test('a plugin that does not load keeps its copies from being ready', () => {
    expect(codeOf(withLook('beta', { brokenPlugins: new Map([['pgoutput', 'invalid ELF header']]) }))).toBe(
      'decoding_fails',
    );
  });
});

describe('the evidence that a copy outlives the promotion', () => {
  const megabytes = (count: bigint): bigint => count * 2n ** 20n;
  const at = (receivedLsn: bigint, more = {}): Partial<ServerLook> => ({
    receivedLsn,
    settings: { ...aStandbyLook().settings, maxSlotWalKeepBytes: megabytes(64n), ...more },
  });

  test('the limit is evaluated as the next checkpoint does', () => {
    expect(codeOf(withLook('beta', at(megabytes(80n) - 1n)))).toBe('ready');
    expect(codeOf(withLook('beta', at(megabytes(80n))))).toBe('past_wal_limit');
    expect(codeOf(withLook('beta', at(megabytes(80n), { walKeepBytes: megabytes(128n) })))).toBe('ready');
  });

  test('a slot past the limit counts in an election, but excludes no candidate', () => {
    const view = withLook('beta', at(megabytes(80n)));
    expect([unreadySlots(view), missingSlots(view).size]).toEqual([1, 0]);
  });

  test('a failover is predicted to lose that slot', () => {
    const { member } = plan(withLook('beta', at(megabytes(80n))));
    const members = new Map(someKeys().members).set('beta', aKey(member, { session: 'session-beta' }));
    expect(outlookOf(someKeys({ members })).slots).toMatchObject([{ slot: 'orders', outcome: 'lost' }]);
  });

  test('a higher limit makes the copy ready again without a leader', () => {
    const raised = looked(leaderless(withLook('beta', at(megabytes(80n)))), { receivedLsn: megabytes(80n) });
    expect(codeOf(raised.memory.asStandby!)).toBe('ready');
  });
});

test.each([
  ['another member holds the leader key', { leader: aKey('beta', { session: 'session-beta' }) }],
  ['it has not given the leader key back yet', {}],
])("a former primary's slots are not ready: %s", (_, leader) => {
  const keys = someKeys({ ...leader, status: { ...statusKey({ timeline: 2 }), modifyIndex: 900 } });
  const booted = after(aView('alpha'), [
    { kind: 'keys', keys: { ...keys, config: aKey(aConfig()) } },
    { kind: 'look', startedAtMs: Infinity, look: aPrimaryLook() },
  ]);
  expect(codeOf(booted)).toBe('former_primary');
});

test.each([
  ['a later timeline', { ...statusKey({ timeline: 2 }), modifyIndex: 900 }, false],
  ['the same timeline', { ...statusKey({ timeline: 1 }), modifyIndex: 900 }, true],
  ['an earlier cluster', { ...statusKey({ timeline: 2 }), modifyIndex: 1 }, true],
  ['nobody, because it was deleted', null, true],
])('a primary takes the free leader key unless it lacks commits: status is from %s', (_, status, takesKey) => {
  const { initialize, members } = someKeys();
  const keys = someKeys({ leader: null, status, members, initialize: { ...initialize!, modifyIndex: 5 } });
  const booted = after(aView('alpha'), [
    { kind: 'keys', keys: { ...keys, config: aKey(aConfig()) } },
    { kind: 'look', startedAtMs: Infinity, look: aPrimaryLook() },
  ]);
  expect(actionsOf(booted, 'acquire_leader').length).toBe(Number(takesKey));
  expect(problemsOf(booted).some(({ code }) => code === 'older_timeline')).toBe(!takesKey);
});

const walSegment = { start: 0x9000000n, end: 0xa000000n };

/** `status` is from timeline 2. */
function refusingLogins(timeline: number, wal: object, leader: object): View {
  const status = { ...statusKey({ timeline: 2 }), modifyIndex: 900 };
  const keys = someKeys({ ...leader, status, config: aKey(aConfig()) });
  const probe = { accepts: true, processes: 'server', identity: aPrimaryLook({ timeline }), ...wal } as const;
  const probed = { probe, startedAtMs: Infinity };
  const refused = { kind: 'server_trouble', trouble: 'refused', why: 'no', copyInterrupted: false, probed } as const;
  return later(after(aView('alpha'), [{ kind: 'keys', keys }, refused]), 2_000);
}

test.each([
  ['WAL on an older timeline', 1, { walSegment }, { takes: false, isFormer: true }],
  ['WAL on the current timeline', 2, { walSegment }, { takes: true, isFormer: false }],
  ['unreadable WAL and a checkpoint on an older timeline', 1, {}, { takes: false, isFormer: false }],
  ['unreadable WAL and a checkpoint on the current timeline', 2, {}, { takes: true, isFormer: false }],
])('the leader key and a primary that refuses the login: %s', (_, timeline, wal, { takes, isFormer }) => {
  const [free, held] = [refusingLogins(timeline, wal, { leader: null }), refusingLogins(timeline, wal, {})];
  expect(actionsOf(free, 'acquire_leader').length).toBe(Number(takes));
  expect(actionsOf(held, 'release_leader').length).toBe(Number(isFormer));
  for (const view of [free, held])
    expect(problemsOf(view).some(({ code }) => code === 'older_timeline')).toBe(isFormer);
});

test('without a login, the member key has the timeline of the WAL, or none', () => {
  expect(plan(refusingLogins(2, { walSegment }, {})).member.timeline).toBe(2);
  expect(plan(refusingLogins(1, {}, {})).member.timeline).toBeNull();
});

test('a former primary that holds the leader key without a login leaves status alone', () => {
  expect(lockedOutStatus(refusingLogins(1, { walSegment }, {}))).toBeNull();
});

test('a former primary fails the check of /primary, also in a pause without Consul', () => {
  const keys = someKeys({ leader: null, status: { ...statusKey({ timeline: 2 }), modifyIndex: 900 } });
  const view = after(aView('alpha'), [
    { kind: 'keys', keys: { ...keys, config: aKey(aConfig({ pause: true })) } },
    { kind: 'look', startedAtMs: Infinity, look: aPrimaryLook() },
    { kind: 'consul_trouble', why: 'connection refused' },
  ]);
  const { nowMs, nowWallMs } = view;
  const answer = isPrimary({ turn: { view, plan: plan(view) }, turnAtMs: nowMs, nowMs, nowWallMs });
  expect(answer.kind === 'no' && answer.why).toContain('timeline 2');
});

test.each([
  ['of its cluster', aMember('beta').extras!.systemIdentifier, false],
  ['of another cluster', '42', true],
])('in an empty Consul, a primary heeds the later timeline of a standby %s', (_, systemIdentifier, takesKey) => {
  const beta = aMember('beta', { timeline: 2, extras: { ...aMember('beta').extras!, systemIdentifier } });
  const members = new Map([...someKeys().members, ['beta', aKey(beta, { session: sessionOf('beta') })]]);
  const booted = after(aView('alpha'), [
    {
      kind: 'keys',
      keys: someKeys({ leader: null, status: null, initialize: null, members, config: aKey(aConfig()) }),
    },
    { kind: 'look', startedAtMs: Infinity, look: aPrimaryLook() },
  ]);
  expect(actionsOf(booted, 'acquire_leader').length).toBe(Number(takesKey));
  expect(problemsOf(booted).some(({ code }) => code === 'older_timeline')).toBe(!takesKey);
});

test('any other statement that PostgreSQL keeps refusing is a problem', () => {
  const refusedFor = (times: number, failure: object = damaged): readonly string[] => {
    const action = { kind: 'log_standby_snapshot' } as const;
    return problemsOf(after(aView('alpha'), Array(times).fill(failed(action, failure)), 5_000)).map(({ code }) => code);
  };
  expect(refusedFor(4)).toEqual([]);
  expect(refusedFor(5)).toEqual(['statement_refused']);
  expect(refusedFor(5, { trouble: 'starting', sqlstate: '57P03' })).toEqual([]);
});
