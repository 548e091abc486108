import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../src/agent/plan/outlook-words.ts';
import { plan } from '../../../src/agent/plan/plan.ts';
import { restartAdvice } from '../../../src/agent/plan/restart-advice.ts';
import { wantedCheck } from '../../../src/agent/plan/service-check.ts';
import { summaryOf } from '../../../src/agent/plan/summary-words.ts';
import { assess, type ClusterHealth, healthCodes } from '../../../src/cluster/assessment.ts';
import { subjectEntries } from '../../../src/cluster/concern.ts';
import { isOnlyObserved } from '../../../src/cluster/handover-refusal.ts';
import { missingMembersIn, wantedRoster } from '../../../src/cluster/roster.ts';
import type { Finding } from '../../../src/commands/doctor/checkup.ts';
import { examine } from '../../../src/commands/doctor/doctor.ts';
import { rosterWithout } from '../../../src/commands/members/forget-member.ts';
import { summarize } from '../../../src/commands/status/cluster-summary.ts';
import { listLines } from '../../../src/commands/status/list.ts';
import { memberRecords } from '../../../src/commands/status/member-rows.ts';
import { checkResult } from '../../../src/commands/status/status-check.ts';
import { statusLines } from '../../../src/commands/status/status.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { decodeKeys, sameContent } from '../../../src/consul/codec.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import { readWith } from '../../../src/consul/codec/reading.ts';
import { decodeRoster, encodeRoster } from '../../../src/consul/codec/records.ts';
import { namesakeKey, scopeKeys } from '../../../src/consul/keys.ts';
import { checkStatusOf } from '../../../src/domain/check.ts';
import { type ClusterKeys, type Member, noKeys } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import { withFixAsText } from '../../../src/domain/hints/hint.ts';
import type { Roster } from '../../../src/domain/records.ts';
import { outlookMetrics } from '../../../src/report/metrics/outlook-metrics.ts';
import { sectionsOf } from '../../../src/report/page/page.ts';
import { seenOf } from '../../../src/report/page/seen.ts';
import { aConfig, after, declared, later, statusKey } from '../../support/situations.ts';
import {
  aKey,
  aMember,
  aStandbyLook,
  aTurn,
  aView,
  nowMs,
  nowWallMs,
  patronis,
  sessionOf,
  someKeys,
} from '../../support/turns.ts';

const plain = { columns: null, colour: false };
const gamma = { connUrl: 'postgres://gamma.test:5432/postgres', lastSeenWallMs: nowWallMs };
const roster: Roster = new Map([['gamma', gamma]]);
const lacksGamma = someKeys({ roster: aKey(roster) });

function membersOf(members: Readonly<Record<string, Member>>): ClusterKeys['members'] {
  return new Map(Object.entries(members).map(([name, value]) => [name, aKey(value, { session: sessionOf(name) })]));
}

function withGamma(over: Partial<Member>): ClusterKeys {
  const members = membersOf({ alpha: aMember('alpha'), beta: aMember('beta'), gamma: aMember('gamma', over) });
  return someKeys({ members });
}

const uncreated = someKeys({ config: aKey(aConfig({ slots: new Map([['audit', declared]]) })) });
const disconnected = aMember('beta', { replicationState: null });
const abandoned = someKeys({ members: membersOf({ alpha: aMember('alpha'), beta: disconnected }) });
const unusedSlot = { restartLsn: null, xmin: null, catalogXmin: null, active: false };
const alphaWithUnusedSlot = aMember('alpha', {
  extras: { ...aMember('alpha').extras!, physical: new Map([['beta', unusedSlot]]) },
});
const hung = someKeys({ members: membersOf({ alpha: alphaWithUnusedSlot, beta: aMember('beta') }) });
const promoted = withGamma({ role: 'primary', timeline: 9, replicationState: null, apiUrl: null });
const withProblem = withGamma({ apiUrl: null, extras: { ...aMember('gamma').extras!, problems: ['fsync'] } });
const gibibyteAhead = 0x5000n + 1024n ** 3n;
const lagging = someKeys({
  members: membersOf({ alpha: aMember('alpha', { xlogLocation: gibibyteAhead }), beta: aMember('beta') }),
  status: statusKey({}, { optime: gibibyteAhead }),
});

