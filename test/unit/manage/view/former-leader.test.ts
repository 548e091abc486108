import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Key, Member } from '../../../../src/domain/cluster.ts';
import { noLease, type SeenLease } from '../../../../src/domain/lease.ts';
import { noFailsafe } from '../../../../src/manage/view/failsafe.ts';
import {
  formerLeaderLives,
  formerServerToAsk,
  isForced,
  isNamesakeOfHolder,
} from '../../../../src/manage/view/former-leader.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aRequest,
  aTerm,
  bidding,
  leadConfig,
  type LeadPieces,
  managed,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
  withLead,
} from '../../../support/lead.ts';
import { aKey, aMember, aStandbyLook, aStatus, nowMs, systemIdentifier } from '../../../support/turns.ts';

/** How the situation differs from this one: `alpha` and its stream have been gone for a minute. Its lease lasts ten seconds. */
interface Change {
  readonly keys?: Partial<ClusterKeys>;
  readonly lead?: LeadPieces;
  readonly config?: View['config'];
  readonly look?: Partial<NonNullable<View['local']['look']>>;
}

const usual = managed('beta', {
  keys: vacantKeys(),
  look: { receiver: null },
  lead: { vacant: { sinceMs: nowMs - 60_000 } },
});

function changed(view: View, { keys, lead = {}, config = view.config, look }: Change): View {
  const consul = { ...view.consul, keys: { ...view.consul.keys!, ...keys } };
  const local = { ...view.local, look: { ...view.local.look!, ...look } };
  return withLead({ ...view, config, consul, local }, lead);
}

const beta = (...changes: readonly Change[]): View => changes.reduce(changed, usual);
const obstacle = (...changes: readonly Change[]) => formerLeaderLives(beta(...changes))?.code;

const withMember = (name: string, key: Key<Member>): Change => ({
  keys: { members: new Map(membersKey('beta')).set(name, key) },
});
const vacantFor = (ms: number): Change => ({ lead: { vacant: { sinceMs: nowMs - ms } } });
const resumedAgo = (ms: number): Change => ({ lead: { vacant: { pausedUntilMs: nowMs - ms } } });
const answeredAgo = (ms: number): Change => ({ lead: { vacant: { formerPrimaryAtMs: nowMs - ms } } });
const ledBy = (name: string): Change => ({
  keys: { terms: aKey([aTerm({ leader: name })]) },
  lead: { lastLeader: { name, term, isPatroni: false } },
});
const unfenced = (leader: string): Change => ({
  lead: { unfenced: { leader, dataTerm: term, index: 100, isObsolete: false } },
});
const seeing = (seen: SeenLease): Change => ({ lead: { lease: { ...noLease, seen } } });
const uncertainLease = (leader: string | null, forMs = 1): Change =>
  seeing({ kind: 'uncertain', leader, longest: { fromMs: nowMs, forMs } });

const receiver = aStandbyLook().receiver!;
const streaming: Change = { look: { receiver } };
const streamingFromGamma: Change = {
  ...withMember('gamma', memberKeyOf('gamma')),
  look: { receiver: { ...receiver, senderHost: 'gamma.test' } },
};
const paused: Change = { config: leadConfig({}, { pause: true }), lead: { vacant: { pausedUntilMs: Infinity } } };
const manualFailover: Change = { keys: { failover: aRequest({ leader: null }) } };
const forcedFailover: Change = { keys: { failover: aRequest({ leader: null, force: true }) } };
const afterPatroni: Change = { lead: { lastLeader: { name: 'alpha', term, isPatroni: true } } };
const newAgent: Change = { lead: { lastLeader: null } };
const emptyConsul: Change = { keys: { terms: null, status: null } };
const evicted: Change = { keys: { lease: aKey({ state: 'evicted', term } as const) } };
const synchronous: Change = { config: leadConfig({ synchronousMode: true }) };
const quorum: Change = {
  ...synchronous,
  keys: { sync: aKey({ leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1 }) },
};
const standbyCluster: Change = {
  config: leadConfig({
    standbyCluster: {
      host: 'remote.test',
      port: 5432,
      primarySlotName: null,
      followSlots: false,
      recovery: {},
      createReplicaMethods: [],
    },
  }),
};

