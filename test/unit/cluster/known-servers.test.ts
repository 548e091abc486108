import { describe, expect, test } from 'vitest';
import { type AskedServer, rankingIn, serversIn } from '../../../src/cluster/known-servers.ts';
import type { KnownServer } from '../../../src/cluster/ranking.ts';
import { everything } from '../../../src/cluster/standby-position.ts';
import type { ClusterKeys, Key, Member, MemberExtras, StatusExtras } from '../../../src/domain/cluster.ts';
import { noTags, type StandbyClusterConfig } from '../../../src/domain/config.ts';
import type { Tenure } from '../../../src/domain/records.ts';
import type { Heard, StoppedData } from '../../../src/domain/server-evidence.ts';
import type { Verdict } from '../../../src/domain/slot.ts';
import { aBid, aTerm, leadConfig } from '../../support/lead.ts';
import { aKey, aMember, aStatus, sessionOf, someKeys, systemIdentifier } from '../../support/turns.ts';

type Facts = Partial<KnownServer>;
type Members = Readonly<Record<string, Key<Member>>>;

const end = 0x5000n;
const endAt = (position: bigint, timeline = 1): Facts => ({ end: { timeline, position } });
const orders = (verdict: Verdict): Member['slots'] =>
  new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: 0x3000n }]]);
const ready = orders({ kind: 'ready' });
const unready = orders({ kind: 'not_ready', reason: { code: 'not_here', cause: null } });
const nofailover = { ...noTags, nofailover: true };

const ledBy = (name: string): Partial<ClusterKeys> => ({
  leader: aKey(name, { modifyIndex: 30, session: sessionOf(name) }),
});
const history = (...tenures: readonly (readonly [string, number])[]): Partial<ClusterKeys> => ({
  leaderHistory: aKey(tenures.map(([leader, timeline]) => ({ leader, timeline }) as Tenure)),
});
const published = (extras: Partial<StatusExtras>): Partial<ClusterKeys> => ({
  status: aKey(aStatus({ extras: { ...aStatus().extras!, ...extras } })),
});
const standbyCluster = { config: aKey(leadConfig({ standbyCluster: { host: 'far.test' } as StandbyClusterConfig })) };
const ordersIsLost = published({
  logical: new Map(),
  lost: new Map([['orders', { from: 0x3000n, why: 'it is missing', atWallMs: 0 }]]),
});

function keyOf(member: Member, extras: Partial<MemberExtras>): Key<Member> {
  return aKey({ ...member, extras: { ...member.extras!, ...extras } }, { session: 'session' });
}

const primary = (over: Partial<Member> = {}, extras: Partial<MemberExtras> = {}): Key<Member> =>
  keyOf(aMember('alpha', over), extras);

/** A standby whose stream has ended. */
const standby = (over: Partial<Member> = {}, extras: Partial<MemberExtras> = {}): Key<Member> =>
  keyOf(aMember('beta', { replicationState: null, slots: new Map(), lastSlots: ready, ...over }), extras);

const streaming = (upstream: string | null, over: Partial<Member> = {}): Key<Member> =>
  standby({ replicationState: 'streaming', ...over }, { upstream });

const hearing = (heard: Heard, name = 'alpha'): Key<Member> => standby({}, { heard: new Map([[name, heard]]) });

/** A stopped server whose agent has read its data. */
const stopped = (data: Partial<StoppedData> = {}, over: Partial<Member> = {}): Key<Member> =>
  primary(
    { state: 'stopped', ...over },
    { stoppedData: { role: 'primary', systemIdentifier, timeline: 1, end, ...data } },
  );

const expired = (key: Key<Member>): Key<Member> => ({ ...key, session: null });
const unreadable = aKey<Member>(null, { session: 'session', problem: 'it is not JSON' });

/** There is no leader, and `alpha` was the last one. */
function keysOf(members: Members, over: Partial<ClusterKeys> = {}): ClusterKeys {
  return someKeys({ leader: null, members: new Map(Object.entries(members)), ...history(['alpha', 1]), ...over });
}