test('the health is a warning while a failover would lose much WAL', () => {
  expect(checkResult(lagging).health).toBe('warning');
  expect(assess(lagging).concerns).toMatchObject([
    { member: 'beta', subject: 'lag', found: expect.stringMatching(/would lose the last 1.* of WAL/) as string },
  ]);
});

test('a standby whose slot is unused is not the best one, although it reports streaming', () => {
  const best = (alpha: typeof alphaWithUnusedSlot) =>
    summarize('demo', someKeys({ members: membersOf({ alpha, beta: aMember('beta'), gamma: aMember('gamma') }) }), [])
      .outlook;
  expect(best(aMember('alpha'))).toContain('beta is the best');
  expect(best(alphaWithUnusedSlot)).toContain('gamma is the best');
});

test.for<[string, ClusterKeys, ClusterHealth, string | null]>([
  ['nothing is wrong', someKeys(), 'ok', null],
  ['a member is missing', lacksGamma, 'warning', 'gamma: its agent is not in Consul; last seen 2026-01-02 03:04 UTC'],
  [
    'the key of a dead primary outlasts a promotion',
    promoted,
    'critical',
    'gamma has been promoted, but alpha still holds the leader key',
  ],
  ['a declared slot is absent', uncreated, 'warning', 'declared but not created on the primary: audit'],
  [
    'a spare standby is down',
    withGamma({ state: 'stopped', apiUrl: null }),
    'warning',
    'gamma: PostgreSQL is not running (stopped)',
  ],
  ['an agent reports a problem', withProblem, 'warning', 'gamma: fsync'],
  [
    'a spare standby does not stream',
    withGamma({ replicationState: null }),
    'warning',
    'gamma: it does not stream from alpha',
  ],
  [
    'no standby streams',
    abandoned,
    'warning',
    'no standby streams from the leader, alpha; it may be down or unreachable',
  ],
  [
    'a WAL receiver hangs',
    hung,
    'warning',
    'beta: its slot beta on alpha is not in use, although it reports streaming',
  ],
  ['there is no leader', { ...abandoned, leader: null }, 'critical', 'no member holds the leader lock'],
  ['there is no standby', someKeys({ members: membersOf({ alpha: aMember('alpha') }) }), 'critical', null],
])('every report agrees when %s', async ([name, keys, health, problem]) => {
  const summary = summarize('demo', keys, []);
  expect(summary).toMatchObject({ health, problems: problem === null ? [] : [problem] });
  expect(checkResult(keys)).toMatchObject({
    health,
    text: expect.stringContaining(summary.outlook) as string,
  });
  expect(statusLines({ keys, wrong: [], members: summary.members }, plain)).toContain(
    `Health: ${health.toUpperCase()}`,
  );

  const turn = aTurn('alpha', { view: { consul: { contact: { kind: 'good', atMs: nowMs }, keys } } });
  const moment = { turn, turnAtMs: nowMs, nowMs, nowWallMs };
  const metric = outlookMetrics.find(({ name }) => name === 'slotkeeper_cluster_health');
  const source = { ...turn, moment, outcomes: new Map(), certificates: [] };
  expect(metric?.samples(source)).toEqual([{ value: healthCodes[health] }]);

  const page = sectionsOf({ seen: seenOf(moment, null), samples: [], lines: [], gone: assess(keys).missing });
  const textOf = (part: string): string => page.find(({ id }) => id === part)?.content.text ?? '';
  expect(textOf('outlook')).toContain(
    `class="${{ ok: 'good', warning: 'poor', critical: 'bad', unknown: 'bad' }[health]}"`,
  );
  expect(textOf('todo').includes('<li')).toBe(health !== 'ok');

  const check = wantedCheck(turn.view, []);
  expect(check.status).toBe(health === 'ok' ? 'passing' : health);
  expect(check.slotsStatus).toBe(checkStatusOf(turn.view.verdicts));
  expect(check.output).toContain(summary.outlook);

  const beginning = {
    'there is no leader': 'There is no leader',
    'there is no standby': 'no standby can take over from alpha',
  }[name];
  const expected = beginning ?? problem ?? 'If the primary (alpha) died now';
  for (const text of [checkResult(keys).text, summary.headline, textOf('outlook').replace(/<[^>]*>/, '')])
    expect(text.slice(0, expected.length)).toBe(expected);
  const [first = expected] = summaryOf(assess(keys));
  for (const text of [statusLines({ keys, wrong: [], members: summary.members }, plain).join('\n'), check.output])
    expect(text.slice(0, first.length)).toBe(first);
  expect(check.output).toContain(expected);

  const findings = (await examine(turn, new AbortController().signal)).filter(({ state }) => state !== 'ok');
  const subjectsOf = (all: readonly Pick<Finding, 'member' | 'subject'>[]) =>
    all.map(({ member, subject }) => `${member ?? ''} ${subject}`);
  expect(subjectsOf(findings)).toEqual(expect.arrayContaining(subjectsOf(assess(keys).concerns)));
  for (const { subject, isReported } of assess(keys).concerns)
    if (isReported !== true) expect(subjectEntries).toHaveProperty([subject]);
  expect(findings.length > 0).toBe(health !== 'ok');
});

