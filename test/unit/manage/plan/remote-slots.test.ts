import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { type ClusterKeys, lackedOfSite, type Status, type StatusExtras } from '../../../../src/domain/cluster.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { RemoteSlot, RemoteSlots, RemoteSlotsMemory } from '../../../../src/domain/remote-slots.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { obstacleAtStop } from '../../../../src/slots/plan/copy.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import { statusChange, wantedStatus } from '../../../../src/slots/plan/status.ts';
import { wouldPauseCommits } from '../../../../src/slots/view/commit-pause.ts';
import { freshLook } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys, memberKeyOf, membersKey } from '../../../support/lead.ts';
import { actionsOf, aFailure, after, done, failuresOf, holdOf, kindsOf, later } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalReport,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  nowMs,
  nowWallMs,
  sessionOf,
  systemIdentifier,
} from '../../../support/turns.ts';

const far = { host: 'far.test', port: 5433, primarySlotName: 'here', recovery: {}, createReplicaMethods: [] };
const following = leadConfig({ standbyCluster: { ...far, followSlots: true } });
const source = { member: 'standby_cluster', host: 'far.test', port: 5433, slot: 'here' };
const question = { source, systemIdentifier, logsSnapshot: false };
const mebibyte = 1024n * 1024n;

const orders: RemoteSlot = {
  ...{ type: 'logical', name: 'orders', database: 'shop', plugin: 'pgoutput', twoPhase: false, invalidation: null },
  ...{ confirmedFlushLsn: 0x4000n, restartLsn: 0x3800n, catalogXmin: 710 },
};
const read = (logical: readonly RemoteSlot[] = [orders], over: Partial<RemoteSlots> = {}): RemoteSlots => ({
  ...{ timeline: 1, end: 0x5000n, logical, physical: new Map([['here', 705]]), ...over },
});
const heard = (slots: RemoteSlots, over: Partial<RemoteSlotsMemory> = {}): RemoteSlotsMemory => ({
  ...{ slots, term: 30, atMs: nowMs - 500, atWallMs: nowWallMs - 500, bytesPerSecond: 0 },
  ...{ held: slots.physical.get('here') ?? null, links: new Map([['gamma', 700]]), ...over },
});

/** What the leader of a standby cluster published, of a remote primary that has `orders`. */
const told = (extras: Partial<StatusExtras> = {}) => {
  const usual = aStatus();
  const remote = { end: 0x5000n, atWallMs: nowWallMs - 9_000, timeline: 1, catalogXmin: 690, isDemoted: false };
  return aKey({ ...usual, extras: { ...usual.extras!, remote, ...extras } }, { modifyIndex: 60 });
};

interface Pieces {
  readonly keys?: Partial<ClusterKeys>;
  readonly look?: Partial<ServerLook>;
  readonly config?: DynamicConfig;
}

/** `beta` leads the standby cluster, and `gamma` streams from it. `remoteSlots`: the last answer; null = there was none. */
function leading(
  remoteSlots: RemoteSlotsMemory | null,
  { keys = {}, look = {}, config = following }: Pieces = {},
): View {
  const leader = aKey('beta', { createIndex: 20, modifyIndex: 30, session: sessionOf('beta') });
  const status = keys.status ?? null;
  const usual = aStandbyLook({ slots: [aPhysicalSlot({ name: 'gamma', restartLsn: 0x4e00n, catalogXmin: 700 })] });
  const upstream = { primarySlotName: 'here', upstreamHost: 'far.test', upstreamPort: 5433 };
  const view = managed('beta', {
    keys: managedKeys({ leader, members: membersKey('beta', 'gamma'), terms: null, status, ...keys }),
    config,
    lead: { data: { remoteSlots } },
    look: { ...usual, receiver: null, versionNum: 170_010, settings: { ...usual.settings, ...upstream }, ...look },
  });
  return { ...view, memory: { ...view.memory, lastStatus: status?.value ?? null } };
}

const withOrders = { slots: [aLogicalSlot({ confirmedFlushLsn: 0x3000n })] };
const remoteSlotsProblem = (view: View) => plan(view).problems.find(({ code }) => code === 'remote_slots');
const verdictOf = (view: View) => later(view, 100).verdicts.find(({ slot }) => slot === 'orders')?.verdict;