function known(name: string, members: Members, over: Partial<ClusterKeys> = {}): KnownServer | undefined {
  return serversIn(keysOf(members, over)).find((server) => server.name === name);
}

const noSign: Facts = { state: 'unknown', shownBy: null, role: null };
const sendsWal: Facts = { state: 'running', shownBy: 'stream', role: 'primary' };
const runsAs = (role: KnownServer['role'], shownBy: KnownServer['shownBy']): Facts => ({
  state: 'running',
  shownBy,
  role,
});

describe('the servers are', () => {
  const namesIn = (keys: ClusterKeys): readonly string[] =>
    serversIn(keys).map(({ name, isMember }) => (isMember ? name : `${name} (no member)`));

  test('the members with a key, the missing ones, the last leader, and any address that was asked', () => {
    const roster = aKey(new Map([['gamma', { connUrl: null, lastSeenWallMs: null }]]));
    const keys = keysOf({ beta: hearing('none', '10.0.0.1:5432') }, { roster });
    expect(namesIn(keys)).toEqual(['beta', 'gamma', 'alpha', '10.0.0.1:5432 (no member)']);
  });

  test('only those with a key if Consul has no other record', () => {
    expect(namesIn(keysOf({ beta: standby() }, { leaderHistory: null }))).toEqual(['beta']);
  });

  test('without a member whose data directory is empty', () => {
    const alpha = stopped({ role: null, timeline: null, end: null });
    expect(namesIn(keysOf({ alpha, beta: standby() }))).toEqual(['beta']);
  });
});

describe('of a server without an agent', () => {
  test.each<[string, Members]>([
    ['is missing', {}],
    ['has no session', { alpha: expired(primary()) }],
    ['is unreadable', { alpha: unreadable }],
  ])('nothing is known if its key %s', (_what, members) => {
    expect(known('alpha', members)).toMatchObject({
      ...noSign,
      hasAgent: false,
      end: null,
      isSuperseded: false,
      mayLackCommits: false,
      obstacle: 'its agent is not running',
    });
  });

  test.each<[Heard, Heard, Facts]>([
    ['primary', 'standby', runsAs('primary', 'answer')],
    ['standby', 'wal', runsAs('standby', 'answer')],
    ['wal', 'error', sendsWal],
    ['error', 'none', runsAs(null, 'answer')],
    ['none', 'none', noSign],
  ])('the evidence "%s" counts, whether "%s" is reported before or after it', (strong, weak, facts) => {
    expect(known('alpha', { beta: hearing(strong), gamma: hearing(weak) })).toMatchObject(facts);
    expect(known('alpha', { beta: hearing(weak), gamma: hearing(strong) })).toMatchObject(facts);
  });

  test.each<[string, Key<Member>, Partial<ClusterKeys>]>([
    ['by an agent that is gone', expired(hearing('primary')), {}],
    ['before another member became the leader', hearing('primary'), ledBy('gamma')],
    ['in a standby cluster', hearing('primary'), standbyCluster],
  ])('what was heard %s does not count', (_when, beta, over) => {
    expect(known('alpha', { alpha: expired(primary()), beta }, over)).toMatchObject(noSign);
  });
});

describe('a stream whose sender has not been asked', () => {
  const unnamed = 'the upstream server';

  test.each<[string, Members, Partial<ClusterKeys>, readonly string[]]>([
    ['comes from the upstream that the standby names', { beta: streaming('gamma') }, {}, ['gamma']],
    ['or else from the last leader', { beta: streaming(null) }, {}, ['alpha']],
    ['also if its key has outlived its session', { alpha: expired(primary()), beta: streaming(null) }, {}, ['alpha']],
    ['or from another server, if that leader has an agent', { alpha: stopped(), beta: streaming(null) }, {}, [unnamed]],
    ['or if no leader is on record', { beta: streaming(null) }, { leaderHistory: null }, [unnamed]],
    ["does not overrule its sender's agent", { alpha: stopped(), beta: streaming('alpha') }, {}, []],
    ['counts if the key of its sender is unreadable', { alpha: unreadable, beta: streaming('alpha') }, {}, ['alpha']],
    ['shows nothing once it has ended', { beta: standby() }, {}, []],
  ])('%s', (_rule, members, over, names) => {
    const senders = serversIn(keysOf(members, over)).filter(({ shownBy }) => shownBy === 'stream');
    expect(senders.map(({ name }) => name)).toEqual(names);
  });
});

