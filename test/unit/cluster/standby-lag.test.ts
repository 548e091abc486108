import { describe, expect, test } from 'vitest';
import { standbyLagIn } from '../../../src/cluster/standby-lag.ts';
import { lackingOn } from '../../../src/cluster/standby-position.ts';
import { summarize } from '../../../src/commands/status/cluster-summary.ts';
import type { ClusterKeys, Key, Member, MemberExtras, PhysicalSlotReport } from '../../../src/domain/cluster.ts';
import type { Lsn } from '../../../src/domain/lsn.ts';
import type { ServerLook } from '../../../src/domain/server.ts';
import { lacksBecause } from '../../../src/manage/plan/fitness.ts';
import { sampleOf } from '../../../src/report/page/seen.ts';
import type { View } from '../../../src/turn/view.ts';
import { startRest } from '../../support/rest.ts';
import { after, statusKey } from '../../support/situations.ts';
import { aKey, aMember, aStandbyLook, aTurn, aView, sessionOf, someKeys } from '../../support/turns.ts';

const mb = (count: number): Lsn => BigInt(count) << 20n;

type Entry = readonly [string, Key<Member>];

function slotOf(name: string, restartLsn: Lsn, over: Partial<PhysicalSlotReport> = {}): MemberExtras['physical'] {
  return new Map([[name, { restartLsn, xmin: null, catalogXmin: null, active: true, ...over }]]);
}

function member(name: string, over: Partial<Member>, extras: Partial<MemberExtras> = {}, modifyIndex = 40): Entry {
  const value = aMember(name, { extras: { ...aMember(name).extras!, ...extras }, ...over });
  return [name, aKey(value, { session: sessionOf(name), modifyIndex })];
}

function at(received: Lsn, replayed: Lsn = received): Partial<Member> {
  return { xlogLocation: received, receiveLsn: received, replayLsn: replayed };
}

/** The leader is at 500 MB. By default beta has flushed 499 MB of that, and wrote its key when it was at 400 MB. */
function busy(changed: readonly Entry[] = [], physical = slotOf('beta', mb(499))): ClusterKeys {
  return someKeys({
    members: new Map([member('alpha', { xlogLocation: mb(450) }), member('beta', at(mb(400))), ...changed]),
    status: statusKey({ physical }, { optime: mb(500) }),
  });
}

/** gamma streams from beta, and was 2 MB behind it when beta wrote its key. */
function cascade(physical = slotOf('beta', mb(499))): ClusterKeys {
  const beta = member('beta', at(mb(400)), { physical: slotOf('gamma', mb(398)) });
  return busy([beta, member('gamma', at(mb(350)), { upstream: 'beta' })], physical);
}

describe("a standby's lag", () => {
  test('does not include the WAL that was written after its key', () => {
    expect(standbyLagIn(busy(), 'beta')).toEqual({ receive: mb(1), replay: mb(1), furthest: mb(1) });
  });

  test('is not hidden by a key that is newer than status', () => {
    const keys = busy([member('beta', at(mb(510)), {}, 70)], slotOf('beta', mb(470)));
    expect(standbyLagIn(keys, 'beta').furthest).toBe(mb(30));
  });

  test('includes what it has not replayed', () => {
    const keys = busy([member('beta', at(mb(400), mb(300)))]);
    expect(standbyLagIn(keys, 'beta')).toEqual({ receive: mb(1), replay: mb(101), furthest: mb(1) });
  });

  test('grows while it stalls with an open connection', () => {
    expect(standbyLagIn(busy([], slotOf('beta', mb(400))), 'beta').furthest).toBe(mb(100));
  });

  test("comes from the leader's member key if that is newer than status", () => {
    const leader = member('alpha', { xlogLocation: mb(500) }, { physical: slotOf('beta', mb(500)) }, 70);
    expect(standbyLagIn(busy([leader], slotOf('beta', mb(420))), 'beta').furthest).toBe(0n);
  });

  test('is 0 once a record that was in transit has arrived', () => {
    const keys = busy([member('beta', at(mb(500)))], slotOf('beta', mb(500) - 56n));
    expect(standbyLagIn(keys, 'beta').furthest).toBe(0n);
  });

  test('is the sum of the links of a cascade', () => {
    expect(standbyLagIn(cascade(), 'gamma').furthest).toBe(mb(3));
    expect(standbyLagIn(cascade(slotOf('beta', mb(400))), 'gamma').furthest).toBe(mb(102));
    expect(standbyLagIn(cascade(new Map()), 'gamma').furthest).toBe(mb(150));
  });

  test('is measured for a Patroni too, which publishes no upstream', () => {
    const patroni = member('beta', { xlogLocation: mb(400), receiveLsn: null, replayLsn: null, extras: null });
    expect(standbyLagIn(busy([patroni]), 'beta')).toEqual({ receive: null, replay: null, furthest: mb(1) });
  });

  test.each<[string, ClusterKeys]>([
    ['it does not stream', busy([], slotOf('beta', mb(499), { active: false }))],
    ['it has no slot', busy([member('beta', at(mb(400)), { primarySlotName: null })])],
    ['its upstream is unknown', busy([member('beta', at(mb(400)), { upstream: null })])],
    ['it names itself as its upstream', busy([member('beta', at(mb(400)), { upstream: 'beta' })])],
    ['a Patroni leads', busy([member('alpha', { extras: null })])],
    ['the leader cannot log in', busy([member('alpha', {}, { problems: ['login_refused'] })])],
    ['there is no leader', { ...busy(), leader: null }],
  ])('is the distance from its own position if %s', (_, keys) => {
    expect(standbyLagIn(keys, 'beta').furthest).toBe(mb(100));
  });

  test('is unknown without a position of either server', () => {
    const unknown = { receive: null, replay: null, furthest: null };
    const nowhere = member('beta', { xlogLocation: null, receiveLsn: null, replayLsn: null });
    expect(standbyLagIn(busy([nowhere]), 'beta')).toEqual(unknown);
    expect(standbyLagIn({ ...busy(), status: null }, 'beta')).toEqual(unknown);
  });
});