describe('the leader of a standby cluster with follow_slots', () => {
  test.for<[string, boolean]>([
    ['beta', true],
    ['other, BETA', true],
    ['ANY 1 (*)', true],
    ['other', false],
  ])('knows whether its restart may stop remote commits with the list "%s"', ([synchronousStandbyNames, stops]) => {
    const muchToReplay = { redoLsn: 0n, receivedLsn: 65n * mebibyte };
    const view = leading(heard(read([orders], { synchronousStandbyNames })), { look: muchToReplay });
    expect(wouldPauseCommits(view, view.local.look!)).toBe(stops);
  });

  test('does not know whether its restart stops remote commits without a current answer', () => {
    const look = { redoLsn: 0n, receivedLsn: 65n * mebibyte };
    const stops = (view: View) => wouldPauseCommits(view, view.local.look!);
    const answered = leading(heard(read()), { look });
    expect(stops(answered)).toBe(false);
    expect(stops(leading(null, { look }))).toBeNull();
    expect(stops(leading(heard(read(), { term: 29 }), { look }))).toBeNull();
    expect(stops({ ...answered, failures: failuresOf([['read_remote_slots', {}]]) })).toBeNull();
  });

  test('does not take its own copy for a leader that reports nothing', () => {
    const extras = { ...aMember('beta').extras!, serverVersionNum: 170_010 };
    const members = new Map([['beta', memberKeyOf('beta', { state: 'restarting', extras })]]);
    const copying = leading(heard(read()), { keys: { members }, look: { redoLsn: 0n, receivedLsn: 65n * mebibyte } });
    expect(obstacleAtStop(copying)).toBeNull();
  });

  test('asks the remote primary for its slots, every second, also while nothing happens', () => {
    expect(actionsOf(leading(null), 'read_remote_slots')).toEqual([
      { kind: 'read_remote_slots', question, links: new Map([['gamma', 700]]) },
    ]);
    const answered = after(leading(null), [
      done({ kind: 'read_remote_slots', question, links: new Map() }, read(), 10.25, nowMs),
    ]);
    expect(answered.memory.lead.data.remoteSlots?.slots).toEqual(read());
    // What stands in Consul is a whole number.
    expect(answered.memory.lead.data.remoteSlots?.atWallMs).toSatisfy(Number.isInteger);
    expect(kindsOf(answered)).not.toContain('read_remote_slots');
    expect(kindsOf(later(answered, 1_000))).toContain('read_remote_slots');
    expect(plan(leading(heard(read()))).standsForMs).toBeLessThanOrEqual(500);
  });

  test('tells of them as a primary tells of its own, so that all members keep copies', () => {
    const status = wantedStatus(leading(heard(read())))!;
    expect(status.slots.get('orders')).toBe(0x4000n);
    expect(status.extras?.logical.get('orders')).toEqual(
      aLogicalReport({ restartLsn: 0x3800n, catalogXmin: 710, incarnation: 0x4000n }),
    );
    expect(status.extras?.templateLsn).toBe(0x5000n);
    const making = { ...orders, name: 'new', confirmedFlushLsn: null, restartLsn: 0x4800n };
    expect(wantedStatus(leading(heard(read([orders, making]))))?.extras?.templateLsn).toBe(0x4800n);
  });

  test('heeds which slots this cluster leaves out', () => {
    const others = ['own', 'slotkeeper_template_x', 'pg_16_sync_17_18'].map((name) => ({ ...orders, name }));
    const namesWith = (config: DynamicConfig) => [
      ...wantedStatus(leading(heard(read([orders, ...others])), { config }))!.extras!.logical.keys(),
    ];
    expect(namesWith(following)).toEqual(expect.arrayContaining(['orders', 'own']));
    expect(namesWith({ ...following, ignoreSlots: [{ name: 'own' }] })).not.toContain('own');
    const terms = [{ key: 'name', value: 'own' }] as const;
    const named = { ...following, failoverSlots: { ...following.failoverSlots, synchronizeSlotNames: terms } };
    expect(namesWith(named)).toEqual(['own']);
    const declared = new Map([['orders', { type: 'logical', database: 'shop', plugin: 'pgoutput' }]] as const);
    expect(namesWith({ ...named, slots: declared })).toEqual(['orders', 'own']);
  });

  test('expects consumers the further on, the longer the remote primary is silent', () => {
    const aheadAfter = (agoMs: number, bytesPerSecond: number) =>
      wantedStatus(leading(heard(read(), { atMs: nowMs - agoMs, bytesPerSecond })))!.extras!.ceiling! - 0x5000n;
    expect(aheadAfter(500, 0)).toBe(32n * mebibyte);
    expect(aheadAfter(50_000, 2 ** 20)).toBe(60n * mebibyte);
    expect(aheadAfter(86_400_000, 2 ** 20)).toBe(1_024n * mebibyte);
  });

  test('copies them by file below PostgreSQL 16, from the remote primary', () => {
    const usual = aStandbyLook();
    const view = leading(heard(read()), {
      keys: {
        status: told({ logical: new Map([['orders', aLogicalReport()]]) }),
        restartTurn: aKey('beta', { session: sessionOf('beta') }),
      },
      look: { versionNum: 150_018, slots: [], settings: { ...usual.settings, primarySlotName: 'here' } },
    });
    const [copy] = actionsOf(later(later(view, 100), 1_000), 'copy_slots');
    expect(copy?.request.primaryUrl).toBe('postgres:///?host=far.test&port=5433');
  });

  test('says what to do when the slots can not be read, and speaks of a promotion only where nobody answers', () => {
    const fixAfter = (ms: number, sqlstate: string | null) => {
      const last = aFailure({ sinceMs: nowMs - ms, sqlstate });
      const problem = remoteSlotsProblem({ ...leading(null), failures: failuresOf([['read_remote_slots', last]]) });
      return textOf(problem?.fix ?? null) ?? undefined;
    };
    expect(fixAfter(10_000, null)).toBeUndefined();
    expect(fixAfter(20_000, null)).toMatch(
      /only if .* certainly accepts no more writes, run `slotkeeper promote-cluster`/,
    );
    expect(fixAfter(20_000, '28000')).toContain('pg_hba.conf');
    expect(fixAfter(20_000, '28P01')).toContain('password');
    for (const answer of ['28000', '28P01', '55000', '57P03'])
      expect(fixAfter(20_000, answer)).not.toContain('promote');
  });

  test('reports nothing while the other site is demoted, but a standby of a site that goes on', () => {
    let view = leading(heard(read()), { look: withOrders });
    const answeredFor = (seconds: number, replayedLsn: bigint) => {
      for (let second = 0; second < seconds; second++) {
        const look = { ...freshLook(view.local)!, receivedLsn: replayedLsn, replayedLsn };
        if (view.session.kind === 'held') view = { ...view, session: { ...view.session, renewedAtMs: view.nowMs } };
        const asked = { kind: 'read_remote_slots', question, links: new Map() } as const;
        const answer = done(asked, { standbyEnd: replayedLsn }, 10, view.nowMs + 1_000);
        view = after(view, [{ kind: 'look', startedAtMs: view.nowMs + 400, look }, answer], 500);
      }
      return remoteSlotsProblem(view)?.fix;
    };
    expect(answeredFor(60, 0x6000n)).toBeUndefined();
    expect(kindsOf(view)).not.toContain('read_remote_slots');
    expect(kindsOf(later(view, 1_000))).toContain('read_remote_slots');
    expect(wantedStatus(view)?.extras?.logical.has('orders')).toBe(true);
    expect(wantedStatus(view)?.extras?.remote?.isDemoted).toBe(true);
    expect(wantedStatus(later(view, 15_000))?.extras?.remote?.isDemoted).toBe(false);
    expect(answeredFor(10, 0x7000n)).toBeUndefined();
    expect(wantedStatus(view)?.extras?.remote?.isDemoted).toBe(false);
    expect(answeredFor(10, 0x7000n)).toMatch(/the current primary of that site/);
  });
});