describe('a key that shows a standby', () => {
  const follower = streaming('gamma', { timeline: 2 });

  test('is outdated if another standby streams a later timeline from that server', () => {
    expect(known('gamma', { gamma: standby(), beta: follower, delta: standby() })).toMatchObject(sendsWal);
  });

  test.each<[string, Members, Partial<ClusterKeys>]>([
    ['there is a leader', {}, ledBy('alpha')],
    ['this is a standby cluster', {}, standbyCluster],
    ['it streams too', { gamma: streaming('alpha') }, {}],
    ['its timeline is unknown', { gamma: standby({ timeline: null }) }, {}],
    ['the follower has the same timeline', { beta: streaming('gamma') }, {}],
    ["the follower's timeline is unknown", { beta: streaming('gamma', { timeline: null }) }, {}],
    ['the follower streams from another server', { beta: streaming('alpha', { timeline: 2 }) }, {}],
    ["the follower's stream has ended", { beta: standby({ timeline: 2 }, { upstream: 'gamma' }) }, {}],
    ["the follower's agent is gone", { beta: expired(follower) }, {}],
  ])('is believed if %s', (_when, members, over) => {
    const gamma = known('gamma', { gamma: standby(), beta: follower, ...members }, over);
    expect(gamma).toMatchObject(runsAs('standby', 'agent'));
  });

  test('is the only kind that such a stream overrules', () => {
    expect(known('gamma', { gamma: primary(), beta: follower })).toMatchObject(runsAs('primary', 'agent'));
  });
});

describe('by its own key', () => {
  const newAgent = primary({ role: 'uninitialized', state: 'unknown' });

  test.each<[string, string, Key<Member>, Facts]>([
    ['a primary runs', 'gamma', primary(), { ...runsAs('primary', 'agent'), hasAgent: true, isSuperseded: false }],
    ['a primary that shuts down still runs', 'gamma', primary({ state: 'stopping' }), runsAs('primary', 'agent')],
    ['a standby runs', 'gamma', standby(), { ...runsAs('standby', 'agent'), ...endAt(end), obstacle: null }],
    [
      'a standby that starts has not shown its data',
      'alpha',
      standby({ state: 'starting' }),
      { state: 'unknown', role: 'standby', end: null, obstacle: 'its server is not running (starting)' },
    ],
    ['the last leader may be a primary while its role is unknown', 'alpha', newAgent, runsAs(null, 'agent')],
    ['another member of unknown role is not taken for a primary', 'gamma', newAgent, noSign],
    ['a running server is a standby only if its key says so', 'gamma', primary({ role: 'demoted' }), noSign],
  ])('%s', (_rule, name, key, facts) => {
    expect(known(name, { [name]: key })).toMatchObject(facts);
  });

  test('the holder of the leader key counts as the primary before its key says so', () => {
    expect(known('beta', { beta: standby() }, ledBy('beta'))).toMatchObject(runsAs('primary', 'agent'));
  });

  test('a primary on an older timeline is superseded, but runs', () => {
    const alpha = known('alpha', { alpha: primary({}, { problems: ['older_timeline'] }) });
    expect(alpha).toMatchObject({ state: 'running', isSuperseded: true });
  });

  test("a Patroni's primary is not superseded for lack of a report", () => {
    const alpha = aKey(aMember('alpha', { extras: null }), { session: 'session' });
    expect(known('alpha', { alpha })).toMatchObject({ state: 'running', isSuperseded: false, consumerProblems: [] });
  });

  test('a primary beside one with a later timeline is not shown to run, until its agent reports the conflict', () => {
    const beta = primary({ timeline: 2 });
    const outrun: Facts = { state: 'unknown', isSuperseded: true, obstacle: 'another member was promoted' };
    expect(known('alpha', { alpha: primary(), beta })).toMatchObject(outrun);
    expect(known('beta', { alpha: primary(), beta })).toMatchObject({ state: 'running', isSuperseded: false });
    expect(known('alpha', { alpha: primary({}, { problems: ['two_primaries'] }), beta })?.state).toBe('running');
  });

  test('in synchronous mode, only an unlisted standby may lack commits', () => {
    const members = { beta: standby(), gamma: standby() };
    const config = aKey(leadConfig({ synchronousMode: true }));
    const sync = aKey({ leader: 'alpha', standbys: ['gamma'] });
    expect(known('beta', members, { config, sync })?.mayLackCommits).toBe(true);
    expect(known('gamma', members, { config, sync })?.mayLackCommits).toBe(false);
  });
});