describe('on a busy cluster', () => {
  /** The last poll of this standby is older than the leader's `status`. */
  function viewOf(name: string, keys: ClusterKeys, over: Partial<ServerLook> = {}): View {
    const usual = aView(name);
    const look = { ...aStandbyLook(), receivedLsn: mb(470), replayedLsn: mb(470), ...over };
    return {
      ...usual,
      consul: { ...usual.consul, keys },
      local: { ...usual.local, look },
      memory: { ...usual.memory, lastStatus: keys.status!.value },
    };
  }

  test('/cluster, list and the page show the same lag', async () => {
    const rest = await startRest();
    rest.server.show(aTurn('beta', { view: viewOf('beta', busy()) }));
    const lag = Number(mb(1));
    expect((await rest.get('/cluster')).body['members']).toMatchObject([
      {},
      { lag, receive_lag: lag, replay_lag: lag },
    ]);
    expect(summarize('shop', busy(), []).members).toMatchObject([{}, { lag }]);
    expect(sampleOf(busy(), 0).lags).toEqual(new Map([['beta', lag]]));
  });

  test.each<[string, number, View]>([
    ['keeps up', 200, viewOf('beta', busy())],
    ['keeps up in a cascade', 200, viewOf('gamma', cascade())],
    ['has stalled', 503, viewOf('beta', busy([], slotOf('beta', mb(470))))],
    ['does not replay', 503, viewOf('beta', busy(), { replayedLsn: mb(440) })],
    ['has just lost its stream', 503, viewOf('beta', busy(), { receiver: null })],
  ])('/replica?lag= of a standby that %s answers %i', async (_, status, view) => {
    const rest = await startRest();
    rest.server.show(aTurn(view.self.name, { view }));
    expect((await rest.get('/replica?lag=16MB')).status).toBe(status);
  });

  test('a cascading standby is reported to lack WAL only if it does', () => {
    expect(lackingOn(cascade(), 'gamma')).toBeNull();
    expect(lackingOn(cascade(slotOf('beta', mb(400))), 'gamma')).toBe(mb(102));
  });

  test('a cascading standby stays a candidate, but an election judges it by its own position', () => {
    const beta = member('beta', at(mb(400)), { physical: slotOf('gamma', mb(400)) });
    const keys = busy([beta, member('gamma', at(mb(350)), { upstream: 'beta' })]);
    const following = viewOf('gamma', keys, { settings: { ...aStandbyLook().settings, primarySlotName: 'gamma' } });
    const electing = after(following, [{ kind: 'keys', keys: { ...keys, index: 101, leader: null } }]);
    expect(lacksBecause(following, following.local.look!)).toBeNull();
    expect(lacksBecause(electing, electing.local.look!)).toMatchObject({ code: 'lags', bytes: mb(30) });
  });
});