test('a demoted site may have more WAL than has arrived here, and what arrives last is told at once', () => {
  const asked = { kind: 'read_remote_slots', question, links: new Map() } as const;
  const answered = after(leading(heard(read()), { look: withOrders }), [
    done(asked, { standbyEnd: 0x9000n }, 10, nowMs + 1_000),
  ]);
  const wanted = wantedStatus(answered)!;
  expect(wanted.extras?.remote).toMatchObject({ end: 0x9000n, isDemoted: true, atWallMs: nowWallMs + 990 });
  expect(lackedOfSite(wanted)).toBe(0x9000n - wanted.optime);
  expect(statusChange(wanted, { ...wanted, optime: 0x8fffn })).not.toBe('slots');
  expect(statusChange(wanted, { ...wanted, optime: 0x9000n })).toBe('slots');
});

describe('an answer of the remote primary counts', () => {
  const newer = { status: told({ logical: new Map([['newer', aLogicalReport()]]) }) };
  const slots = new Map([['newer', 0x4800n]]);
  const keys = { status: { ...newer.status, value: { ...newer.status.value!, slots } } };
  const namesAfter = (answer: RemoteSlotsMemory) => [
    ...wantedStatus(leading(answer, { keys }))!.extras!.logical.keys(),
  ];

  test('in the term in which it was asked: another leader may have heard of newer slots since', () => {
    expect(namesAfter(heard(read()))).toEqual(['orders']);
    expect(namesAfter(heard(read(), { term: 20 }))).toEqual(['newer']);
  });

  test('on the timeline that this server is on: what a new primary lacks was lost there', () => {
    expect(namesAfter(heard(read([], { timeline: 2 })))).toEqual(['newer']);
  });

  test('for as long as nothing newer is known', () => {
    const status = wantedStatus(leading(null, { keys: { status: told() } }))!;
    const before = told().value;
    expect(status.extras).toEqual({ ...before!.extras, physical: status.extras?.physical, membersIndex: 0 });
    expect(status.slots.get('orders')).toBe(before?.slots.get('orders'));
  });
});