describe('with ha: manage', () => {
  const terms = aKey([aTerm()]);
  const candidacy = { unfit: null };

  test.each<[string, Facts]>([
    ['running', runsAs('primary', 'agent')],
    ['starting', { state: 'stopped', role: 'standby' }],
    ['stopped', { state: 'stopped', role: 'standby' }],
  ])('a former primary counts as one only while it runs: %s', (state, facts) => {
    expect(known('alpha', { alpha: primary({ state }, { candidacy }) }, { terms })).toMatchObject(facts);
  });

  test("a standby's position is that of its bid", () => {
    const beta = standby({}, { bid: aBid({ position: 0x6000n }) });
    expect(known('beta', { beta }, { terms })).toMatchObject(endAt(0x6000n));
  });

  test('a standby whose replay is delayed comes after its equals', () => {
    const beta = standby({}, { bid: aBid({ replay: 'paused' }) });
    const gamma = standby({}, { bid: aBid() });
    expect(rankingIn(keysOf({ beta, gamma }, { terms })).order.map(({ name }) => name)).toEqual(['gamma', 'beta']);
  });
});

test('the later timeline decides between two primaries, unless the cluster has a lease', () => {
  const apart = { alpha: primary({}, { problems: ['two_primaries'] }), beta: primary({ timeline: 2 }) };
  expect(rankingIn(keysOf(apart)).answer).toMatchObject({ server: { name: 'beta' } });
  expect(rankingIn(keysOf(apart, { terms: aKey([aTerm()]) })).answer).toMatchObject({ server: null });
});

describe('a running standby', () => {
  test('that streams from a leader will have all its WAL, and otherwise has what its key says', () => {
    const members = { alpha: primary(), beta: streaming('alpha') };
    expect(known('beta', members, ledBy('alpha'))).toMatchObject(endAt(everything));
    expect(known('beta', members)).toMatchObject(endAt(end));
  });

  test('is on its own timeline, or on the first if that is unknown', () => {
    expect(known('beta', { beta: standby({ timeline: 3 }) })).toMatchObject(endAt(end, 3));
    expect(known('beta', { beta: standby({ timeline: null }) })).toMatchObject(endAt(end, 1));
  });

  test.each<[string, Facts]>([
    ['diverged', { isSuperseded: true, consumerProblems: [] }],
    ['system_identifier', { isSuperseded: true, consumerProblems: [] }],
    ['output_plugin_missing', { isSuperseded: false, consumerProblems: ['output_plugin_missing'], obstacle: null }],
  ])('with the problem %s is judged by it', (problem, facts) => {
    expect(known('beta', { beta: standby({}, { problems: [problem] }) })).toMatchObject(facts);
  });

  test('has its own obstacle, not that of another standby', () => {
    const members = { beta: standby({ tags: nofailover }), gamma: standby() };
    expect(known('beta', members)?.obstacle).toContain('nofailover');
    expect(known('gamma', members)?.obstacle).toBeNull();
  });

  const lastCopy = orders({ kind: 'orphan', reason: { code: 'last_copy' } });
  const unprotected = published({ unprotected: new Map([['audit', 0x3000n]]) });

  test.each<[string, number, Key<Member>, Partial<ClusterKeys>]>([
    ['a copy that was ready', 0, standby(), {}],
    ['a copy that was not ready', 1, standby({ lastSlots: unready }), {}],
    ['an unready copy that is known to exist', 0.5, standby({ lastSlots: unready }, { absentSlots: 0 }), {}],
    ['a copy that is known to be absent', 1, standby({ lastSlots: unready }, { absentSlots: 1 }), {}],
    ['an unready copy under a leader', 1, standby({ slots: unready }, { absentSlots: 0 }), ledBy('alpha')],
    ['a slot that no standby has', 1, standby(), unprotected],
    ['a lost slot', 1, standby({ lastSlots: new Map() }), ordersIsLost],
    ['a lost slot of which it has the last copy', 0, standby({ lastSlots: lastCopy }), ordersIsLost],
  ])('counts %s as a risk of %d', (_what, risk, beta, over) => {
    expect(known('beta', { beta }, over)?.slotRisk).toBe(risk);
  });
});

