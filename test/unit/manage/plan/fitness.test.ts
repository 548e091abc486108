import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Key, Member, MemberExtras, Status } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import type { Problem } from '../../../../src/domain/problem.ts';
import type { Verdict } from '../../../../src/domain/slot.ts';
import type { StoredFormat } from '../../../../src/domain/stored-format.ts';
import {
  behindOffer,
  failedPromotion,
  lacksBecause,
  missingSlots,
  unfitBecause,
  unfitByFormat,
  unreadySlots,
} from '../../../../src/manage/plan/fitness.ts';
import { noHealth } from '../../../../src/turn/health.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aRequest,
  aTerm,
  bidding,
  down,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { aConfig, aStatusWith, failuresOf } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aMember,
  aStandbyLook,
  aStatus,
  nowMs,
  sessionOf,
  systemIdentifier,
} from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

/** A standby whose leader is gone. */
function beta(keys: Partial<ClusterKeys> = {}, { lead, look, ...pieces }: Pieces = {}): View {
  return managed('beta', {
    keys: vacantKeys(keys),
    look: { receiver: null, ...look },
    lead: joined({ vacant: {} }, lead),
    ...pieces,
  });
}

const remembering = (lastStatus: Status, view: View): View => ({ ...view, memory: { ...view.memory, lastStatus } });
const codeOf = (view: View) => unfitBecause(view)?.code;
const lacks = (view: View) => lacksBecause(view, view.local.look!);
const manualFailover = { failover: aRequest({ leader: null }) };

describe('L2: a member cannot lead', () => {
  const namesake = { ...memberKeyOf('beta', { connUrl: 'postgres://other.test/postgres' }), session: 'other' };
  const probe = { processes: 'server', accepts: true, identity: aStandbyLook() } as const;
  const fault = { kind: 'hung', detail: '', sinceMs: nowMs - 5_000 } as const;
  const reported = (code: Problem['code']): Pieces => ({
    view: { reported: new Map([[code, { code, severity: 'error', what: 'no', fix: null }]]) },
  });

  test.each<[string, string, View]>([
    ['another agent has its name', 'name_taken_by_agent', beta({ members: new Map([['beta', namesake]]) })],
    ['its login is refused', 'locked_out', beta({}, { local: { ...down(null), health: { ...noHealth, probe } } })],
    ['its data directory is empty', 'no_data', beta({}, { local: down({ kind: 'empty' }) })],
    ['its server is stopped', 'server_down', beta({}, { local: down(aDisk()) })],
    ['its server is down and its data unread', 'server_down', beta({}, { local: down(null) })],
    ['its server hangs', 'server_down', beta({}, { local: { health: { ...noHealth, fault, checkedAtMs: nowMs } } })],
    ['its server is a primary', 'not_known_standby', beta({}, { look: { role: 'primary' } })],
    ['its server may accept writes', 'not_known_standby', beta({}, { lead: { mayWriteSinceMs: nowMs } })],
    ['its data is of another cluster', 'foreign_to_scope', beta({}, { look: { systemIdentifier: '1' } })],
    ['the configuration is unknown', 'no_config', beta({}, { view: { config: null } })],
    ['it is tagged', 'tagged_nofailover', beta({}, { self: { tags: { ...noTags, nofailover: true } } })],
    ['it has no lifeline', 'lifeline_required', beta({}, reported('lifeline_unavailable'))],
    ['its watchdog is unusable', 'watchdog_required', beta({}, reported('watchdog_unusable'))],
    ['its promotion has failed', 'promotion_failed', beta({}, { view: { failures: failuresOf([['promote', {}]]) } })],
    ['the key failsafe omits it', 'failsafe_unlisted', beta({ failsafe: aKey(new Map([['alpha', 'http://a.test']])) })],
    ['its data was led in another scope', 'led_elsewhere', beta({}, { lead: { data: { ledUnder: 'service/other' } } })],
  ])('if %s', (_title, code, view) => expect(codeOf(view)).toBe(code));

  test('because of an earlier read of an empty directory only while its server is down', () => {
    expect(codeOf(beta({}, { local: { disk: { kind: 'empty' } } }))).toBeUndefined();
  });

  test('for 30 seconds after a failed promotion', () => {
    const failedAgo = (agoMs: number): View => ({
      ...beta(),
      failures: failuresOf([['promote', { lastAtMs: nowMs - agoMs }]]),
    });
    expect(failedPromotion(failedAgo(29_999))?.code).toBe('promotion_failed');
    expect(failedPromotion(failedAgo(30_000))).toBeNull();
  });

  test('without room for its promotion, except by a manual failover or in a standby cluster', () => {
    const look = { promotionObstacles: [{ kind: 'disk', path: 'pg_wal', neededBytes: 1 }] } as const;
    const standbyCluster = {
      host: 'remote.test',
      port: 5432,
      primarySlotName: null,
      followSlots: false,
      recovery: {},
      createReplicaMethods: [],
    };
    expect(codeOf(beta({}, { look }))).toBe('no_room');
    expect(codeOf(beta(manualFailover, { look }))).toBeUndefined();
    expect(codeOf(beta({}, { look, config: leadConfig({ standbyCluster }) }))).toBeUndefined();
    expect(codeOf(beta({}, { look: { promotionObstacles: [{ kind: 'missing', path: 'x' }] } }))).toBeUndefined();
  });

  test('with stray WAL, except by a manual failover while there is no leader', () => {
    const lead = { data: { compared: { found: 'missing', term, startedAtWallMs: null } } } as const;
    expect(codeOf(beta({}, { lead }))).toBe('stray_wal_of_last');
    expect(codeOf(beta(manualFailover, { lead }))).toBeUndefined();
    expect(codeOf(managed('beta', { keys: managedKeys(manualFailover), lead }))).toBe('stray_wal_of_last');
  });

  test('if another leader has written on the timeline that it wrote on', () => {
    const terms = aKey([aTerm({ term: 20, leader: 'beta' }), aTerm()]);
    const writtenUnder = { member: 'beta', systemIdentifier, term: 20 };
    expect(codeOf(beta({ terms, status: aKey(aStatus()) }, { lead: { data: { writtenUnder } } }))).toBe(
      'timeline_written_twice',
    );
  });
});