test('while nothing was heard of the remote primary, as after the loss of the keys, no copy is dropped', () => {
  const nothing = wantedStatus(leading(null, { look: withOrders }))!;
  expect(nothing.extras).toMatchObject({ logical: new Map(), remote: { atWallMs: 0 } });
  const keysWith = (value: Status) => ({ keys: { status: aKey(value, { modifyIndex: 60 }) }, look: withOrders });
  expect(kindsOf(leading(null, keysWith(nothing)))).not.toContain('drop_slot');
  const none = wantedStatus(leading(heard(read([])), { look: withOrders }))!;
  expect(kindsOf(leading(heard(read([])), keysWith(none)))).toContain('drop_slot');
});

test("PostgreSQL's own synchronisation, which another site does not serve, is not switched on, and off again", () => {
  const usual = aStandbyLook();
  const member = (syncReplicationSlots: boolean) => {
    const look = { ...usual, versionNum: 170_010, settings: { ...usual.settings, syncReplicationSlots } };
    const config = { ...following, failoverSlots: { ...following.failoverSlots, method: 'native' } } as const;
    const ledger = aLedger('beta', { settingsSet: ['sync_replication_slots'] });
    const view = managed('beta', { keys: managedKeys({ status: told() }), config, look, view: { ledger } });
    return actionsOf(view, 'alter_settings').flatMap(({ changes }) => changes);
  };
  expect(member(false)).toEqual([]);
  expect(member(true)).toEqual([{ name: 'sync_replication_slots', value: null }]);
});

describe('a slot that the remote primary does not have any more', () => {
  const lostAt = (timeline: number) => {
    const view = leading(heard(read([], { timeline })), {
      keys: { status: told() },
      look: { ...withOrders, timeline },
    });
    return wantedStatus(view)!.extras!.lost.get('orders');
  };

  test('was dropped there, and its copies go', () => {
    expect(lostAt(1)).toBeUndefined();
  });

  const why = 'the remote primary no longer has it';

  test('is on record where it went with a failover there, and its copies stay', () => {
    expect(lostAt(2)).toMatchObject({ from: 0x3000n, why });
  });

  test('is so, too, where this site streams from the new primary before it hears of the slots there', () => {
    const look = { ...withOrders, timeline: 2 };
    const between = wantedStatus(leading(heard(read()), { keys: { status: told() }, look }))!;
    expect(between.extras).toMatchObject({ timeline: 2, lost: new Map() });
    const keys = { status: aKey(between, { modifyIndex: 70 }) };
    const status = wantedStatus(leading(heard(read([], { timeline: 2 })), { keys, look }))!;
    expect(status.extras?.lost.get('orders')).toMatchObject({ from: 0x3000n, why });
    const view = leading(heard(read([], { timeline: 2 })), {
      keys: { status: aKey(status, { modifyIndex: 80 }) },
      look,
    });
    expect(kindsOf(view)).not.toContain('drop_slot');
  });
});

describe('what protects the catalog rows of copies in a standby cluster', () => {
  test('is what the physical slot on the remote primary held when its slots were read', () => {
    const linkWith = (over: Partial<RemoteSlotsMemory>) =>
      wantedStatus(leading(heard(read(), over)))?.extras?.physical.get('gamma')?.catalogXmin;
    expect([linkWith({ held: 690 }), linkWith({ held: 705 }), linkWith({ held: null })]).toEqual([700, 705, null]);
    // The link was made, or went back, after the answer.
    expect([
      linkWith({ held: 690, links: new Map() }),
      linkWith({ held: 690, links: new Map([['gamma', 703]]) }),
    ]).toEqual([null, 703]);
  });

  test('is known to the next leader, too, when the other site is lost', () => {
    const ready = (catalogXmin: number | null) =>
      verdictOf(
        leading(null, {
          keys: {
            status: told({
              remote: { end: 0x5000n, atWallMs: nowWallMs - 9_000, timeline: 1, catalogXmin, isDemoted: false },
            }),
          },
          look: withOrders,
        }),
      );
    expect(ready(690)).toEqual({ kind: 'ready' });
    expect(ready(703)).toMatchObject({ reason: { code: 'link_protects_less' } });
    expect(ready(null)).toMatchObject({ reason: { code: 'no_feedback_received' } });
  });
});

