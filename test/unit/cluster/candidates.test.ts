import { describe, expect, test } from 'vitest';
import {
  candidatesFor,
  isNeverElected,
  needsSyncStandby,
  type Occasion,
  reportOf,
  whyNot,
} from '../../../src/cluster/candidates.ts';
import type { ClusterKeys, Key, Member, MemberExtras } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import { type Reason, sentenceOf } from '../../../src/domain/reason.ts';
import type { Verdict } from '../../../src/domain/slot.ts';
import { aBid, leadConfig, managedKeys, memberKeyOf, membersKey } from '../../support/lead.ts';
import { aKey, aMember, because } from '../../support/turns.ts';

type Handover = Exclude<Occasion, { kind: 'election' }>;

const election: Occasion = { kind: 'election' };
const switchover: Handover = { kind: 'switchover', config: leadConfig({}) };
const failover: Handover = { kind: 'failover', config: leadConfig({}) };
const noLeader = { leader: null };

function keysWith(beta: Key<Member>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  return managedKeys({ members: new Map([...membersKey('alpha'), ['beta', beta]]), ...over });
}

function whyNotBeta(member: Partial<Member>, occasion: Occasion, keys: Partial<ClusterKeys> = {}): Reason | null {
  return whyNot(keysWith(memberKeyOf('beta', member), keys), 'beta', occasion);
}

const withExtras = (over: Partial<MemberExtras>): Partial<Member> => ({
  extras: { ...aMember('beta').extras!, ...over },
});
const reporting = (unfitCode: string): Partial<Member> => withExtras({ candidacy: { unfit: 'no', unfitCode } });
const withVerdict = (verdict: Verdict): Partial<Member> => ({
  slots: new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: null }]]),
});
const tagged: Partial<Member> = { tags: { ...noTags, nofailover: true } };

test.each([election, switchover, failover])('a member needs a live and readable key: $kind', (occasion) => {
  const key = memberKeyOf('beta');
  expect(whyNot(keysWith(key), 'beta', occasion)).toBeNull();
  expect(whyNot(keysWith(key), 'gamma', occasion)?.code).toBe('candidate_absent');
  expect(whyNot(keysWith({ ...key, session: null }), 'beta', occasion)?.code).toBe('candidate_absent');
  expect(whyNot(keysWith({ ...key, value: null }), 'beta', occasion)?.code).toBe('candidate_unreadable');
});

test('the candidates are the eligible members other than the leader', () => {
  const members = new Map([...membersKey('alpha', 'gamma', 'beta'), ['delta', memberKeyOf('delta', tagged)]]);
  expect(candidatesFor(managedKeys({ members }), switchover)).toEqual(['beta', 'gamma']);
});

describe('an election', () => {
  test.each<[string, Partial<Member>, Reason]>([
    ['whose server is stopped', { state: 'stopped' }, { code: 'candidate_down', member: 'beta', state: 'stopped' }],
    ['tagged nofailover', tagged, { code: 'tagged_nofailover' }],
    ['with failover_priority 0', { tags: { ...noTags, failoverPriority: 0 } }, { code: 'tagged_nofailover' }],
    ['that is not a standby', { role: 'primary' }, { code: 'not_known_standby' }],
    ['whose candidacy names an obstacle', reporting('lags'), { code: 'told', as: 'lags', text: 'no' }],
    ['whose bid names an obstacle', withExtras({ bid: aBid({ unfit: 'no' }) }), because('no')],
  ])('excludes a member %s', (_title, member, reason) => expect(whyNotBeta(member, election)).toEqual(reason));

  test('admits a member that reports no obstacle', () => {
    expect(whyNotBeta(withExtras({ candidacy: { unfit: null } }), election)).toBeNull();
  });

  test.each<[string, Partial<Member>, boolean]>([
    ['the tag nofailover', tagged, true],
    ['ha: observe', withExtras({ observes: true }), true],
    ['a missing watchdog', reporting('watchdog_required'), true],
    ['not being synchronous', reporting('not_synchronous'), false],
  ])('excludes even the synchronous standby only for a lasting obstacle: %s', (_title, member, isExcluded) => {
    expect(isNeverElected(aMember('beta', member))).toBe(isExcluded);
  });
});

test('a member publishes the code of the underlying cause, if there is one', () => {
  const lacksData: Reason = { code: 'lacks_data', cause: { code: 'not_synchronous' } };
  expect(reportOf(null)).toStrictEqual({ unfit: null });
  expect(reportOf(lacksData)).toStrictEqual({ unfit: sentenceOf(lacksData), unfitCode: 'not_synchronous' });
  expect(reportOf({ code: 'paused' }).unfitCode).toBe('paused');
  expect(reportOf(because('no'))).toStrictEqual({ unfit: 'no' });
});