test('a read without any key makes the health unknown in every report, and names the likely causes', async () => {
  const causes = 'the token may not read them, the scope or namespace is wrong';
  const keys = { ...noKeys, index: 7 };
  const summary = summarize('demo', keys, []);
  const turn = aTurn('beta', { view: { consul: { contact: { kind: 'good', atMs: nowMs }, keys } } });
  const moment = { turn, turnAtMs: nowMs, nowMs, nowWallMs };
  const page = sectionsOf({ seen: seenOf(moment, null), samples: [], lines: [], gone: [] });
  const findings = await examine(turn, new AbortController().signal);
  for (const text of [
    statusLines({ keys, wrong: [], members: [] }, plain).join('\n'),
    checkResult(keys).text,
    listLines(summary, plain).join('\n'),
    page.map(({ content }) => content.text).join('\n'),
    wantedCheck(turn.view, []).output,
    findings.map(({ found }) => found).join('\n'),
  ]) {
    expect(text).toContain(causes);
    expect(text).not.toMatch(/no leader|leader lock|does not answer|not answered/i);
  }
  expect([summary.health, checkResult(keys).health]).toEqual(['unknown', 'unknown']);
  expect(wantedCheck(turn.view, []).status).toBe('warning');
  const metric = outlookMetrics.find(({ name }) => name === 'slotkeeper_cluster_health');
  expect(metric?.samples({ ...turn, moment, outcomes: new Map(), certificates: [] })).toEqual([{ value: 3 }]);
  // One key proves that the token may read them.
  expect(assess({ ...keys, roster: aKey(roster) }).health).toBe('critical');
});

test.for<[string, ClusterKeys]>([
  ['has published since', { ...abandoned, status: { ...abandoned.status!, modifyIndex: 61 } }],
  ['has seen the stream end', someKeys({ members: membersOf({ alpha: alphaWithUnusedSlot, beta: disconnected }) })],
  [
    'was seen alive by the standby',
    someKeys({
      members: membersOf({
        alpha: aMember('alpha'),
        beta: { ...disconnected, extras: { ...disconnected.extras!, problems: ['no_stream'] } },
      }),
    }),
  ],
])('the standby is blamed for a missing stream, and not a leader that %s', ([, keys]) => {
  expect(assess(keys).concerns.filter(({ subject }) => subject.startsWith('stream'))).toMatchObject([
    { member: 'beta', found: 'it does not stream from alpha' },
  ]);
});

test.for<[string | null, string, string]>([
  [
    'streaming',
    'it has stopped confirming WAL',
    'check the host of beta, its storage, and the network between it and the primary',
  ],
  [null, 'it has stopped confirming WAL; it does not stream from alpha', 'the PostgreSQL log on beta has the reason'],
])('the hint for a silent standby depends on the state that it reports: %s', ([replicationState, found, fix]) => {
  const extras = { ...alphaWithUnusedSlot.extras!, silentStandbys: new Map([['beta', 96n]]) };
  const members = membersOf({ alpha: { ...alphaWithUnusedSlot, extras }, beta: aMember('beta', { replicationState }) });
  expect(assess(someKeys({ members })).concerns.filter(({ subject }) => subject === 'stream')).toMatchObject([
    { member: 'beta', code: 'standby_silent', found, fix },
  ]);
});

