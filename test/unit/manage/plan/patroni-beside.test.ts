import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import type { ClusterKeys, Key, Member } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { ownBid } from '../../../../src/manage/plan/race.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aTerm,
  down,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  vacantKeys,
} from '../../../support/lead.ts';
import { aConfig, holdOf, kindsOf } from '../../../support/situations.ts';
import { aKey, nowMs, sessionOf } from '../../../support/turns.ts';

/** A member that a Patroni manages. */
const patroni = (name: string, over: Partial<Member> = {}): Key<Member> => memberKeyOf(name, { extras: null, ...over });

/** `beta`, `agoMs` after the key of a leader that is gone was found to be nobody's. */
function beta(keys: Partial<ClusterKeys>, agoMs: number, pieces: Parameters<typeof managed>[1] = {}): View {
  const vacant = { sinceMs: nowMs - agoMs, after: 30, openSinceMs: nowMs - agoMs };
  return managed('beta', {
    keys: vacantKeys(keys),
    look: { receiver: null },
    ...pieces,
    lead: joined({ vacant }, pieces.lead),
  });
}

const byPatroni = { name: 'alpha', term: 30, isPatroni: true };

describe('a cluster that is changed over from Patroni host by host', () => {
  test('a standby of Patroni, which makes no bids, is given five seconds to take the key', () => {
    const withGamma = (over: Partial<Member> = {}) => ({
      members: new Map([...membersKey('beta'), ['gamma', patroni('gamma', over)]]),
    });
    expect(holdOf(beta(withGamma(), 4_900), 'leader key')).toBe('waiting for gamma to enter the election');
    expect(kindsOf(beta(withGamma(), 5_000))).toContain('acquire_leader');
    expect(kindsOf(beta(withGamma({ state: 'stopped' }), 0))).toContain('acquire_leader');
    expect(kindsOf(beta(withGamma({ tags: { ...noTags, nofailover: true } }), 0))).toContain('acquire_leader');
  });

  test('a standby that lacks a declared slot says so in its bid after a Patroni has led', () => {
    const lastStatus = { optime: 0x4000n, slots: new Map(), retainSlots: [], extras: null };
    const unready = (look: Partial<ServerLook>): number | undefined => {
      const view = beta({}, 0, { look, config: aConfig() });
      return ownBid({ ...view, verdicts: [], memory: { ...view.memory, lastStatus, asStandby: null } })?.unreadySlots;
    };
    expect(unready({})).toBe(0);
    expect(unready({ slots: [] })).toBe(1);
  });

  test('one that has more is given its next turn, too, where it was refused the key in its first', () => {
    const withGamma = (over: Partial<Member>) => ({
      members: new Map([...membersKey('beta'), ['gamma', patroni('gamma', over)]]),
    });
    const more = withGamma({ xlogLocation: 0xffff_0000n });
    expect(holdOf(beta(more, 14_900), 'leader key')).toBe('it ranks behind gamma');
    expect(kindsOf(beta(more, 15_000))).toContain('acquire_leader');
    // Without a stream it may not know its timeline.
    const unknown = withGamma({ xlogLocation: 0xffff_0000n, timeline: null });
    expect(holdOf(beta(unknown, 14_900, { look: { receiver: null, timeline: 2 } }), 'leader key')).toBe(
      'it ranks behind gamma',
    );
  });

  test('a living Patroni that lost the key and still has a primary takes the key again, or stops that server', () => {
    const withAlpha = (state: string) => ({
      members: new Map([...membersKey('beta'), ['alpha', patroni('alpha', { state })]]),
    });
    const why = 'alpha, which Patroni manages, still claims to be the primary';
    expect(holdOf(beta(withAlpha('running'), 60_000), 'leader key')).toBe(why);
    expect(kindsOf(beta(withAlpha('stopped'), 0))).toContain('acquire_leader');
  });

  test('no lease stops the server of a Patroni that was killed: while it sends WAL nobody takes its place', () => {
    const fed = (synchronousMode: boolean): View =>
      beta({ sync: synchronousMode ? aKey({ leader: 'alpha', standbys: ['beta'] }) : null }, 60_000, {
        look: {},
        lead: { lastLeader: byPatroni },
        config: leadConfig({ synchronousMode }),
      });
    expect(holdOf(fed(false), 'leader key')).toBe(
      'it still receives WAL from alpha, whose Patroni is gone: start that Patroni, or stop the server',
    );
    expect(problemsOf(fed(false)).map(({ code }) => code)).toContain('no_leader');
    // Then it acknowledges nothing once its standbys have left it.
    expect(kindsOf(fed(true))).toContain('acquire_leader');
  });

  test('a Patroni that was stopped leaves its member key behind: the server is taken over at once', () => {
    const left = (over: Partial<Member>): View => {
      const key = { ...patroni('beta', over), session: 'of-patroni' };
      const members = new Map([
        ['alpha', patroni('alpha')],
        ['beta', key],
      ]);
      const disk = aDisk({ state: 'shut down in recovery', minRecoveryEndLsn: 0x5000n }, { isStandby: true });
      return managed('beta', { keys: managedKeys({ terms: null, members }), local: down(disk) });
    };
    expect(kindsOf(left({}))).toEqual(expect.arrayContaining(['start_server', 'publish_member']));
    expect(holdOf(left({ apiUrl: 'http://10.0.0.9:8008/patroni' }), 'server')).toBe(
      'another agent runs under the name beta',
    );
  });

  test('a primary that a Patroni promoted goes on under slotkeeper, whoever of slotkeeper led before', () => {
    const vacant = { sinceMs: nowMs, after: 30, openSinceMs: nowMs };
    const began = (newLeader: string): View =>
      managed('alpha', {
        keys: vacantKeys({
          members: membersKey('alpha'),
          terms: aKey([aTerm({ leader: 'gamma' })]),
          history: aKey([{ timeline: 1, lsn: 0x4000n, reason: '', timestamp: null, newLeader }]),
        }),
        look: { timeline: 2 },
        lead: { vacant, lastLeader: byPatroni },
      });
    expect(kindsOf(began('alpha'))).toContain('acquire_leader');
    expect(holdOf(began('beta'), 'leader key')).toBe('gamma has been the leader in the meantime');
  });

  test('with quorum commit a standby may lack what was acknowledged: it is not elected without votes', () => {
    const sync = aKey({ leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1 });
    const view = { config: leadConfig({ synchronousMode: true }) };
    expect(holdOf(beta({ sync }, 60_000, { view }), 'leader key')).toMatch(
      /^too few votes after quorum commit: gamma or alpha/,
    );
    const each = aKey({ leader: 'alpha', standbys: ['gamma'] });
    expect(holdOf(beta({ sync: each }, 60_000, { view }), 'leader key')).toMatch(/^it is not synchronous/);
    const members = new Map([['alpha', patroni('alpha')], ...membersKey('beta')]);
    const [problem] = problemsOf(managed('beta', { keys: managedKeys({ members, sync }) })).filter(
      ({ code }) => code === 'mixed_managers',
    );
    expect(problem).toMatchObject({ severity: 'warning' });
  });

  test('right after a promotion by Patroni its line is not known: nobody is rewound to it', () => {
    const behind = (history: ClusterKeys['history']): View => {
      const members = new Map([['alpha', patroni('alpha', { timeline: 2 })], ...membersKey('beta')]);
      const disk = aDisk({ state: 'shut down in recovery', minRecoveryEndLsn: 0x5000n }, { isStandby: true });
      return managed('beta', { keys: managedKeys({ terms: null, members, history }), local: down(disk) });
    };
    expect(holdOf(behind(null), 'server')).toBe('the history of timeline 2 of alpha is not available yet');
  });

  test('a standby that was taken over is started while a Patroni leads: that one lists no terms', () => {
    const stopped = (timeline: number, history: ClusterKeys['history'] = null): View => {
      const members = new Map([['alpha', patroni('alpha', { timeline })], ...membersKey('beta')]);
      const disk = aDisk({ state: 'shut down in recovery', minRecoveryEndLsn: 0x5000n }, { isStandby: true });
      return managed('beta', { keys: managedKeys({ terms: null, members, history }), local: down(disk) });
    };
    expect(kindsOf(stopped(1))).toContain('start_server');
    const ended = (lsn: bigint) => aKey([{ timeline: 1, lsn, reason: '', timestamp: null, newLeader: 'alpha' }]);
    expect(kindsOf(stopped(2, ended(0x6000n)))).toContain('start_server');
    expect(kindsOf(stopped(2, ended(0x4000n)))).toContain('rewind');
  });

  test('is told of', () => {
    const members = new Map([['alpha', patroni('alpha')], ...membersKey('beta')]);
    const codes = (keys: ClusterKeys): readonly string[] =>
      problemsOf(managed('beta', { keys })).map(({ code }) => code);
    expect(codes(managedKeys({ members }))).toContain('mixed_managers');
    expect(codes(managedKeys())).not.toContain('mixed_managers');
    const gone = new Map([['alpha', { ...patroni('alpha'), session: null }], ...membersKey('beta')]);
    expect(codes(managedKeys({ members: gone, leader: aKey('alpha', { session: sessionOf('alpha') }) }))).not.toContain(
      'mixed_managers',
    );
  });
});