describe('a switchover or failover', () => {
  test.each([switchover, failover])('never goes to a tagged or observing member: $kind', (occasion) => {
    expect(whyNotBeta(tagged, occasion)?.code).toBe('candidate_nofailover');
    expect(whyNotBeta(withExtras({ observes: true }), occasion)?.code).toBe('candidate_observes');
  });

  test('accepts a stopped server only in a failover without a leader and outside a pause', () => {
    const stopped = { state: 'stopped' };
    const paused = { ...failover, config: leadConfig({}, { pause: true }) };
    expect(whyNotBeta(stopped, failover, noLeader)).toBeNull();
    expect(whyNotBeta(stopped, failover)?.code).toBe('candidate_down');
    expect(whyNotBeta(stopped, switchover, noLeader)?.code).toBe('candidate_down');
    expect(whyNotBeta(stopped, paused, noLeader)?.code).toBe('candidate_down');
    expect(whyNotBeta({ state: 'crashed' }, failover, noLeader)?.code).toBe('candidate_down');
  });

  test('in synchronous mode, only a failover may go to an asynchronous standby', () => {
    const config = leadConfig({ synchronousMode: true });
    const listing = (standby: string) => ({ sync: aKey({ leader: 'alpha', standbys: [standby] }) });
    expect(whyNotBeta({}, { ...switchover, config }, listing('beta'))).toBeNull();
    expect(whyNotBeta({}, { ...switchover, config }, listing('gamma'))?.code).toBe('candidate_not_synchronous');
    expect(whyNotBeta({}, { ...failover, config }, listing('gamma'))).toBeNull();
  });

  test('takes the mode from the key sync only while the configuration is unknown', () => {
    const keys = managedKeys({ sync: aKey({ leader: 'alpha', standbys: ['beta'] }) });
    expect(needsSyncStandby(keys, null)).toBe(true);
    expect(needsSyncStandby(managedKeys(), null)).toBe(false);
    expect(needsSyncStandby(keys, leadConfig({}))).toBe(false);
  });

  test('is refused in advance for a lasting obstacle, while there is a leader', () => {
    expect(whyNotBeta(reporting('no_room'), failover)).toEqual({
      code: 'candidate_unfit',
      member: 'beta',
      cause: { code: 'told', as: 'no_room', text: 'no' },
    });
    expect(whyNotBeta(reporting('no_room'), failover, noLeader)).toBeNull();
  });

  test('is refused for any other obstacle but a lag once the request is due', () => {
    const due = { ...switchover, isDue: true };
    expect(whyNotBeta(reporting('paused'), switchover)).toBeNull();
    expect(whyNotBeta(reporting('paused'), due)?.code).toBe('candidate_unfit');
    expect(whyNotBeta(reporting('lags'), due)).toBeNull();
    expect(whyNotBeta({}, due)).toBeNull();
  });
});

describe('slots that are not ready on the candidate', () => {
  const unready = withVerdict({ kind: 'not_ready', reason: because('no') });

  test.each([
    ['switchover', 'prefer', false, 'candidate_slots_unready'],
    ['failover', 'prefer', false, 'candidate_slots_unready'],
    ['switchover', 'off', false, undefined],
    ['switchover', 'prefer', true, undefined],
    ['switchover', 'require', true, 'candidate_unfit'],
    ['failover', 'require', true, undefined],
  ] as const)('%s with promotion_guard: %s, --unready-slots %s: %s', (kind, promotionGuard, accepts, code) => {
    const occasion = { kind, config: leadConfig({ promotionGuard }), acceptsUnreadySlots: accepts };
    expect(whyNotBeta(unready, occasion)?.code).toBe(code);
  });

  test('include an unreported slot only while there is a leader', () => {
    const silent = { slots: new Map() };
    expect(whyNotBeta(silent, failover)).toEqual({
      code: 'candidate_slots_unready',
      member: 'beta',
      slots: ['orders'],
    });
    expect(whyNotBeta(silent, failover, noLeader)).toBeNull();
  });

  test('do not include one whose consumer would only wait for the present primary', () => {
    const reason: Reason = { code: 'told', as: 'gate_awaits_primary', text: 'no' };
    expect(whyNotBeta(withVerdict({ kind: 'not_ready', reason }), switchover)).toBeNull();
  });
});