test.for([
  [
    'alpha',
    'warning',
    /^beta: Consul cannot reach .*\n.*cannot write.\n.*\nbeta: leader_host_failed: .*\nIf the primary/,
  ],
  ['gamma', 'passing', /^If the primary/],
] as const)('a failed host counts only while it is that of the leader: %s', ([subject, status, text]) => {
  const problem = { code: 'leader_host_failed', subject, severity: 'warning', what: 'it failed', fix: null } as const;
  const view = after(aView('beta'), [{ kind: 'problem', problem, present: true }]);
  expect(wantedCheck(view, plan(view).problems)).toMatchObject({
    status,
    output: expect.stringMatching(text) as string,
  });
});

test('a managed member without data has no PostgreSQL log to check', () => {
  const { concerns } = assess(withGamma({ state: 'stopped', role: 'uninitialized' }));
  expect(concerns).toMatchObject([{ subject: 'server', fix: "check the agent's log on gamma" }]);
});

test('a slot that the configuration excludes is named, and is no alert', () => {
  const reason = { code: 'excluded', by: 'ignore_slots', command: 'slotkeeper edit-config' } as const;
  const verdict = {
    slot: 'scratch',
    type: 'logical',
    position: null,
    verdict: { kind: 'unprotected', reason },
  } as const;
  const alpha = aMember('alpha', { slots: new Map([['scratch', verdict]]) });
  const { health, outlook } = assess(someKeys({ members: membersOf({ alpha, beta: aMember('beta') }) }));
  expect(health).toBe('ok');
  expect(sayOutlook(outlook)).toContain('slot orders survives. The configuration leaves slot scratch unprotected.');
});

test('a member that Patroni can promote needs an agent', () => {
  const names = scopeKeys('service', 'demo', 'beside_patroni');
  const read = (position: bigint, ...members: readonly (readonly [string, Partial<Member>])[]) => ({
    index: 1,
    entries: members.map(([name, over]) => ({
      ...aKey(encodeMember(aMember(name, { extras: null, xlogLocation: position, ...over })), { session: 's' }),
      key: `service/demo/members/${name}`,
    })),
  });
  const members = [
    ['beta', {}],
    ['gamma', {}],
    ['delta', { tags: { ...noTags, nofailover: true } }],
  ] as const;
  const first = decodeKeys(names, read(1n, ...members), decodeDynamicConfig);
  const { health, concerns } = assess(someKeys({ patroniCandidates: first.keys.patroniCandidates! }));
  expect([health, concerns]).toMatchObject(['warning', [{ member: 'gamma', subject: 'agent' }]]);
  expect(sameContent(first, decodeKeys(names, read(2n, ...members), decodeDynamicConfig, first))).toBe(true);
  expect(sameContent(first, decodeKeys(names, read(2n, members[0]), decodeDynamicConfig, first))).toBe(false);
});

test('a second agent under one name is reported, until it has the member key', () => {
  const names = scopeKeys('service', 'demo');
  const concernsWith = (session: string): unknown => {
    const entries = [
      { ...aKey('postgres://elsewhere:5432/postgres', { session }), key: namesakeKey(names, 'beta', session) },
    ];
    const none = decodeKeys(names, { index: 1, entries: [] }, decodeDynamicConfig);
    const read = decodeKeys(names, { index: 2, entries }, decodeDynamicConfig, none);
    expect(sameContent(none, read)).toBe(false);
    return assess(someKeys({ namesakes: read.keys.namesakes! })).concerns.map(({ member, code }) => [member, code]);
  };
  expect(concernsWith('other')).toEqual([['beta', 'member_name_taken']]);
  expect(concernsWith('session-beta')).toEqual([]);
});