describe('a stopped server whose data was read', () => {
  const usable: Facts = { state: 'stopped', isSuperseded: false, obstacle: null };
  const unusable: Facts = { end: null, isSuperseded: false, obstacle: 'its server is not running (stopped)' };
  const foreign: Facts = { end: null, isSuperseded: true, obstacle: 'it belongs to another cluster' };
  const leftBehind: Facts = { isSuperseded: true, obstacle: 'the cluster has continued without its data' };
  const tagged = { tags: nofailover };

  test.each<[string, Key<Member>, Facts]>([
    ['has the slots if it was the primary', stopped(), { ...usable, ...endAt(end), role: 'primary', slotRisk: 0 }],
    ['is not known to have them as a standby', stopped({ role: 'standby' }), { ...usable, slotRisk: 1 }],
    ['is judged by that data, not by its last poll', stopped({ timeline: 2, end: 0x4000n }), endAt(0x4000n, 2)],
    ['is not started if its timeline is unknown', stopped({ timeline: null }), unusable],
    ['is not started if the end of its WAL is unknown', stopped({ end: null }), unusable],
    ['is not started with the data of another cluster', stopped({ systemIdentifier: '1' }), foreign],
    ['is not foreign because its identifier is unknown', stopped({ systemIdentifier: null }), usable],
    ['may start as the primary despite nofailover', stopped({}, tagged), usable],
    ['is no candidate with nofailover', stopped({ role: 'standby' }, tagged), { obstacle: 'it is tagged nofailover' }],
  ])('%s', (_rule, alpha, facts) => {
    expect(known('alpha', { alpha })).toMatchObject(facts);
  });

  test.each([null, aKey('')])("is not foreign while the cluster's identifier is unknown", (initialize) => {
    expect(known('alpha', { alpha: stopped() }, { initialize })).toMatchObject(usable);
  });

  test.each<[string, Partial<StoppedData>, Partial<ClusterKeys>, Facts]>([
    ['is superseded by a later published timeline', {}, published({ timeline: 2 }), leftBehind],
    ['is superseded by a later leader on its timeline', {}, history(['alpha', 1], ['beta', 1]), leftBehind],
    ['is not superseded as a standby', { role: 'standby' }, published({ timeline: 2 }), usable],
    ['is not superseded if promoted again since', { timeline: 3 }, history(['alpha', 1], ['beta', 2]), usable],
    ['is not superseded if it has never led', {}, history(['beta', 1]), usable],
    ['is not superseded without any record', {}, { status: null, leaderHistory: null }, usable],
  ])('%s', (_rule, data, over, facts) => {
    expect(known('alpha', { alpha: stopped(data) }, over)).toMatchObject(facts);
  });
});