test('the feedback that the remote primary has not heard of is sent at once by the leader, which alone can', () => {
  const isHurried = (catalogXmin: number | null, name: string) => {
    const status = told({ remote: { end: 0x5000n, atWallMs: 1, timeline: 1, catalogXmin, isDemoted: false } });
    const { receiver, settings } = aStandbyLook();
    const leader = leading(null, { keys: { status }, look: { ...withOrders, receiver } });
    // Its link on the leader is told to hold nothing, too.
    const physical = new Map([['gamma', { restartLsn: 0x4000n, xmin: 700, catalogXmin, active: true }]]);
    const extras = { ...status.value!.extras, physical };
    const keys = { ...leader.consul.keys!, status: { ...status, value: { ...status.value!, extras } } };
    const below = {
      receiver: { ...receiver!, senderHost: 'beta.test' },
      settings: { ...settings, primarySlotName: 'gamma' },
    };
    const member = managed('gamma', { keys, config: following, look: { ...withOrders, ...below } });
    return kindsOf(name === 'beta' ? leader : member).includes('hurry_feedback');
  };
  expect([isHurried(null, 'beta'), isHurried(690, 'beta')]).toEqual([true, false]);
  expect(isHurried(null, 'gamma')).toBe(false);
});

describe('a standby cluster that is being promoted', () => {
  test('takes its copies for copies, also by an agent that has just been started', () => {
    const view = leading(null, {
      keys: {
        status: told({ remote: { end: 0x5000n, atWallMs: 1, timeline: 1, catalogXmin: 703, isDemoted: false } }),
      },
      look: withOrders,
      config: leadConfig({}),
    });
    expect(holdOf(view, 'slots')).toBeUndefined();
    expect(verdictOf(view)).toMatchObject({ kind: 'not_ready' });
  });

  const promoted = aPrimaryLook({ timeline: 2, versionNum: 170_010, slots: [aLogicalSlot()] });
  const history = {
    kind: 'timeline_history',
    timeline: 2,
    switches: [{ timeline: 1, lsn: 0x4f00n, reason: '' }],
  } as const;

  test('puts on record how far it has the WAL of the other site, and how far that had got', () => {
    const before = later(leading(heard(read()), { keys: { status: told() }, look: withOrders }), 100);
    const view = after(before, [{ kind: 'look', startedAtMs: nowMs + 150, look: promoted }, history]);
    expect(wantedSlotHistory(view)?.at(-1)?.formerSite).toEqual({
      ...{ reached: 0x4f00n, end: 0x5000n, heardAt: new Date(nowWallMs - 500).toISOString() },
    });
  });

  test('has it on record, too, when no agent saw the promotion', () => {
    const former = memberKeyOf('beta', {
      role: 'standby_leader',
      slots: new Map([
        [
          'orders',
          {
            slot: 'orders',
            type: 'logical',
            verdict: { kind: 'lost', reason: { code: 'wal_removed' } },
            position: null,
          },
        ],
      ]),
    });
    const blank = leading(null, { config: leadConfig({}) });
    const unseen = {
      ...blank,
      ledger: aLedger('beta'),
      consul: { ...blank.consul, keys: null },
      memory: { ...blank.memory, lastStatus: null, standing: null },
    };
    const keys = { ...blank.consul.keys!, members: new Map([['beta', former]]), status: told() };
    const view = after(unseen, [
      { kind: 'keys', keys },
      { kind: 'look', startedAtMs: nowMs + 150, look: promoted },
      history,
    ]);
    expect(wantedSlotHistory(view)?.at(-1)).toMatchObject({
      gaps: [{ slot: 'orders', from: 0x3000n, to: null }],
      formerSite: { end: 0x5000n },
    });
  });
});

test('a remote slot that the filter no longer selects stays followed for the grace period', () => {
  const config = { ...following, failoverSlots: { ...following.failoverSlots, synchronizeSlotNames: [] } };
  const isFollowed = (extras: Partial<StatusExtras>) =>
    wantedStatus(leading(heard(read()), { config, keys: { status: told(extras) } }))?.extras?.logical.has('orders');
  expect(isFollowed({})).toBe(true);
  expect(isFollowed({ retiring: new Map([['orders', { type: 'logical', sinceWallMs: nowWallMs - 3_600_000 }]]) })).toBe(
    false,
  );
});