describe('a missing member', () => {
  test('is in the tables for people, and apart from the members in what programs read', () => {
    const summary = summarize('demo', lacksGamma, []);
    expect(listLines(summary, plain)).toContainEqual(
      expect.stringMatching(/^\| gamma +\| gamma\.test +\| +\| missing /),
    );
    expect(statusLines({ keys: lacksGamma, wrong: [], members: summary.members }, plain)).toContainEqual(
      expect.stringMatching(/^\| gamma +\| +\| missing /),
    );
    expect(summary.members.map(({ name }) => name)).toEqual(['alpha', 'beta']);
    expect(memberRecords([summary], false).rows).toHaveLength(2);
    expect(summary.missing_members).toEqual([
      { name: 'gamma', host: 'gamma.test', port: 5432, last_seen: '2026-01-02T03:04:05.000Z' },
    ]);
  });

  test('keeps the first time that was recorded, until it returns', () => {
    expect(wantedRoster(lacksGamma, new Map([['gamma', 1]])).get('gamma')).toEqual(gamma);
    const back = { ...withGamma({}), roster: lacksGamma.roster };
    expect(wantedRoster(back, new Map()).get('gamma')).toEqual({ ...gamma, lastSeenWallMs: null });
  });

  test('is not one that was renamed', () => {
    const members = membersOf({ delta: aMember('delta', { connUrl: gamma.connUrl }) });
    expect(missingMembersIn({ ...lacksGamma, members })).toEqual([]);
  });

  test('can be forgotten, unlike a present or unknown one', () => {
    expect(rosterWithout(lacksGamma, 'gamma').size).toBe(0);
    expect(() => rosterWithout(lacksGamma, 'beta')).toThrow('is still in Consul');
    expect(() => rosterWithout(lacksGamma, 'gama')).toThrow('"gama" is not a missing member; missing: gamma');
  });

  test('is read back as written, and a damaged entry does not hide it', () => {
    const read = (raw: string) => readWith('roster', (complain) => decodeRoster(raw, complain));
    expect(read(encodeRoster(roster))).toEqual({ value: roster, problem: null });
    expect(read(encodeRoster(roster).replace('"gamma":', '"x":1,"gamma":'))).toEqual({
      value: roster,
      problem: expect.stringContaining('members.x') as string,
    });
  });
});