describe('a pause', () => {
  const config = leadConfig({}, { pause: true });
  const byBeta = { failover: aRequest({ leader: 'beta', candidate: 'gamma' }) };
  const toGamma = { failover: aRequest({ candidate: 'gamma' }) };
  const deposed = (why: 'released' | 'key'): Pieces => ({ config, lead: { deposed: { term, why } } });

  test.each<[string, View]>([
    ['the requested candidate', beta({ failover: aRequest() }, { config })],
    ['a leader whose handover is unfinished', beta({}, { config, lead: { unfinishedHandover: term } })],
    ['a leader that has released the key as requested', beta(byBeta, deposed('released'))],
  ])('admits %s', (_title, view) => expect(codeOf(view)).toBeUndefined());

  test.each<[string, View]>([
    ['a standby that the request does not name', beta(toGamma, { config })],
    ['a leader that has lost the key otherwise', beta(byBeta, deposed('key'))],
    ['a member that has released the key before another one was asked to', beta(toGamma, deposed('released'))],
  ])('excludes %s', (_title, view) => expect(codeOf(view)).toBe('paused'));
});

test('a leader that has handed over leaves the election to the others for ten seconds, unless all decline', () => {
  const failover = aRequest({ leader: 'beta', candidate: 'gamma' });
  const keysWith = (gamma: Key<Member>) => ({ failover, members: new Map([['gamma', gamma]]) });
  const ago = (ms: number): Pieces => ({ lead: { vacant: { sinceMs: nowMs - ms } } });
  const willing = keysWith(bidding('gamma'));
  expect(codeOf(beta(willing, ago(9_999)))).toBe('has_handed_over');
  expect(codeOf(beta(willing, ago(10_000)))).toBeUndefined();
  expect(codeOf(beta(keysWith(bidding('gamma', { unfit: 'no' }))))).toBeUndefined();
  expect(codeOf(beta({ ...willing, failover: aRequest({ candidate: 'gamma' }) }))).toBeUndefined();
});

test('L3.6: a standby must be on the timeline that it had when it took the key', () => {
  const offering = (timeline: number, pieces: Pieces = {}): View =>
    beta({}, { lead: { offered: { timeline, atMs: nowMs } }, ...pieces });
  expect(behindOffer(offering(2))).toEqual({ code: 'behind_offer', timeline: 1, offered: 2 });
  expect(behindOffer(offering(1))).toBeNull();
  expect(behindOffer(offering(2, { local: down(null) }))).toBeNull();
  expect(behindOffer(beta())).toBeNull();
});

