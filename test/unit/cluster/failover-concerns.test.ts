import { describe, expect, test } from 'vitest';
import { assess } from '../../../src/cluster/assessment.ts';
import { abandonedLeader, failoverConcerns, isUnpolledPrimary } from '../../../src/cluster/failover-concerns.ts';
import { fixInRunbook } from '../../../src/cluster/outlook-fixes.ts';
import { type Outlook, outlookOf } from '../../../src/cluster/outlook.ts';
import type { SlotOutlook } from '../../../src/cluster/slot-outlook.ts';
import type { ClusterKeys, Member, MemberExtras } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import { textOf, withFixAsText } from '../../../src/domain/hints/hint.ts';
import type { Tenure } from '../../../src/domain/records.ts';
import { aBid } from '../../support/lead.ts';
import { aConfig, statusKey } from '../../support/situations.ts';
import { aKey, aMember, because, patronis, sessionOf, someKeys } from '../../support/turns.ts';

function keysWith(members: Readonly<Record<string, Partial<Member>>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, more), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), ...over });
}

function withExtras(name: string, extras: Partial<MemberExtras>): Partial<Member> {
  return { extras: { ...aMember(name).extras!, ...extras } };
}

/** `over`: what differs from the outlook that follows from the keys. */
function concernsOf(keys: ClusterKeys, over: Partial<Outlook> = {}) {
  return failoverConcerns(keys, { ...outlookOf(keys), ...over }).map(withFixAsText);
}

const cutOff = { replicationState: null };
const unpolled = { role: 'uninitialized', state: 'starting' } as const;
const managed = (name: string): Partial<Member> => withExtras(name, { candidacy: { unfit: null } });
const vacant = { leader: null, leaderHistory: aKey([{ leader: 'alpha' } as Tenure]) };

describe('the leader', () => {
  test('of a cluster at rest is no concern', () => {
    expect(concernsOf(someKeys())).toEqual([]);
  });

  test('is critical beside a second primary', () => {
    expect(concernsOf(keysWith({ alpha: {}, beta: {}, gamma: { role: 'primary' } }))).toMatchObject([
      {
        found: 'more than one member reports a running primary: alpha, gamma',
        code: 'two_primaries',
        isCritical: true,
      },
    ]);
  });

  test('is critical, and the only concern, once another member has been promoted', () => {
    expect(concernsOf(keysWith({ alpha: {}, beta: { role: 'primary', timeline: 2 } }))).toMatchObject([
      { code: 'already_promoted', fix: 'make sure that the server of alpha is stopped', isCritical: true },
    ]);
  });

  test('is critical, and the only concern, in failsafe mode', () => {
    const bid = aBid({ failsafeLeader: { name: 'alpha', connUrl: null } });
    const failsafe = aKey(new Map([['alpha', 'http://alpha.test:8008/patroni']]));
    expect(concernsOf(keysWith({ beta: withExtras('beta', { bid }) }, { leader: null, failsafe }))).toMatchObject([
      { found: 'alpha runs in failsafe mode, without the leader key', code: 'failsafe_agreed', isCritical: true },
    ]);
  });

  test('must have published its slots in its own term', () => {
    expect(concernsOf(someKeys({ status: statusKey({ term: 29 }) }))).toMatchObject([
      { found: 'alpha has not published its slots', code: 'primary_status_unknown' },
    ]);
  });
});

