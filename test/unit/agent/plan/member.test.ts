import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { restartAdvice } from '../../../../src/agent/plan/restart-advice.ts';
import { ownCommitRole } from '../../../../src/agent/view/commit-role.ts';
import type { ClusterKeys, Member } from '../../../../src/domain/cluster.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed, managedKeys } from '../../../support/lead.ts';
import { actionsOf, after, done, inTrouble, kindsOf, later, withKeys, withLook } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aMember, aView, nowMs, sessionOf, someKeys } from '../../../support/turns.ts';

/** `beta` after its key says what it should. */
function published(over: Partial<Member> = {}, memory: Partial<View['memory']> = {}): View {
  const member = { ...plan(aView('beta')).member, ...over };
  const members = new Map([...someKeys().members, ['beta', aKey(member, { session: sessionOf('beta') })]]);
  return withKeys(
    'beta',
    { members },
    { memory: { ...aView('beta').memory, memberWrittenAtMs: nowMs - 1_000, ...memory } },
  );
}

describe('the member key', () => {
  test('is written when it is not there, or not under our session', () => {
    const without = new Map([['alpha', someKeys().members.get('alpha')!]]);
    expect(actionsOf(withKeys('beta', { members: without }), 'publish_member')).toHaveLength(1);
    const unlocked = new Map([...without, ['beta', aKey(plan(aView('beta')).member)]]);
    expect(actionsOf(withKeys('beta', { members: unlocked }), 'publish_member')).toHaveLength(1);
  });

  test('is left alone while it is right', () => {
    expect(kindsOf(published())).not.toContain('publish_member');
  });

  test.each([
    ['the role', { role: 'primary' }],
    ['the state', { state: 'stopped' }],
    ['a verdict', { slots: new Map() }],
    ['the timeline', { timeline: 7 }],
    ['the tags', { tags: { nofailover: true, nostream: false, replicatefrom: null, raw: { nofailover: true } } }],
  ] as const)('tells a change of %s at once', (_name, over) => {
    expect(kindsOf(published(over as Partial<Member>))).toContain('publish_member');
  });

  test.each<Partial<Member>>([{ xlogLocation: 1n }, { receiveLsn: 1n }, { replayLsn: 1n }, { replicationState: null }])(
    'tells what moves by itself as often as loop_wait says: %o',
    (moved) => {
      expect(kindsOf(published(moved))).not.toContain('publish_member');
      expect(kindsOf(published(moved, { memberWrittenAtMs: nowMs - 10_000 }))).toContain('publish_member');
    },
  );

  test('tells where slots came to rest', () => {
    const old = {
      slots: new Map([
        ['orders', { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 1n } as const],
      ]),
    };
    expect(kindsOf(published(old, { movedAtMs: nowMs - 2_999 }))).not.toContain('publish_member');
    expect(kindsOf(published(old, { movedAtMs: nowMs - 3_000 }))).toContain('publish_member');
  });

  test('has what patronictl shows of a standby, and nothing of it for a primary', () => {
    const said = ({ receiveLsn, replayLsn, replicationState }: Member) => [receiveLsn, replayLsn, replicationState];
    expect(said(plan(aView('beta')).member)).toEqual([0x5000n, 0x4f00n, 'streaming']);
    expect(said(plan(withLook('beta', { receiver: null })).member)).toEqual([0x5000n, 0x4f00n, null]);
    // What was seen last stays, as xlog_location does, but nobody knows whether it still streams.
    expect(said(plan(inTrouble('beta', { trouble: 'timeout' })).member)).toEqual([0x5000n, 0x4f00n, null]);
    expect(said(plan(aView('alpha')).member)).toEqual([null, null, null]);
  });

  test("uses Patroni's words", () => {
    const said = (view: View) => [plan(view).member.role, plan(view).member.state];
    expect(said(aView('alpha'))).toEqual(['primary', 'running']);
    expect(said(aView('beta'))).toEqual(['replica', 'running']);
    expect(said(inTrouble('alpha', { trouble: 'not_running' }))).toEqual(['primary', 'stopped']);
    expect(said(inTrouble('beta', { trouble: 'starting' }))).toEqual(['replica', 'starting']);
    expect(said(inTrouble('beta', { trouble: 'timeout' }))).toEqual(['replica', 'unknown']);
    expect(said(inTrouble('beta', { look: null, contact: { kind: 'never' } }))).toEqual(['uninitialized', 'starting']);
  });
});