describe('ha: observe with the primary dead', () => {
  const leaderless = someKeys({ leader: null, members: new Map(), index: 101 });

  /** What the standby's agent publishes once the leader key is gone. */
  function published(name: string, look = aStandbyLook({ receiver: null })): Member {
    const following = later(aView(name), 100);
    const lost = after(following, [{ kind: 'keys', keys: leaderless }]);
    return plan(after(lost, [{ kind: 'look', look, startedAtMs: lost.nowMs }])).member;
  }
  const keysOf = (members: Readonly<Record<string, Member>>) => ({ ...leaderless, members: membersOf(members) });
  const say = (members: Readonly<Record<string, Member>>): string => sayOutlook(assess(keysOf(members)).outlook);
  const withoutSlot = published('beta', aStandbyLook({ receiver: null, slots: [] }));

  test('names the standby, its ready slots and the command', () => {
    expect(say({ beta: withoutSlot, gamma: published('beta') })).toBe(
      'There is no leader: gamma is the best standby to promote; slot orders is ready there. On beta, slot orders would be lost. ' +
        'Hint: unless another tool manages failover, make sure that the primary is stopped, then run `slotkeeper promote` on gamma ' +
        "as the server's user. Risk: any commit that the new primary lacks is lost; if the former primary is still running, two accept writes.",
    );
  });

  test('does not say that there are no slots if status is gone too', () => {
    const { outlook } = assess({ ...keysOf({ beta: published('beta') }), status: null });
    expect(sayOutlook(outlook)).toContain('the state of the slots is unknown');
  });

  test('says what that standby lacks, and names a stopped one that may have more', () => {
    const behind = leaderless.status!.value!.optime - 2_048n;
    const beta = { ...published('beta'), receiveLsn: behind - 4_096n, xlogLocation: behind };
    expect(say({ beta, gamma: { ...published('beta'), state: 'stopped' } })).toContain(
      "Hint: if possible, first start gamma, which may have more commits; beta lacks at least 2 kB of the primary's WAL; unless",
    );
  });

  test('beside Patroni, advises only patronictl, and no start of an agent that runs', () => {
    const members = { alpha: aMember('alpha', { state: 'stopped' }), beta: published('beta') };
    const { outlook, concerns } = assess({ ...keysOf(members), patroniCandidates: patronis('beta') });
    const hint =
      'Patroni promotes once the primary has stopped; if it does not, run `patronictl failover --candidate beta`' +
      '. Risk: any commit that the new primary lacks is lost';
    expect(sayOutlook(outlook)).toContain(`Hint: ${hint}.`);
    expect(concerns.map(withFixAsText)[0]).toMatchObject({ code: 'no_leader', fix: hint });
  });

  test('names a standby whose host is gone, but not the primary', () => {
    const leaderHistory = aKey([{ leader: 'alpha' }]) as unknown as ClusterKeys['leaderHistory'];
    const gone = aKey(new Map([...roster, ['alpha', { ...gamma, connUrl: null }]]));
    const { outlook } = assess({ ...keysOf({ beta: published('beta') }), roster: gone, leaderHistory });
    expect(sayOutlook(outlook)).toContain('Hint: if possible, first start gamma, which may have more commits;');
  });

  test('says so if the position of that standby is unknown', () => {
    expect(say({ beta: { ...published('beta'), receiveLsn: null, xlogLocation: null } })).toContain(
      "Hint: it is not known how much of the primary's WAL beta has;",
    );
  });

  test('does not suggest a standby that has diverged', () => {
    const history = aKey([{ timeline: 1, lsn: 0x900n, reason: '', timestamp: null, newLeader: null }]);
    const lost = after(later(aView('beta'), 100), [{ kind: 'keys', keys: { ...leaderless, history } }]);
    const look = aStandbyLook({ receiver: null, timeline: 1 });
    const beta = plan(after(lost, [{ kind: 'look', look, startedAtMs: lost.nowMs }])).member;
    expect(assess(keysOf({ beta })).outlook).toMatchObject({
      successor: null,
      standbys: [{ unfit: { code: 'stray_wal_of_last' } }],
    });
  });

  test('prefers more WAL to a ready slot', () => {
    const ahead = { ...withoutSlot, receiveLsn: 0x6000n };
    expect(say({ beta: ahead, gamma: published('beta') })).toContain(
      'beta is the best standby to promote; no slot is ready there',
    );
  });

  test('offers no promotion while a standby still streams', () => {
    expect(say({ beta: published('beta', aStandbyLook()) })).toMatch(/^Do not promote a standby: .* streams from it/);
  });

  test('suggests no promotion once a member is a primary', () => {
    expect(say({ beta: published('beta'), alpha: aMember('alpha') })).not.toContain('slotkeeper promote');
  });

  test('lists the dead primary as a former primary, not as a replica', () => {
    const down = { kind: 'server_trouble', trouble: 'not_running', why: 'refused', copyInterrupted: false } as const;
    const { member } = plan(after(later(aView('alpha'), 100), [{ kind: 'keys', keys: leaderless }, down]));
    const { members } = summarize('demo', keysOf({ alpha: member, beta: published('beta') }), []);
    expect(members).toMatchObject([{ role: 'former_primary', state: 'stopped' }, { role: 'replica' }]);
  });

  test('accepts no handover, unlike a cluster with a managed member', () => {
    expect(isOnlyObserved(keysOf({ beta: published('beta') }))).toBe(true);
    expect(isOnlyObserved(keysOf({ beta: published('beta'), gamma: aMember('gamma') }))).toBe(false);
  });
});

test('after a promotion, no report recommends another one or a restart while the former leader has the key', () => {
  expect(assess(promoted).outlook.successor).toBeNull();
  expect(sayOutlook(assess(promoted).outlook)).toContain('Do not promote another standby');
  for (const name of promoted.members.keys()) expect(restartAdvice(promoted, name).may).toBe('no');
});