test('a former leader that is gone with its stream is no obstacle', () => {
  expect(obstacle(vacantFor(0))).toBeUndefined();
});

describe('L8: a former leader whose agent may be alive', () => {
  const alpha = memberKeyOf('alpha');
  const starting = (name: string): Change => {
    const candidacy = { unfit: 'its server is down', unfitCode: 'server_down' };
    return withMember(name, memberKeyOf(name, { extras: { ...aMember(name).extras!, candidacy } }));
  };

  test('is awaited until it makes a bid in this election', () => {
    expect(obstacle(withMember('alpha', alpha))).toBe('former_may_write');
    expect(obstacle(withMember('alpha', alpha), newAgent)).toBe('former_may_write');
    expect(obstacle(withMember('alpha', { ...alpha, value: null }))).toBe('former_may_write');
    expect(obstacle(withMember('alpha', bidding('alpha', { after: term - 1 })))).toBe('former_may_write');
    expect(obstacle(withMember('alpha', bidding('alpha')))).toBeUndefined();
  });

  test('is not awaited once its session has ended', () => {
    expect(obstacle(withMember('alpha', { ...alpha, session: null }))).toBeUndefined();
  });

  test('is reported as starting while its server is down', () => {
    expect(obstacle(starting('alpha'))).toBe('former_starts');
  });

  test('does not wait for itself', () => {
    expect(obstacle(ledBy('beta'), starting('beta'), unfenced('beta'))).toBeUndefined();
  });

  test('L8.7: under Patroni is awaited only while its server is a primary', () => {
    const patroni = (state: string): Change => withMember('alpha', memberKeyOf('alpha', { extras: null, state }));
    expect(obstacle(patroni('running'))).toBe('patroni_is_primary');
    expect(obstacle(patroni('stopped'))).toBeUndefined();
  });

  test('is never the Patroni that this agent has replaced', () => {
    expect(obstacle(withMember('beta', memberKeyOf('beta', { extras: null, role: 'primary' })))).toBeUndefined();
  });

  test('is any primary of this cluster if Consul has no record of a leader', () => {
    const foreign = memberKeyOf('alpha', { extras: { ...alpha.value!.extras!, systemIdentifier: '1' } });
    expect(obstacle(emptyConsul, newAgent, withMember('alpha', alpha))).toBe('former_may_write');
    expect(obstacle(emptyConsul, newAgent, withMember('alpha', foreign))).toBeUndefined();
    expect(obstacle(emptyConsul, newAgent, paused)).toBeUndefined();
  });

  test('is unknown before the keys are read', () => {
    const unread = beta(newAgent);
    expect(formerLeaderLives({ ...unread, consul: { ...unread.consul, keys: null } })).toBeNull();
  });
});

describe('L10: an unfenced former leader', () => {
  test('is awaited until it makes a bid, or an operator overrules that', () => {
    expect(obstacle(unfenced('alpha'))).toBe('former_unfenced');
    expect(obstacle(unfenced('alpha'), withMember('alpha', bidding('alpha')))).toBeUndefined();
    expect(obstacle(unfenced('alpha'), forcedFailover)).toBeUndefined();
  });

  const configAt = (modifyIndex: number): Change => ({ keys: { config: aKey(leadConfig({}), { modifyIndex }) } });
  const requestIndex = aRequest().modifyIndex;

  test.each<[string, readonly Change[], boolean]>([
    ['a forced failover in a pause', [forcedFailover, paused], true],
    ['a failover that was requested after the resume', [manualFailover, configAt(requestIndex - 1)], true],
    ['a failover that was not requested after the resume', [manualFailover, configAt(requestIndex)], false],
    ['a plain failover in a pause', [manualFailover, paused], false],
    ['a forced switchover', [{ keys: { failover: aRequest({ force: true }) } }], false],
    ['no request', [], false],
  ])('is overruled only by a failover that is forced or follows the resume: %s', (_title, changes, isOverruled) =>
    expect(isForced(beta(...changes))).toBe(isOverruled),
  );
});

