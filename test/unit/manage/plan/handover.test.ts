import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { candidacyToJson, decodeFailover, decodeSync, readCandidacy } from '../../../../src/consul/codec/lead.ts';
import { readWith } from '../../../../src/consul/codec/reading.ts';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import { planSyncRestore } from '../../../../src/manage/plan/failed-handover.ts';
import { ownBid, ownCandidacy } from '../../../../src/manage/plan/race.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aRequest,
  aTerm,
  bidding,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { actionsOf, after, done, failed, holdOf, kindsOf, later } from '../../../support/situations.ts';
import { aKey, aMember, aStandbyLook, aStatus, because, nowMs, nowWallMs, sessionOf } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

const index = 150;
const at = (offsetMs: number): string => new Date(nowWallMs + offsetMs).toISOString();
const saying = (name: string, extras: Partial<MemberExtras>): Key<Member> =>
  memberKeyOf(name, { extras: { ...aMember(name).extras!, ...extras } });
const withBeta = (key: Key<Member>): Partial<ClusterKeys> => ({
  members: new Map([...membersKey('alpha'), ['beta', key]]),
});

/** The leader after the checkpoint for a request. `beta` has confirmed it, unless the WAL ends later. */
function leader(keys: Partial<ClusterKeys>, over: Pieces = {}, currentLsn = 0x4f00n): View {
  const view = managed('alpha', { keys: managedKeys({ index, failover: aRequest(), ...keys }), ...over });
  const look = { ...view.local.look!, currentLsn };
  return after(view, [done({ kind: 'checkpoint' }, null), { kind: 'look', startedAtMs: nowMs + 150, look }]);
}
const stops = (view: View): boolean => kindsOf(view).includes('stop_server');
const droppedAs = (view: View): string | undefined => actionsOf(view, 'clear_failover')[0]?.why?.code;

/** A standby right after the leader key became vacant. */
function standby(name: string, keys: Partial<ClusterKeys>, over: Pieces = {}): View {
  const vacant = { sinceMs: nowMs, openSinceMs: nowMs };
  const lead = joined({ vacant, mayWriteSinceMs: null, guard: null }, over.lead);
  const view = managed(name, { keys: vacantKeys(keys), look: { ...aStandbyLook(), receiver: null }, ...over, lead });
  return { ...view, memory: { ...view.memory, lastStatus: view.consul.keys?.status?.value ?? null } };
}
const acquires = (view: View): boolean => kindsOf(view).includes('acquire_leader');

describe('the primary keeps running', () => {
  test.each<[string, Partial<MemberExtras>]>([
    ['beta cannot lead: no device', { candidacy: { unfit: 'no device', unfitCode: 'watchdog_required' } }],
    ['beta cannot lead: from an older agent', { candidacy: { unfit: 'from an older agent' } }],
    ['beta runs with ha: observe', { observes: true }],
  ])('for a candidate that would not lead: %s', (why, extras) => {
    const view = leader(withBeta(saying('beta', extras)));
    expect(stops(view)).toBe(false);
    expect(holdOf(view, 'switchover')).toContain(why);
  });

  test('if promotion_guard requires the slots that the request waives', () => {
    const verdict = { kind: 'not_ready', reason: because('x') } as const;
    const slots = new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: null } as const]]);
    const forced = (from: string | null): View =>
      leader(
        { ...withBeta(memberKeyOf('beta', { slots })), failover: aRequest({ leader: from, force: true }) },
        { config: leadConfig({ promotionGuard: 'require' }) },
      );
    expect(stops(forced('alpha'))).toBe(false);
    expect(stops(forced(null))).toBe(true);
  });

  test.each([
    '{"leader":"alpha","member":5}',
    '{"leader":5,"member":"beta"}',
    '{"leader":"alpha","scheduled_at":1}',
    '{',
  ])('if the request is not fully readable: %s', (text) => {
    const failover = { ...aRequest(), ...readWith('failover', (complain) => decodeFailover(text, complain)) };
    expect(droppedAs(leader({ failover }))).toBe('request_unreadable');
  });

  test('if the scheduled time is long past', () => {
    expect(droppedAs(leader({ failover: aRequest({ scheduledAt: at(-3_600_000) }) }))).toBe('request_stale');
  });

  test.each([{}, { leader: null }, { candidate: null }, { scheduledAt: at(-5_000) }])(
    'if the request was due in an earlier term: %j',
    (request) => {
      expect(droppedAs(leader({ failover: { ...aRequest(request), modifyIndex: term - 1 } }))).toBe('request_spent');
    },
  );

  test("until the candidate's agent answers the roll call", () => {
    const silent = leader(withBeta(saying('beta', { rollCall: 0 })));
    expect(stops(silent)).toBe(false);
    expect(plan(silent).member.extras?.rollCall).toBe(index);
    expect(plan(later(silent, 1_000)).member.extras?.handoverWaits).toBe('there is no response from beta');
    expect(droppedAs(later(silent, 7_000))).toBe('candidate_silent');
    const answered = leader(withBeta(saying('beta', { rollCall: index })));
    expect(actionsOf(answered, 'stop_server')).toMatchObject([{ successors: ['beta'] }]);
  });

  test.each([
    ['a Patroni', memberKeyOf('beta', { extras: null })],
    ['an older agent', memberKeyOf('beta')],
  ])('until the checkpoint is confirmed by the server of %s', (_title, key) => {
    expect(stops(leader(withBeta(key), {}, 0x9000n))).toBe(false);
    expect(stops(leader(withBeta(key)))).toBe(true);
  });

  test.each([
    ['paused', 'WAL replay is paused on beta'],
    ['behind', 'WAL replay is behind on beta'],
  ] as const)('for a candidate whose replay is %s, unless the request is a failover', (replay, why) => {
    const keys = withBeta(saying('beta', { candidacy: { unfit: null, replay } }));
    for (const request of [{}, { candidate: null }, { scheduledAt: at(-5_000) }]) {
      const view = leader({ ...keys, failover: aRequest(request) });
      expect(stops(view)).toBe(false);
      expect(holdOf(view, 'switchover')).toContain(why);
    }
    expect(stops(leader({ ...keys, failover: aRequest({ leader: null }) }))).toBe(true);
  });

  test('until the candidate has replayed the checkpoint that it has received', () => {
    const replayedTo = (replayLsn: bigint): View => {
      const view = leader({});
      const look = view.local.look!;
      const replication = look.replication.map((stream) => ({ ...stream, flushLsn: 0x4f00n, replayLsn }));
      return { ...view, local: { ...view.local, look: { ...look, replication } } };
    };
    const blocked = replayedTo(0x4e00n);
    expect(stops(blocked)).toBe(false);
    expect(plan(later(blocked, 1_000)).member.extras?.handoverWaits).toContain('WAL replay is behind on beta');
    expect(holdOf(later(blocked, 7_000), 'switchover')).toContain('WAL replay is behind on beta');
    expect(stops(replayedTo(0x4f00n))).toBe(true);
  });
});