describe('L4: the slots of a standby', () => {
  const requiring = leadConfig({ promotionGuard: 'require' });
  const notReady = (as: string): Verdict => ({ kind: 'not_ready', reason: { code: 'told', as, text: 'no' } });
  const judged = (verdict: Verdict, view: View = beta()): View => ({
    ...view,
    verdicts: [{ slot: 'orders', type: 'logical', verdict, position: null }],
  });
  const unjudged = (pieces: Pieces, status = aStatus()): View => ({
    ...remembering(status, beta({}, pieces)),
    verdicts: [],
  });
  const drills = { kind: 'unreadable', why: 'damaged' } as const;

  test.each<[string, View, number, readonly string[]]>([
    ['a ready copy', judged({ kind: 'ready' }), 0, []],
    ['a copy that is not ready', judged(notReady('other')), 1, ['orders']],
    ['a sound copy that a setting blocks', judged(notReady('gate_blocks')), 1, []],
    ['a valid copy without a verdict', unjudged({}), 0, []],
    ['a missing copy', unjudged({ look: { slots: [] } }), 1, ['orders']],
    ['a temporary copy', unjudged({ look: { slots: [aLogicalSlot({ temporary: true })] } }), 1, ['orders']],
    ['an invalidated copy', unjudged({ look: { slots: [aLogicalSlot({ walStatus: 'lost' })] } }), 1, ['orders']],
    ['a server that has never answered', unjudged({ local: { ...down(null), look: null } }), 1, ['orders']],
    ['a failed drill', judged(notReady('drill_failed'), unjudged({ look: { drills } })), 1, []],
    ['no failed drill', unjudged({ look: { drills: { kind: 'read', slots: new Map() } } }), 0, []],
    ['a failed drill of a dropped slot', unjudged({ look: { drills } }, aStatusWith({ logical: new Map() })), 0, []],
    [
      'a declared slot that is missing after a Patroni has led',
      unjudged({ config: aConfig(), look: { slots: [] } }, aStatus({ extras: null })),
      1,
      ['orders'],
    ],
  ])('count in its bid unless ready, and as missing unless usable: %s', (_title, view, unready, missing) => {
    expect(unreadySlots(view)).toBe(unready);
    expect([...missingSlots(view)]).toEqual(missing);
  });

  test('exclude it only under promotion_guard: require, and not from a manual failover', () => {
    const lacking = (view: View) => unfitBecause(judged(notReady('other'), view));
    expect(lacking(beta({}, { config: requiring }))).toEqual({
      code: 'lacks_data',
      cause: { code: 'slots_required', unready: 1 },
    });
    expect(lacking(beta())).toBeNull();
    expect(lacking(beta(manualFailover, { config: requiring }))).toBeNull();
    expect(unfitBecause(judged({ kind: 'ready' }, beta({}, { config: requiring })))).toBeNull();
  });
});

