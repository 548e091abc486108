import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import type { Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import { hints } from '../../../../src/domain/runbook/problems.ts';
import type { CommitRole } from '../../../../src/domain/service.ts';
import { withoutOtherReplica } from '../../../../src/slots/plan/other-replica.ts';
import { neededSpares, wouldPauseCommits } from '../../../../src/slots/view/commit-pause.ts';
import type { Failure, View } from '../../../../src/turn/view.ts';
import { longMissing, none, oursTurn, ready } from '../../../support/copy-situations.ts';
import { aConfig, holdOf, kindsOf } from '../../../support/situations.ts';
import { aKey, aMember, nowMs, sessionOf } from '../../../support/turns.ts';

describe('while the other standby has been missing for long', () => {
  const withCommitRole = (role: CommitRole, over: Partial<View> = {}, absent = ['gamma']): View => {
    const extras = { ...aMember('alpha').extras!, commitRoles: new Map([['beta', role]]) };
    const members = new Map([
      ['alpha', aKey(aMember('alpha', { extras }), { session: sessionOf('alpha') })],
      ['beta', aKey(aMember('beta'), { session: sessionOf('beta') })],
    ]);
    const roster = aKey(new Map(absent.map((name) => [name, { connUrl: null, lastSeenWallMs: 0 }])));
    return ready(none, {
      consul: { ...oursTurn.consul, keys: { ...oursTurn.consul.keys, members, roster } },
      memory: { ...longMissing.memory, missing: { names: 'orders', sinceMs: nowMs - 600_000 } },
      ...over,
    });
  };

  test.for(['sync', 'quorum'] as const)('a %s standby is not restarted', (role) => {
    expect(holdOf(withCommitRole(role), 'copy of orders')).toBe('no other replica is in service now: gamma is missing');
  });

  const withMember = (view: View, name: string, over: Partial<Member>, extras: Partial<MemberExtras> = {}): View => {
    const keys = view.consul.keys!;
    const member = keys.members.get(name)?.value ?? aMember(name);
    const key = aKey({ ...member, ...over, extras: { ...member.extras!, ...extras } }, { session: sessionOf(name) });
    return { ...view, consul: { ...view.consul, keys: { ...keys, members: new Map(keys.members).set(name, key) } } };
  };

  test('a synchronous standby waits until the other one has caught up', () => {
    const back = withMember(withCommitRole('quorum'), 'gamma', {}, { upstream: 'alpha' });
    expect(holdOf(back, 'copy of orders')).toBe('no other replica is in service now: gamma is behind');
    const commitRoles = new Map<string, CommitRole>([
      ['beta', 'quorum'],
      ['gamma', 'quorum'],
    ]);
    expect(kindsOf(withMember(back, 'alpha', {}, { commitRoles }))).toContain('copy_slots');
    expect(kindsOf(withMember(back, 'gamma', {}, { upstream: 'beta' }))).toContain('copy_slots');
  });

  test.for<[string, Partial<Member>, string, CommitRole?]>([
    ['cascades', {}, 'gamma'],
    ['never streams', { tags: { ...aMember('delta').tags, nostream: true } }, 'alpha'],
    ['is not in the list', {}, 'alpha', 'async'],
  ])('a further standby does not end the wait if it %s', ([, over, upstream, role]) => {
    const commitRoles = new Map<string, CommitRole>([['beta', 'sync']]);
    if (role !== undefined) commitRoles.set('delta', role);
    const listed = withMember(withCommitRole('sync'), 'alpha', {}, { commitRoles, hasNoSpareStandby: true });
    const view = withMember(listed, 'delta', { replicationState: 'streaming', ...over }, { upstream });
    expect(holdOf(view, 'copy of orders')).toBe('no other replica is in service now: gamma is missing');
  });

  test('a potential standby ends the wait, although the leader reports it as asynchronous', () => {
    const commitRoles = new Map<string, CommitRole>([
      ['beta', 'sync'],
      ['delta', 'async'],
    ]);
    const spare = withMember(withCommitRole('sync'), 'alpha', {}, { commitRoles });
    expect(kindsOf(withMember(spare, 'delta', {}, { upstream: 'alpha' }))).toContain('copy_slots');
  });

  test.for(['quorum', 'async'] as const)(
    'a hung standby is awaited, although the primary still lists it as %s',
    (role) => {
      const commitRoles = new Map<string, CommitRole>([
        ['beta', 'sync'],
        ['gamma', role],
        ['delta', 'async'],
      ]);
      const listed = withMember(withCommitRole('sync', {}, []), 'alpha', {}, { commitRoles, hasNoSpareStandby: true });
      const hung = withMember(listed, 'gamma', { state: 'unknown' }, { upstream: 'alpha' });
      const view = withMember(hung, 'delta', {}, { upstream: 'alpha' });
      expect(holdOf(view, 'copy of orders')).toBe('no other replica is in service now: gamma is unknown');
    },
  );

  test('a quorum without a spare waits for its missing standby, although another one is back', () => {
    const commitRoles = new Map<string, CommitRole>([
      ['beta', 'quorum'],
      ['delta', 'quorum'],
    ]);
    const spare = withMember(withCommitRole('quorum'), 'alpha', {}, { commitRoles });
    const back = withMember(spare, 'delta', {}, { upstream: 'alpha' });
    expect(kindsOf(back)).toContain('copy_slots');
    const noSpare = withMember(back, 'alpha', {}, { hasNoSpareStandby: true });
    expect(holdOf(noSpare, 'copy of orders')).toContain('gamma is missing');
  });

  const pauseProblem = (view: View) => problemsOf(view).find(({ code }) => code === 'restart_stops_commits');

  test('a wait that lasts is reported with the standby and the way out', () => {
    const problem = pauseProblem(withCommitRole('sync'));
    expect(problem?.what).toContain('would stop commits while gamma is missing: orders');
    expect(problem?.fix).toEqual(hints.restart_stops_commits.away);
  });

  test('the wait is not reported in its first minute, nor while another standby restarts for its copy', () => {
    const view = withCommitRole('sync');
    expect(pauseProblem({ ...view, ...longMissing })).toBeUndefined();
    const keys = { ...view.consul.keys!, restartTurn: aKey('gamma', { session: sessionOf('gamma') }) };
    expect(pauseProblem({ ...view, consul: { ...view.consul, keys } })).toBeUndefined();
  });

  test("a standby waits while the leader's poll fails, because commits may wait for it", () => {
    const view = withMember(withCommitRole('async'), 'alpha', { state: 'unknown' });
    expect(holdOf(view, 'copy of orders')).toContain('gamma is missing');
  });

  test.for([true, false])('the standby of synchronous_mode waits only if that is strict: %s', (isStrict) => {
    const lead = { ...aConfig().lead, synchronousMode: true, synchronousModeStrict: isStrict };
    const view = withCommitRole('async', { config: aConfig({ lead }) });
    const keys = { ...view.consul.keys!, sync: aKey({ leader: 'alpha', standbys: ['beta'] }) };
    expect(kindsOf({ ...view, consul: { ...view.consul, keys } }).includes('copy_slots')).toBe(!isStrict);
  });

  test.for<[string, View]>([
    ['commits do not wait for it', withCommitRole('async')],
    ['the operator allows restarts', withCommitRole('sync', { config: aConfig({}, { restart: 'allow' }) })],
    ['the other one is forgotten', withCommitRole('sync', {}, [])],
  ])('a standby is restarted if %s', ([, view]) => {
    expect(kindsOf(view)).toContain('copy_slots');
  });

  describe('and has been forgotten', () => {
    const replaying = (view: View, megabytes: bigint): View => {
      const look = { ...view.local.look!, redoLsn: 0n, receivedLsn: megabytes * 1_024n * 1_024n };
      return { ...view, local: { ...view.local, look } };
    };
    const alone = (role: CommitRole, over: Partial<View> = {}): View =>
      withMember(withCommitRole(role, over, []), 'alpha', {}, { hasNoSpareStandby: true });
    const strict = (over = {}): View => {
      const lead = { ...aConfig().lead, synchronousMode: true, synchronousModeStrict: true, ...over };
      const view = withCommitRole('async', { config: aConfig({ lead }) }, []);
      return { ...view, self: { ...view.self, ha: 'manage' } };
    };
    const withGamma = (over: Partial<Member>, upstream = 'alpha'): View =>
      withMember(strict(), 'gamma', { replicationState: 'streaming', ...over }, { upstream });
    const onlyEligible = (standbys: string[]): View => {
      const view = withMember(withGamma({}), 'alpha', {}, { hasNoSpareStandby: true });
      const keys = { ...view.consul.keys!, sync: aKey({ leader: 'alpha', standbys }) };
      return { ...view, consul: { ...view.consul, keys } };
    };
    const withOwnTag = (view: View, tag: string): View =>
      withMember(view, 'beta', { tags: { ...aMember('beta').tags, [tag]: true } });
    const pauses = (view: View): boolean | null => wouldPauseCommits(view, view.local.look!);

    test('the only synchronous standby is not restarted while it would replay much WAL', () => {
      expect(holdOf(replaying(alone('sync'), 65n), 'copy of orders')).toContain('commits may wait');
      expect(kindsOf(replaying(alone('sync'), 64n))).toContain('copy_slots');
    });

    test('nor while its replay is delayed', () => {
      const view = alone('sync');
      const look = { ...view.local.look!, settings: { ...view.local.look!.settings, delaysReplay: true as const } };
      expect(holdOf({ ...view, local: { ...view.local, look } }, 'copy of orders')).toContain('commits may wait');
    });

    test("a standby cluster's leader does not wait for a missing standby, which cannot replace it", () => {
      const copying = withMember(replaying(withCommitRole('async'), 65n), 'beta', { state: 'restarting' });
      const keys = { ...copying.consul.keys!, leader: aKey('beta', { session: sessionOf('beta') }) };
      expect(withoutOtherReplica({ ...copying, consul: { ...copying.consul, keys } })).toBeNull();
    });

    test('in strict mode even a short restart waits until the leader could choose the other standby', () => {
      const waits = (view: View): boolean => withoutOtherReplica(view) !== null;
      const behind = replaying(onlyEligible(['beta']), 1n);
      expect(holdOf(behind, 'copy of orders')).toBe('no other replica is in service now: gamma is behind');
      const caughtUp = withGamma({});
      const keys = { ...caughtUp.consul.keys!, sync: behind.consul.keys!.sync };
      expect(waits({ ...caughtUp, consul: { ...caughtUp.consul, keys } })).toBe(false);
      expect(waits(withMember(behind, 'gamma', { tags: { ...aMember('gamma').tags, nosync: true } }))).toBe(false);
      expect(waits(withMember(behind, 'gamma', {}, { upstream: 'beta' }))).toBe(false);
      const tags = { ...aMember('delta').tags, nosync: true };
      expect(waits(withMember(behind, 'delta', { tags, replicationState: 'streaming' }, { upstream: 'alpha' }))).toBe(
        true,
      );
    });

    test.for<[string, View]>([
      ['does not answer', withMember(alone('async'), 'alpha', { state: 'unknown' })],
      ['refuses its agent', withMember(withCommitRole('async', {}, []), 'alpha', {}, { isUnpolled: true })],
    ])("no standby with much to replay is restarted while the leader's server %s", ([, troubled]) => {
      const view = replaying(troubled, 65n);
      expect(pauses(view)).toBeNull();
      expect(kindsOf(view)).not.toContain('copy_slots');
    });

    test.for<[string, View]>([
      ['in a quorum without a spare', alone('quorum')],
      ['during a break of its stream', withMember(alone('sync'), 'alpha', {}, { commitRoles: new Map() })],
      ['in strict mode', strict()],
      ['in strict mode beside a nosync member', withGamma({ tags: { ...aMember('gamma').tags, nosync: true } })],
      ['in strict mode beside a member without a stream', withGamma({ replicationState: null })],
      ['in strict mode beside a member that the leader would not choose', onlyEligible(['beta'])],
      ['in strict mode before any standby is listed', onlyEligible([])],
      ['in strict mode beside a stopped member', withGamma({ state: 'stopped' })],
      ['in strict mode beside its own cascaded standby', withGamma({}, 'beta')],
    ])('commits would wait for a standby %s', ([, view]) => {
      expect(pauses(replaying(view, 65n))).toBe(true);
    });

    test.for<[string, View]>([
      ['it is asynchronous', alone('async')],
      ['the primary has a spare standby', withCommitRole('sync', {}, [])],
      ['it never streams', withOwnTag(alone('sync'), 'nostream')],
      ['strict mode can choose another', withGamma({})],
      ['strict mode has chosen the only other', onlyEligible(['gamma'])],
      ['strict mode never chooses it', withOwnTag(strict(), 'nosync')],
      ['it is in a standby cluster', strict({ standbyCluster: { host: 'far', followSlots: true } })],
      ['the operator allows restarts', alone('sync', { config: aConfig({}, { restart: 'allow' }) })],
    ])('a standby with much to replay may restart if %s', ([, view]) => {
      expect(pauses(replaying(view, 1_000n))).toBe(false);
    });

    test('a copy that has found no spare standby is a problem, although the leader reports one', () => {
      const view = replaying(withCommitRole('sync', {}, []), 65n);
      const failed = (marks: object) =>
        problemsOf({
          ...view,
          failures: new Map([
            ['copy_slots', { attempt: { kind: 'copy_slots' }, message: 'refused', ...marks } as Failure],
          ]),
        }).filter(({ code }) => code === 'restart_stops_commits');
      expect(failed({ lacksSpare: true })).toMatchObject([{ fix: hints.restart_stops_commits.unconfirmed }]);
      expect(failed({})).toEqual([]);
    });

    test.for<[string, View, unknown]>([
      ['a list that is kept by hand', withCommitRole('sync', {}, []), { kind: 'listed', ownSlot: 'beta' }],
      ['strict mode', withGamma({}), { kind: 'members', names: ['gamma'] }],
      ['a synchronous_mode that is not strict', strict({ synchronousModeStrict: false }), null],
      ['a standby cluster', strict({ standbyCluster: { host: 'far', followSlots: true } }), null],
      ['a standby that never streams', withOwnTag(alone('sync'), 'nostream'), null],
    ])('the standbys that must confirm WAL before the stop, with %s', ([, view, spares]) => {
      expect(neededSpares(replaying(view, 65n))).toEqual(spares);
    });
  });
});