test('a configured replay delay is no obstacle, and the candidate reports it', () => {
  const usual = managed('beta').local.look!;
  const candidacy = ownCandidacy(managed('beta', { look: { settings: { ...usual.settings, delaysReplay: true } } }))!;
  const read = readCandidacy(candidacyToJson({ ...candidacy, replay: 'behind' }), () => undefined)!;
  expect(stops(leader(withBeta(saying('beta', { candidacy: read }))))).toBe(true);
});

test('a lag that the shutdown will close is no obstacle', () => {
  expect(stops(leader(withBeta(saying('beta', { candidacy: { unfit: 'behind', unfitCode: 'lags' } }))))).toBe(true);
});

test('a scheduled request survives a new term before its time', () => {
  expect(stops(leader({ failover: { ...aRequest({ scheduledAt: at(150) }), modifyIndex: term - 1 } }))).toBe(true);
});

describe('the election', () => {
  const failover = aRequest();

  test('ignores a request that is not due', () => {
    const members = new Map([...membersKey('beta'), ['gamma', bidding('gamma', { position: 0x6000n })]]);
    expect(acquires(standby('beta', { members, failover: aRequest({ scheduledAt: at(60_000) }) }))).toBe(false);
    expect(acquires(standby('beta', { members, failover }))).toBe(true);
  });

  test('passes over a candidate that missed the last WAL', () => {
    const beside = (alpha: Key<Member>): View =>
      standby('beta', {
        failover,
        status: aKey(aStatus({ optime: 0x5100n })),
        members: new Map([...membersKey('beta'), ['alpha', alpha]]),
      });
    expect(holdOf(beside(bidding('alpha', { unfit: 'down' })), 'leader key')).toContain('lacks the last WAL of alpha');
    expect(holdOf(beside(bidding('alpha', { position: 0x5178n })), 'leader key')).toBe('it ranks behind alpha');
  });

  test.each([false, true])('returns to the former leader once all others have declined (pause: %s)', (pause) => {
    const over: Pieces = { config: leadConfig({}, { pause }), lead: { deposed: { term, why: 'released' } } };
    const former = (unfit: string | null): View =>
      standby('alpha', { failover, ...withBeta(bidding('beta', { unfit })) }, over);
    expect(acquires(former('its promotion failed'))).toBe(true);
    expect(ownBid(former(null))?.unfitCode).toBe('has_handed_over');
  });

  test.each(['{', '{"leader":5,"sync_standby":"gamma"}'])(
    'admits only the last leader if sync is unreadable: %s',
    (text) => {
      const sync = { ...aKey(null), ...readWith('sync', (complain) => decodeSync(text, complain)) };
      const config = leadConfig({ synchronousMode: true });
      expect(acquires(standby('beta', { sync }, { config }))).toBe(false);
      expect(ownBid(standby('alpha', { sync }, { config }))?.unfit).toBeNull();
      expect(acquires(standby('beta', { sync, failover: aRequest({ leader: null }) }, { config }))).toBe(true);
    },
  );

  test('admits only the last leader if sync alone was deleted', () => {
    const config = leadConfig({ synchronousMode: true });
    expect(ownBid(standby('beta', { sync: null }, { config }))?.unfitCode).toBe('sync_unreadable');
    expect(ownBid(standby('alpha', { sync: null }, { config }))?.unfit).toBeNull();
  });

  test('waits for a former leader whose member key is unreadable', () => {
    const members = new Map([
      ...membersKey('beta'),
      ['alpha', { ...memberKeyOf('alpha'), value: null, problem: 'not JSON' }],
    ]);
    expect(holdOf(standby('beta', { members }), 'leader key')).toContain('may still accept writes');
  });
});