describe('a stopped server whose data was not read', () => {
  test.each<[Member['role'], Facts]>([
    ['primary', { role: 'primary', ...endAt(end), obstacle: null }],
    ['demoted', { role: 'primary', ...endAt(end), obstacle: null }],
    ['replica', { role: 'standby', end: null }],
    ['uninitialized', { role: null, end: null }],
  ])('has a position only if it was a primary: %s', (role, facts) => {
    expect(known('alpha', { alpha: primary({ state: 'stopped', role }) })).toMatchObject(facts);
  });

  test.each<[string, bigint | null, Partial<ClusterKeys>, Facts]>([
    ['reaches as far as it has published as the leader', 0x4000n, {}, endAt(end)],
    ['or as its key says, if that is further', 0x6000n, {}, endAt(0x6000n)],
    ['or if nothing was published', 0x4000n, { status: null }, endAt(0x4000n)],
    ['is not credited with what another leader has published', 0x4000n, history(['beta', 1]), endAt(0x4000n)],
    ['has no position if its key has none', null, {}, { end: null }],
  ])('%s', (_rule, xlogLocation, over, facts) => {
    expect(known('alpha', { alpha: primary({ state: 'stopped', xlogLocation }) }, over)).toMatchObject(facts);
  });

  test('is not excluded by nofailover while its role is unknown', () => {
    const alpha = primary({ state: 'stopped', role: 'uninitialized', tags: nofailover });
    expect(known('alpha', { alpha })?.obstacle).toBe('its server is not running (stopped)');
  });
});

describe('when a command has asked the servers', () => {
  const asPrimary: AskedServer = { kind: 'primary', systemIdentifier };
  const asStandby: AskedServer = { kind: 'standby', systemIdentifier, position: 0x6000n };
  const none: AskedServer = { kind: 'none' };
  const answeredStandby: Facts = { ...runsAs('standby', 'answer'), ...endAt(0x6000n), obstacle: null };

  function asked(members: Members, answer: AskedServer | null, over: Partial<ClusterKeys> = {}): KnownServer {
    const answers = new Map(answer === null ? [] : [['alpha', answer] as const]);
    return serversIn(keysOf(members, over), answers).find(({ name }) => name === 'alpha')!;
  }

  test.each<[string, Key<Member>, AskedServer | null, Facts]>([
    ["a primary's answer overrides a standby's key", standby(), asPrimary, runsAs('primary', 'answer')],
    ["a standby's answer overrides a primary's key", primary(), asStandby, answeredStandby],
    ["a standby's answer shows that it has started", standby({ state: 'starting' }), asStandby, answeredStandby],
    ['a standby keeps the slots that its agent reports', standby(), asStandby, { ...answeredStandby, slotRisk: 0 }],
    ['a standby without an agent may lack every slot', expired(standby()), asStandby, { slotRisk: 1 }],
    ['an error shows a server that may be a primary', stopped(), { kind: 'error' }, runsAs(null, 'answer')],
    ['arriving WAL shows a primary', expired(primary()), { kind: 'wal' }, sendsWal],
    ['arriving WAL does not make a primary of a standby', standby(), { kind: 'wal' }, runsAs('standby', 'agent')],
    ['a silent primary is not shown to run', primary(), none, { state: 'unknown', obstacle: 'it does not answer' }],
    ['nor is one that was not asked', primary(), null, { state: 'unknown', shownBy: null }],
    ['a silent stopped primary can still be started', stopped(), none, { state: 'stopped', obstacle: null }],
    ['a stopped standby keeps the end of its WAL', stopped({ role: 'standby', end: 0x7000n }), none, endAt(0x7000n)],
  ])('%s', (_rule, alpha, answer, facts) => {
    expect(asked({ alpha }, answer)).toMatchObject(facts);
  });

  test('an answer does not remove the obstacle of a running standby', () => {
    expect(asked({ alpha: standby({ tags: nofailover }) }, asStandby).obstacle).toContain('nofailover');
  });

  test("a standby's timeline is that of its key, or else the published one, or else the first", () => {
    expect(asked({ alpha: standby({ timeline: 3 }) }, asStandby, published({ timeline: 2 })).timeline).toBe(3);
    expect(asked({}, asStandby, published({ timeline: 2 })).timeline).toBe(2);
    expect(asked({}, asStandby, { status: null }).timeline).toBe(1);
  });

  test('a silent standby has what its key says, although it reports a stream from the leader', () => {
    expect(asked({ alpha: streaming('beta'), beta: primary() }, none, ledBy('beta'))).toMatchObject(endAt(end));
  });

  test('what the agents have heard no longer counts', () => {
    expect(asked({ beta: hearing('primary') }, none)).toMatchObject(noSign);
  });
});