describe('a vacant leader key', () => {
  test.for<[string, ClusterKeys, string]>([
    [
      "only the primary's agent is gone",
      keysWith({ beta: {} }, vacant),
      'alpha is running as the primary without an agent, and a standby streams from it',
    ],
    [
      "the primary's agent has not taken it yet",
      keysWith({ alpha: {}, beta: {} }, vacant),
      'alpha is running as the primary',
    ],
    [
      "the primary's new agent has not polled yet",
      keysWith({ alpha: unpolled, beta: {} }, vacant),
      'alpha is running, and may be the primary',
    ],
  ])('is a warning while a standby streams and %s', ([, keys, found]) => {
    expect(assess(keys).health).toBe('warning');
    expect(concernsOf(keys)).toMatchObject([{ code: 'no_leader', state: 'warning', found }]);
  });

  test.for<[string, ClusterKeys]>([
    ['the primary is gone', keysWith({ beta: cutOff }, vacant)],
    ['no standby streams from the primary', keysWith({ alpha: {}, beta: cutOff }, vacant)],
    ['the primary is shutting down', keysWith({ alpha: { state: 'stopping' }, beta: {} }, vacant)],
    [
      'the server that answers is not known to be a primary',
      keysWith({ beta: withExtras('beta', { heard: new Map([['alpha', 'error']]) }) }, vacant),
    ],
  ])('is critical if %s', ([, keys]) => {
    expect(concernsOf(keys)).toMatchObject([
      { code: 'no_leader', state: 'error', found: 'no member holds the leader lock', isCritical: true },
    ]);
  });

  test("is critical with a lease, because the primary's agent will stop its server", () => {
    const keys = keysWith({ alpha: managed('alpha'), beta: managed('beta') }, vacant);
    const { vacancy } = outlookOf(keysWith({ alpha: {}, beta: {} }, vacant));
    expect(concernsOf(keys, { vacancy: vacancy! })).toMatchObject([{ code: 'no_leader', isCritical: true }]);
  });

  test('is not called a lock beside Patroni, which has its own', () => {
    const keys = keysWith({ beta: cutOff }, { ...vacant, patroniCandidates: patronis('beta') });
    expect(concernsOf(keys)).toMatchObject([{ found: 'no agent publishes the slots of a running primary' }]);
  });

  test.for<[Partial<Outlook>, string | null]>([
    [{}, 'wait: beta is about to take over'],
    [{ takesOverMs: null }, 'wait: beta is next'],
    [{ successor: null }, textOf(fixInRunbook('no_leader', 'manage'))],
  ])('has a hint that follows the election: %j', ([over, fix]) => {
    const keys = keysWith({ beta: { ...cutOff, ...withExtras('beta', { bid: aBid() }) } }, vacant);
    expect(concernsOf(keys, over)[0]).toMatchObject({ code: 'no_leader', fix });
  });
});

describe('a primary that its new agent has not polled', () => {
  test.for<[boolean, Partial<Member>, Partial<Member>]>([
    [true, unpolled, {}],
    [false, unpolled, cutOff],
    [false, { ...unpolled, state: 'stopped' }, {}],
    [false, { ...unpolled, role: 'primary' }, {}],
  ])('is taken to run: %s, with %j and the standby %j', ([runs, alpha, beta]) => {
    expect(isUnpolledPrimary(keysWith({ alpha, beta }), 'alpha')).toBe(runs);
  });

  test('is not shown to run by the stream in a key whose agent is gone', () => {
    const members = new Map([...keysWith({ alpha: unpolled }).members, ['beta', aKey(aMember('beta'))]]);
    expect(isUnpolledPrimary(someKeys({ members }), 'alpha')).toBe(false);
  });
});

describe('a leader is suspected to be down', () => {
  const withSlot = (active: boolean): Partial<Member> =>
    withExtras('alpha', { physical: new Map([['beta', { restartLsn: null, xmin: null, catalogXmin: null, active }]]) });
  const cutOffWith = (extras: Partial<MemberExtras>): Partial<Member> => ({ ...cutOff, ...withExtras('beta', extras) });
  const abandoned = keysWith({ alpha: {}, beta: cutOff });
  const rewritten = aKey(aMember('alpha'), { session: sessionOf('alpha'), modifyIndex: 61 });

  test.for<[string, ClusterKeys]>([
    ['its only standby has lost the stream', abandoned],
    ['its last report has the slot in use', keysWith({ alpha: withSlot(true), beta: cutOff })],
    [
      'it has outlived the stream of only one of two standbys',
      keysWith({ alpha: withSlot(false), beta: cutOff, gamma: cutOff }),
    ],
    ['only a stopped standby reports a stream', keysWith({ alpha: {}, beta: cutOff, gamma: { state: 'stopped' } })],
    [
      'only a cascaded standby streams',
      keysWith({ alpha: {}, beta: cutOff, gamma: withExtras('gamma', { upstream: 'beta' }) }),
    ],
  ])('if %s', ([, keys]) => {
    expect(abandonedLeader(keys)).toMatchObject([
      { subject: 'streams', found: 'no standby streams from the leader, alpha; it may be down or unreachable' },
    ]);
  });

  test.for<[string, ClusterKeys]>([
    ['one of two standbys streams', keysWith({ alpha: {}, beta: cutOff, gamma: {} })],
    ['it reports its server as stopped', keysWith({ alpha: { state: 'stopped' }, beta: cutOff })],
    ['its only standby is stopped', keysWith({ alpha: {}, beta: { ...cutOff, state: 'stopped' } })],
    [
      'its only standby is tagged nostream',
      keysWith({ alpha: {}, beta: { ...cutOff, tags: { ...noTags, nostream: true } } }),
    ],
    [
      "the standby's agent may not see the stream",
      keysWith({ alpha: {}, beta: cutOffWith({ problems: ['privilege_monitor'] }) }),
    ],
    ["the standby's last poll has failed", keysWith({ alpha: {}, beta: cutOffWith({ isUnpolled: true }) })],
    ['it has published its slots since', { ...abandoned, status: { ...abandoned.status!, modifyIndex: 61 } }],
    [
      'it has written its member key since',
      { ...abandoned, members: new Map([...abandoned.members, ['alpha', rewritten]]) },
    ],
    ['it has seen the stream end', keysWith({ alpha: withSlot(false), beta: cutOff })],
    ['the standby has seen it alive since', keysWith({ alpha: {}, beta: cutOffWith({ problems: ['no_stream'] }) })],
  ])('unless %s', ([, keys]) => {
    expect(abandonedLeader(keys)).toEqual([]);
  });
});