describe('L16: an extended lease', () => {
  const extended = (leader: string, leaseTerm: number): Change =>
    seeing({
      kind: 'extended',
      terms: {
        leader,
        term: leaseTerm,
        shortMs: 3_000,
        longMs: 30_000,
        marginMs: 0,
        witnesses: [],
        sessions: null,
        configIndex: 0,
      },
      beatAtMs: nowMs,
      silentSinceMs: nowMs,
      contactAtMs: nowMs,
      hasConsented: false,
    });
  const deposedIn = (ended: number): Change => ({ lead: { deposed: { term: ended, why: 'key' } } });
  const wroteIn = (recordedTerm: number): Change => ({ lead: { data: { recordedTerm } } });

  test('is awaited until it ends, or its holder makes a bid', () => {
    expect(obstacle(uncertainLease('alpha'))).toBe('former_lease_lasts');
    expect(obstacle(uncertainLease('alpha', 0))).toBeUndefined();
    expect(obstacle(uncertainLease('alpha'), withMember('alpha', bidding('alpha')))).toBeUndefined();
  });

  test('is that of its holder, even if this member has missed that term', () => {
    const view = beta(extended('gamma', 40), withMember('alpha', bidding('alpha')));
    expect(formerLeaderLives(view)).toEqual({ code: 'former_lease_lasts', leader: 'gamma' });
  });

  test('with an unknown holder is that of the last leader, if there was one', () => {
    expect(formerLeaderLives(beta(uncertainLease(null)))).toEqual({ code: 'former_lease_lasts', leader: 'alpha' });
    expect(obstacle(uncertainLease(null), emptyConsul, newAgent)).toBeUndefined();
  });

  test('is awaited by a namesake of its holder, but not by the holder', () => {
    expect(obstacle(ledBy('beta'), extended('beta', term))).toBe('former_lease_lasts');
    expect(obstacle(ledBy('beta'), extended('beta', term), deposedIn(term))).toBeUndefined();
  });

  test.each<[string, readonly Change[], boolean]>([
    ['of another member', [extended('alpha', 40)], false],
    ['of a term that this agent has led in', [extended('beta', 40), deposedIn(40)], false],
    ['of a term that this data was written in', [extended('beta', 40), wroteIn(40)], false],
    ['of a later term', [extended('beta', 40), deposedIn(term), wroteIn(term)], true],
    ['that is unreadable, after this agent has led last', [uncertainLease('beta'), deposedIn(term)], false],
    ['that is unreadable, after a later term', [uncertainLease('beta'), deposedIn(term - 1)], true],
  ])(
    'belongs to a namesake only if neither this agent nor this data held it: one %s',
    (_title, changes, isNamesake) => {
      expect(isNamesakeOfHolder(beta(...changes))).toBe(isNamesake);
    },
  );
});

describe('a former leader without a member key', () => {
  test('is awaited for a lease after Consul was restored', () => {
    const restoredAgo = (ms: number): View => ({
      ...usual,
      memory: { ...usual.memory, restored: { atMs: nowMs - ms, lock: null, versions: new Map() } },
    });
    expect(formerLeaderLives(restoredAgo(9_999))?.code).toBe('former_may_write_restored');
    expect(formerLeaderLives(restoredAgo(10_000))).toBeNull();
  });

  test('is awaited for a lease after Consul has lost the record of it', () => {
    const recordedAgo = (ms: number): Change => ({ lead: { lastRecord: { keys: vacantKeys(), untilMs: nowMs - ms } } });
    expect(obstacle(emptyConsul, recordedAgo(9_999))).toBe('former_lease_lasts');
    expect(obstacle(emptyConsul, recordedAgo(10_000))).toBeUndefined();
    expect(obstacle(emptyConsul)).toBeUndefined();
    expect(obstacle(recordedAgo(0))).toBeUndefined();
  });

  test('is awaited by a restarted agent, which may have agreed to it in failsafe mode', () => {
    const keys = { failsafe: aKey(new Map([['alpha', 'http://alpha.test:8008/patroni']])) };
    expect(obstacle({ keys, lead: { failsafe: noFailsafe(nowMs) } })).toBe('failsafe_may_have_agreed');
  });

  test('is replaced in a pause only by force', () => {
    expect(obstacle(paused, manualFailover)).toBe('former_may_write_paused');
    expect(obstacle(paused, forcedFailover)).toBeUndefined();
  });

  test('L8.5: has a lease to learn of a resume', () => {
    expect(obstacle(resumedAgo(9_999))).toBe('former_may_miss_resume');
    expect(obstacle(resumedAgo(10_000))).toBeUndefined();
  });
});