describe('the service', () => {
  const registered = (view: View): View => {
    const action = actionsOf(view, 'register_service')[0]!;
    return after(view, [{ kind: 'started', action }, done(action, null)]);
  };

  test('says who is the primary', () => {
    const stateOf = (view: View) => actionsOf(view, 'register_service')[0]?.service;
    expect(stateOf(aView('alpha'))).toMatchObject({ tags: ['primary'], checkPath: '/primary' });
    expect(stateOf(aView('beta'))).toMatchObject({ tags: ['replica'], checkPath: '/replica' });
    expect(stateOf(withKeys('alpha', { leader: null }))).toMatchObject({ tags: [], checkPath: '/replica' });
  });

  test.for([
    ['sync', ['replica', 'sync']],
    ['quorum', ['replica', 'quorum']],
    ['potential', ['replica', 'async']],
    ['', ['replica']],
  ] as const)('tags a standby by the sync_state "%s" that its primary sees', ([syncState, tags]) => {
    const client = {
      applicationName: 'walreceiver',
      clientAddress: null,
      state: 'streaming',
      syncState,
      slotName: 'beta',
    };
    const replication = [{ ...client, sentLsn: null, replayLsn: null, sinceWallMs: null }];
    const { member } = plan(withLook('alpha', { replication }));
    const members = new Map(someKeys().members).set('alpha', aKey(member, { session: sessionOf('alpha') }));
    expect(actionsOf(withKeys('beta', { members }), 'register_service')[0]?.service.tags).toEqual(tags);
  });

  test('with ha: manage, counts a standby that a hand-set list names as synchronous', () => {
    const client = { applicationName: 'beta', state: 'streaming', syncState: 'sync', slotName: 'beta' };
    const replication = [{ ...client, clientAddress: null, sentLsn: null, replayLsn: null, sinceWallMs: null }];
    const settings = { ...aView('alpha').local.look!.settings, synchronousStandbyNames: 'beta' };
    const { member } = plan(managed('alpha', { look: { replication, settings } }));
    const members = new Map(someKeys().members).set('alpha', aKey(member, { session: sessionOf('alpha') }));
    const keys = managedKeys({ members });
    expect(ownCommitRole(managed('beta', { keys }), keys)).toBe('sync');
    expect(restartAdvice(keys, 'beta').why).toContain('commits may wait until it is back');
    expect(plan(managed('alpha')).member.extras?.commitRoles).toBeUndefined();
  });

  test.for<[string, string[], true | undefined]>([
    ['beta', ['sync', 'async'], true],
    ['beta, gamma', ['sync', 'potential'], undefined],
    ['ANY 1 (*)', ['quorum', 'quorum'], undefined],
    ['ANY 2 (*)', ['quorum', 'quorum'], true],
    ['beta', [], true],
    ['', ['async', 'async'], undefined],
  ])('of a primary says whether the list "%s" has no spare standby', ([synchronousStandbyNames, states, expected]) => {
    const unknown = { clientAddress: null, sentLsn: null, replayLsn: null, sinceWallMs: null, slotName: null };
    const replication = states.map((syncState, at) => ({
      ...unknown,
      applicationName: `standby${at}`,
      state: 'streaming',
      syncState,
    }));
    const settings = { ...aView('alpha').local.look!.settings, synchronousStandbyNames };
    expect(plan(withLook('alpha', { replication, settings })).member.extras?.hasNoSpareStandby).toBe(expected);
  });

  test.for<[string, string, Member['state'] | null, true | undefined]>([
    ['ANY 1 (beta, gamma)', 'running', 'running', undefined],
    ['ANY 1 (beta, gamma)', 'preparing a file copy', 'restarting', undefined],
    ['ANY 1 (beta, gamma)', 'hung', 'unknown', true],
    ['ANY 1 (beta, gamma)', 'missing', null, true],
    ['ANY 1 (beta, gamma, delta)', 'missing', null, undefined],
    ['ANY 2 (beta, gamma, delta)', 'hung', 'unknown', true],
  ])(
    'of a primary with "%s" says whether it has no spare while it lists a standby that is %s',
    ([list, , state, expected]) => {
      const replication = ['beta', 'gamma', 'delta'].map((name) => ({
        clientAddress: null,
        sentLsn: null,
        replayLsn: null,
        sinceWallMs: null,
        slotName: null,
        applicationName: name,
        state: 'streaming',
        syncState: list.includes(name) ? 'quorum' : 'async',
      }));
      const keyOf = (name: string, over: Partial<Member> = {}) =>
        aKey(aMember(name, over), { session: sessionOf(name) });
      const members = new Map(['alpha', 'beta', 'delta'].map((name) => [name, keyOf(name)]));
      if (state !== null) members.set('gamma', keyOf('gamma', { state }));
      const roster = aKey(new Map([['gamma', { connUrl: null, lastSeenWallMs: 0 }]]));
      const { local, consul } = aView('alpha');
      const settings = { ...local.look!.settings, synchronousStandbyNames: list };
      const view = withLook(
        'alpha',
        { replication, settings },
        { consul: { ...consul, keys: someKeys({ members, roster }) } },
      );
      expect(plan(view).member.extras?.hasNoSpareStandby).toBe(expected);
    },
  );

  test('of a primary says that it has no spare when a standby stops replying, although its key says that it runs', () => {
    const names = ['beta', 'gamma'];
    const members = new Map(
      ['alpha', ...names].map((name) => [name, aKey(aMember(name), { session: sessionOf(name) })]),
    );
    const { local, consul } = aView('alpha');
    const settings = { ...local.look!.settings, synchronousStandbyNames: 'ANY 1 (beta, gamma)' };
    const polled = (view: View, written: bigint): View => {
      const replication = names.map((applicationName) => {
        const flushLsn = applicationName === 'beta' ? written : 0n;
        const unknown = { clientAddress: null, sentLsn: null, replayLsn: null, sinceWallMs: null, slotName: null };
        const stream = { applicationName, state: 'streaming', syncState: 'quorum' };
        return { ...unknown, ...stream, flushLsn, unconfirmedBytes: written - flushLsn };
      });
      const look = { ...local.look!, settings, replication };
      return after(later(view, 1_000), [{ kind: 'look', startedAtMs: Infinity, look }]);
    };
    const hasNoSpareAfter = (positions: bigint[]) => {
      const start = aView('alpha', { consul: { ...consul, keys: someKeys({ members }) } });
      return plan(positions.reduce(polled, start)).member.extras?.hasNoSpareStandby;
    };
    expect(hasNoSpareAfter([1n, 2n])).toBeUndefined();
    expect(hasNoSpareAfter([1n, 2n, 3n, 4n])).toBe(true);
  });

  test('of a running primary says that the poll has failed', () => {
    const view = aView('alpha');
    const probe = { accepts: true, identity: view.local.look } as View['local']['health']['probe'];
    const { member } = plan(inTrouble('alpha', { health: { ...view.local.health, probe } }));
    expect(member).toMatchObject({ state: 'running', extras: { isUnpolled: true } });
    expect(plan(view).member.extras?.isUnpolled).toBeUndefined();
  });

  test('is registered once, and again when its role changes', () => {
    const view = registered(aView('beta'));
    expect(kindsOf(view)).not.toContain('register_service');
    const leader = aKey('beta', { session: sessionOf('beta'), modifyIndex: 31 });
    const promoted = after(view, [
      { kind: 'look', startedAtMs: view.nowMs + 1, look: aView('alpha').local.look! },
      { kind: 'keys', keys: someKeys({ leader }) },
    ]);
    expect(actionsOf(promoted, 'register_service')[0]?.service.tags).toEqual(['primary']);
  });

  test('is reported now and then, and at once when a slot gets better or worse', () => {
    const view = registered(aView('beta'));
    expect(kindsOf(view)).not.toContain('report_check');
    expect(kindsOf(later(view, 20_000))).toContain('report_check');
    const worse = withLook('beta', { slots: [aLogicalSlot({ walOnDisk: false })] }).local.look!;
    const seen = after(view, [{ kind: 'look', startedAtMs: view.nowMs + 1, look: worse }]);
    expect(actionsOf(seen, 'report_check')[0]?.check.status).toBe('critical');
  });

  test('reports a new status right after its registration, without waiting for a look', () => {
    const roster = aKey(new Map([['gamma', { connUrl: null, lastSeenWallMs: null }]]));
    const view = after(registered(aView('beta')), [{ kind: 'keys', keys: someKeys({ roster }) }]);
    expect(actionsOf(view, 'report_check')[0]?.check.status).toBe('warning');
  });

  test('reports a new subject within seconds, and a figure that drifts only with the regular report', () => {
    const lagging = (bytes: bigint) => {
      const { status } = someKeys();
      return someKeys({ status: { ...status!, value: { ...status!.value!, optime: bytes } } });
    };
    const view = registered(withKeys('beta', lagging(1n << 30n)));
    expect(view.memory.service?.state.slots.output).toContain('losing the last');
    const withNew = (keys: ClusterKeys): View => later(after(view, [{ kind: 'keys', keys }]), 3_000);
    expect(kindsOf(withNew(lagging(1n << 31n)))).not.toContain('report_check');
    expect(actionsOf(later(withNew(lagging(1n << 31n)), 17_000), 'report_check')[0]?.check.output).toContain('2 GB');
    const roster = aKey(new Map([['gamma', { connUrl: null, lastSeenWallMs: null }]]));
    expect(actionsOf(withNew({ ...lagging(1n << 30n), roster }), 'report_check')[0]?.check).toMatchObject({
      status: 'warning',
      output: expect.stringContaining('gamma: its agent is not in Consul') as string,
    });
  });

  test("without a leader, reports the standby's last verdicts as soon as they are published", () => {
    const leaderless = (member: Member): ClusterKeys =>
      someKeys({ leader: null, members: new Map([['beta', aKey(member, { session: sessionOf('beta') })]]) });
    const { member } = plan(aView('beta'));
    const view = registered(withKeys('beta', leaderless(member)));
    expect(view.memory.service?.state.slots.output).toContain('the state of the slots is unknown');
    const published = after(view, [{ kind: 'keys', keys: leaderless({ ...member, lastSlots: member.slots }) }]);
    expect(actionsOf(published, 'report_check')[0]?.check.output).toContain('slot orders is ready there');
  });

  test('is registered again when Consul has forgotten it', () => {
    const view = registered(aView('beta'));
    const check = { status: 'passing', output: '' } as const;
    const forgotten = after(view, [
      done({ kind: 'report_check', check }, 'unknown'),
      { kind: 'look', startedAtMs: view.nowMs + 200, look: view.local.look! },
    ]);
    expect(kindsOf(forgotten)).toContain('register_service');
  });
});