describe('the next failover', () => {
  test('is a warning if it would lose much WAL', () => {
    const optime = 0x5000n + 1024n ** 3n;
    const keys = keysWith({ alpha: { xlogLocation: optime }, beta: {} }, { status: statusKey({}, { optime }) });
    expect(assess(keys).health).toBe('warning');
    expect(concernsOf(keys)).toMatchObject([
      {
        member: 'beta',
        subject: 'lag',
        found: 'it would lose the last 1 GB of WAL if it took over',
        isInOutlook: true,
      },
    ]);
  });

  test('is a warning in a pause', () => {
    const config = aKey(aConfig({ pause: true }));
    const keys = keysWith({ alpha: managed('alpha'), beta: managed('beta') }, { config });
    expect(assess(keys).health).toBe('warning');
    expect(concernsOf(keys)).toMatchObject([{ code: 'paused', isInOutlook: true }]);
  });

  const roster = aKey(new Map([['beta', { connUrl: null, lastSeenWallMs: null }]]));

  test.for<[string, ClusterKeys, object]>([
    [
      'there has never been a standby',
      keysWith({ alpha: {} }),
      { state: 'warning', code: 'no_other_member', fix: 'add a standby, and start an agent there' },
    ],
    ['the only standby is missing', keysWith({ alpha: {} }, { roster }), { state: 'error', fix: null }],
    [
      'the only standby is stopped',
      keysWith({ alpha: {}, beta: { state: 'stopped' } }),
      { state: 'error', code: 'none_ready', fix: null },
    ],
  ])('is critical if %s', ([, keys, expected]) => {
    const concerns = concernsOf(keys);
    expect(concerns).toMatchObject([{ subject: 'failover', isCritical: true, ...expected }]);
    expect(concerns[0]?.found).toMatch(/^no standby can take over from alpha: /);
  });

  test('names no leader if there is none', () => {
    const concerns = concernsOf(keysWith({ beta: { ...cutOff, state: 'stopped' } }, vacant));
    expect(concerns.at(-1)?.found).toMatch(/^no standby can take over: /);
  });
});

describe('slots at risk', () => {
  const absent = { code: 'not_here', cause: null } as const;
  const aSlot = (slot: string, over: Partial<SlotOutlook> = {}): SlotOutlook => ({
    slot,
    outcome: 'lost',
    on: 'beta',
    reason: absent,
    fix: null,
    ...over,
  });
  const concernsWith = (...slots: readonly SlotOutlook[]) => concernsOf(someKeys(), { slots });

  test('are one concern if they have the same cause', () => {
    expect(concernsWith(aSlot('bills'), aSlot('orders'))).toMatchObject([
      {
        found: 'bills and orders would be lost in a failover to beta: not on this standby yet',
        code: 'not_here',
        names: ['bills', 'orders'],
        isInOutlook: true,
      },
    ]);
  });

  test.for<Partial<SlotOutlook>>([
    { outcome: 'gap' },
    { on: 'gamma' },
    { reason: { code: 'not_created' } },
    { fix: 'wait' },
  ])('are separate concerns if one has %j', (over) => {
    expect(concernsWith(aSlot('bills'), aSlot('orders', over))).toHaveLength(2);
  });

  test.for<Partial<SlotOutlook>>([{ outcome: 'goes_on', reason: null }, { outcome: 'repeats' }, { isBrief: true }])(
    'do not include one with %j',
    (over) => {
      expect(concernsWith(aSlot('orders', over))).toEqual([]);
    },
  );

  test.for([
    [because('it waits'), 'orders would be lost in a failover to beta: it waits'],
    [null, 'orders would be lost in a failover to beta'],
  ] as const)('have no code if their reason has none: %j', ([reason, found]) => {
    const [concern] = concernsWith(aSlot('orders', { reason }));
    expect(concern?.found).toBe(found);
    expect(concern).not.toHaveProperty('code');
  });
});