describe('L2.2: the lag', () => {
  const allowed = 1_048_576;
  const far = 0x5000n + 1_048_577n;
  const tooMuch = { code: 'lags', bytes: 1_048_577n, allowed };
  const hasAll = (slot: string) => new Map([[slot, { restartLsn: far, xmin: null, catalogXmin: null, active: true }]]);
  const member = (name: string, extras: Partial<MemberExtras>): Key<Member> =>
    memberKeyOf(name, { xlogLocation: far, extras: { ...aMember(name).extras!, ...extras } });
  const receiver = aStandbyLook().receiver!;
  const fromGamma = { receiver: { ...receiver, senderHost: 'gamma.test' } };

  /** The last poll here is older than a `status` in which the standby of this slot has all WAL. */
  function polledBefore(slot: string, members: ClusterKeys['members'], look: Pieces['look'] = {}): View {
    const status = aStatusWith({ physical: hasAll(slot) }, { optime: far });
    const keys = managedKeys({ status: aKey(status), members: new Map([...membersKey('alpha'), ...members]) });
    return remembering(status, managed('beta', { keys, look }));
  }

  test('may be exactly maximum_lag_on_failover', () => {
    expect(lacks(remembering(aStatus({ optime: far - 1n }), beta()))).toBeNull();
    expect(lacks(remembering(aStatus({ optime: far }), beta()))).toEqual(tooMuch);
  });

  test('does not count in a manual failover', () => {
    expect(lacks(remembering(aStatus({ optime: far }), beta(manualFailover)))).toBeNull();
  });

  test('cannot be judged without the configuration', () => {
    expect(lacks(beta({}, { view: { config: null } }))?.code).toBe('no_config');
  });

  test('does not make a streaming standby eligible before the keys are read', () => {
    const view = managed('beta');
    expect(lacks({ ...view, consul: { contact: { kind: 'never' }, keys: null } })?.code).toBe('sync_unreadable');
  });

  test('may be unknown only in synchronous mode', () => {
    const sync = aKey({ leader: 'alpha', standbys: ['beta'] });
    expect(lacks(beta({ status: null }))).toEqual({ code: 'lags', bytes: null, allowed });
    expect(lacks(beta({ status: null, sync }, { config: leadConfig({ synchronousMode: true }) }))).toBeNull();
  });

  test('uses the position that the leader has seen, only while the standby streams from it', () => {
    const members = membersKey('gamma');
    expect(lacks(polledBefore('beta', members))).toBeNull();
    expect(lacks(polledBefore('beta', members, { receiver: null }))).toEqual(tooMuch);
    expect(lacks(polledBefore('beta', members, fromGamma))).toEqual(tooMuch);
  });

  test('is measured along a cascade, only while the standby streams', () => {
    const members = new Map([
      ['beta', member('beta', { upstream: 'gamma' })],
      ['gamma', member('gamma', { physical: hasAll('beta') })],
    ]);
    expect(lacks(polledBefore('gamma', members, fromGamma))).toBeNull();
    expect(lacks(polledBefore('gamma', members, { receiver: null }))).toEqual(tooMuch);
  });

  test('still counts for a streaming standby that has taken the leader key', () => {
    const keys = managedKeys({ leader: aKey('beta', { modifyIndex: 50, session: sessionOf('beta') }) });
    expect(lacks(remembering(aStatus({ optime: far }), managed('beta', { keys })))).toEqual(tooMuch);
  });
});

describe('L2.8: a later timeline', () => {
  const forkedAt = (from: bigint | null, timeline: number | null = 2) => ({
    terms: aKey([aTerm(), aTerm({ term: 40, leader: 'gamma', timeline, from })]),
  });

  test('excludes a standby with WAL after the fork', () => {
    expect(lacks(beta(forkedAt(0x4fffn)))).toEqual({ code: 'superseded_wal', timeline: 1, end: 0x4fffn });
    expect(lacks(beta(forkedAt(0x5000n)))).toBeNull();
  });

  test('does not exclude a standby that is on it, nor one before it has begun', () => {
    expect(lacks(beta(forkedAt(0x4000n), { look: { timeline: 2 } }))).toBeNull();
    expect(lacks(beta(forkedAt(null, null)))).toBeNull();
  });

  test('is reported as unknown if the timeline here may be stale', () => {
    expect(lacks(beta(forkedAt(0x4000n), { look: { timelineMayBeStale: true } }))?.code).toBe('own_timeline_unknown');
  });

  test('excludes every standby on an older one with check_timeline', () => {
    const config = leadConfig({ checkTimeline: true });
    expect(lacks(beta(forkedAt(0x5000n), { config }))).toEqual({ code: 'old_timeline', timeline: 1, newest: 2 });
    expect(lacks(beta(forkedAt(0x5000n), { config, look: { timeline: 2 } }))).toBeNull();
  });
});

describe('a key in a newer format', () => {
  const newer = (format: StoredFormat) => ({ ...aKey<never>(null), newer: { format, place: format, version: 9 } });
  const slotHistory = newer('slotHistory');

  test('excludes every standby if a promotion must write it', () => {
    expect(unfitByFormat(beta({ terms: newer('terms'), ...manualFailover }))?.code).toBe('needs_newer_agent');
  });

  test('otherwise admits only the last leader and a manual failover', () => {
    expect(codeOf(beta({ slotHistory }))).toBe('needs_newer_agent');
    expect(unfitByFormat(beta({ slotHistory, ...manualFailover }))).toBeNull();
    expect(unfitByFormat(beta({ slotHistory, terms: aKey([aTerm({ leader: 'beta' })]) }))).toBeNull();
  });
});