test('a failed promotion restores the key sync, unless the server has left recovery', () => {
  const state = { leader: 'alpha', standbys: ['beta'] };
  const session = sessionOf('beta');
  const config = leadConfig({ synchronousMode: true });
  const keys = managedKeys({
    config: aKey(config),
    leader: aKey('beta', { modifyIndex: 40, session }),
    terms: aKey([aTerm(), aTerm({ term: 40, leader: 'beta', timeline: null })]),
    sync: aKey(state),
  });
  const elected = managed('beta', { keys, config });
  const action = actionsOf(elected, 'publish_sync')[0]!;
  const look = elected.local.look!;
  const afterFailure = (...seen: Parameters<typeof after>[1]): View =>
    after(elected, [
      { kind: 'started', action },
      done(action, { createIndex: 1, modifyIndex: 101 }),
      { kind: 'keys', keys: { ...keys, index: 101, sync: aKey(action.sync, { modifyIndex: 101 }) } },
      failed({ kind: 'promote', session, term: 40, newestTimeline: 1, beyond: null }),
      ...seen,
    ]);
  const crashed = (isStandby: boolean): View =>
    afterFailure(
      { kind: 'server_trouble', trouble: 'not_running', why: 'down', copyInterrupted: false },
      { kind: 'disk', startedAtMs: nowMs + 950, disk: aDisk({ state: 'in archive recovery' }, { isStandby }) },
    );
  const running = afterFailure({ kind: 'look', startedAtMs: nowMs + 450, look });
  expect(actionsOf(running, 'publish_sync')).toMatchObject([{ sync: state, index: 101 }]);
  expect(planSyncRestore(crashed(true), session)).toMatchObject([{ action: { sync: state } }]);
  expect(planSyncRestore(crashed(false), session)).toEqual([]);
});

describe('after the primary was stopped for a handover', () => {
  const stop = { kind: 'stop_server', mode: 'fast', why: { code: 'switchover' } } as const;
  const stopped = (view: View): View => after(view, [{ kind: 'started', action: stop }, done(stop, null)]);

  test.each([
    ['shut down', [0x6000n]],
    ['in production', []],
  ] as const)('only a shutdown checkpoint lowers the ceiling: %s', (state, ceilings) => {
    const view = after(stopped(leader({})), [
      { kind: 'server_trouble', trouble: 'not_running', why: 'down', copyInterrupted: false },
      { kind: 'disk', startedAtMs: nowMs + 550, disk: aDisk({ state, checkpointLsn: 0x6000n }) },
    ]);
    expect(actionsOf(view, 'publish_status').map(({ status }) => status.extras?.ceiling)).toEqual(ceilings);
  });

  const config = leadConfig({}, { pause: true });
  const vacant = (failover: ClusterKeys['failover']): ClusterKeys =>
    vacantKeys({ failover, ...withBeta(bidding('beta', { unfit: 'its promotion failed' })) });
  /** The former leader as a standby, after it has read these keys during a pause. */
  function former(...reads: readonly ClusterKeys[]): View {
    const view = after(
      stopped(leader({ config: aKey(config) }, { config })),
      reads.map((keys, at) => ({ kind: 'keys', keys: { ...keys, config: aKey(config), index: index + 1 + at } })),
    );
    const look = { ...aStandbyLook(), receiver: null };
    return after(
      view,
      [50, 150].map((ms) => ({ kind: 'look', startedAtMs: view.nowMs + ms, look })),
    );
  }

  test.each([
    ['a flushed request', null],
    ['a failed manual failover', aRequest({ leader: null })],
  ])('it leads again during a pause, after %s', (_title, failover) => {
    expect(acquires(former(vacant(failover)))).toBe(true);
  });

  test('it does not replace its successor during a pause', () => {
    const led = managedKeys({ leader: aKey('beta', { modifyIndex: 151, session: sessionOf('beta') }) });
    expect(ownBid(former(led, vacant(null)))?.unfitCode).toBe('paused');
  });
});