describe('a stream from the former leader', () => {
  const patronisStatus: Change = { keys: { status: aKey(aStatus({ extras: null })) } };

  test.each<[string, readonly Change[], string]>([
    ['during its lease', [vacantFor(9_999)], 'former_streams'],
    ['after a pause', [resumedAgo(60_000)], 'former_streams'],
    ['after a pause with quorum commit', [resumedAgo(60_000), quorum], 'former_streams'],
    ['if it is unfenced, even in a forced failover', [unfenced('alpha'), forcedFailover], 'former_streams'],
    ['if its Patroni is dead', [afterPatroni], 'former_streams_without_patroni'],
    ['if a Patroni wrote the last status', [newAgent, patronisStatus], 'former_streams_without_patroni'],
    ['of a Patroni, whatever the lease key says', [afterPatroni, evicted], 'former_streams_without_patroni'],
    ['of a Patroni in synchronous mode, during its lease', [afterPatroni, synchronous, vacantFor(0)], 'former_streams'],
  ])('blocks the election %s', (_title, changes, code) => expect(obstacle(streaming, ...changes)).toBe(code));

  test.each<[string, readonly Change[]]>([
    ['after its lease', [vacantFor(10_000)]],
    ['after its lease, for a new agent', [newAgent]],
    ['after its lease with quorum commit', [quorum]],
    ['after its eviction', [vacantFor(0), evicted]],
    ['after a pause in synchronous mode', [resumedAgo(60_000), synchronous]],
    ['of a Patroni in a standby cluster', [newAgent, patronisStatus, standbyCluster]],
    ['if the stream comes from another standby', [vacantFor(0), streamingFromGamma]],
  ])('does not block it %s', (_title, changes) => expect(obstacle(streaming, ...changes)).toBeUndefined());
});

describe('L8.12: a former leader whose server answers as a primary', () => {
  test.each<[string, readonly Change[]]>([
    ['for ten seconds after the answer', [answeredAgo(9_999)]],
    ['even after its eviction', [evicted]],
    ['even by force or in synchronous mode, if its lease should have stopped it', [forcedFailover, synchronous]],
    ['after a pause', [resumedAgo(60_000)]],
    ['after a pause, even by force', [resumedAgo(60_000), forcedFailover]],
  ])('is not replaced %s', (_title, changes) => expect(obstacle(answeredAgo(0), ...changes)).toBe('former_is_primary'));

  test.each<[string, readonly Change[]]>([
    ['ten seconds after the answer', [answeredAgo(10_000)]],
    ['after a pause in synchronous mode', [resumedAgo(60_000), synchronous]],
  ])('is replaced %s', (_title, changes) => expect(obstacle(answeredAgo(0), ...changes)).toBeUndefined());
});

describe('the server of the former leader', () => {
  const listed: Change = {
    keys: { roster: aKey(new Map([['alpha', { connUrl: 'postgres://listed.test:5433/db', lastSeenWallMs: null }]])) },
  };

  test('is asked at its address in the roster, or else as the upstream of this standby', () => {
    expect(formerServerToAsk(beta(listed))?.address).toMatchObject({ host: 'listed.test', port: 5433 });
    expect(formerServerToAsk(beta())).toEqual({ address: { host: 'alpha.test', port: 5432 }, systemIdentifier });
  });

  test.each<[string, readonly Change[]]>([
    ['while there is a leader', [{ lead: { vacant: null } }]],
    ['by a primary', [listed, { look: { role: 'primary' } }]],
    ['if there has been no leader', [emptyConsul, newAgent]],
    ['by that leader itself', [ledBy('beta'), { keys: { members: new Map() } }]],
    ['while its agent is alive', [withMember('alpha', memberKeyOf('alpha'))]],
    ['in a standby cluster', [standbyCluster]],
    ['at the address of another upstream', [streamingFromGamma]],
  ])('is not asked %s', (_title, changes) => expect(formerServerToAsk(beta(...changes))).toBeNull());
});
