import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../src/agent/plan/outlook-words.ts';
import { summaryOf } from '../../../src/agent/plan/summary-words.ts';
import { assess } from '../../../src/cluster/assessment.ts';
import { impossibleBecause } from '../../../src/cluster/handover-refusal.ts';
import { type Asked, rankingIn } from '../../../src/cluster/known-servers.ts';
import { promotionCost } from '../../../src/cluster/promotion-cost.ts';
import { vacancyHint } from '../../../src/cluster/ranking-words.ts';
import { stoppedServerHint } from '../../../src/cluster/way-back.ts';
import { decodeMember, encodeMember } from '../../../src/consul/codec/member.ts';
import type { ClusterKeys, Member, MemberExtras } from '../../../src/domain/cluster.ts';
import { type Advice, stepsOf, textOf } from '../../../src/domain/hints/hint.ts';
import type { Tenure } from '../../../src/domain/records.ts';
import { actionOf, type Entry } from '../../../src/domain/runbook/entry.ts';
import { problemEntries } from '../../../src/domain/runbook/problems.ts';
import type { Heard, StoppedData } from '../../../src/domain/server-evidence.ts';
import type { Verdict } from '../../../src/domain/slot.ts';
import { aBid, aTerm, leadConfig } from '../../support/lead.ts';
import {
  aKey,
  aMember,
  aStandbyLook,
  aStatus,
  patronis,
  sessionOf,
  someKeys,
  systemIdentifier,
} from '../../support/turns.ts';

const end = 0x5000n;
const verdicts = (verdict: Verdict): Member['slots'] =>
  new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: 0x3000n }]]);
const ready = verdicts({ kind: 'ready' });
const missing = verdicts({ kind: 'not_ready', reason: { code: 'not_here', cause: null } });
const led = (...tenures: readonly (readonly [string, number])[]) =>
  aKey(tenures.map(([leader, timeline]) => ({ leader, timeline }) as Tenure));

function member(name: string, over: Partial<Member>, extras: Partial<MemberExtras> = {}): Member {
  return aMember(name, { ...over, extras: { ...aMember(name).extras!, observes: true, ...extras } });
}

/** A standby whose stream has ended. */
const standby = (over: Partial<Member> = {}, extras: Partial<MemberExtras> = {}): Member =>
  member('beta', { replicationState: null, slots: new Map(), lastSlots: ready, ...over }, extras);

const hearing = (heard: Heard, name = 'alpha'): Member =>
  standby({ replicationState: 'streaming' }, { upstream: null, heard: new Map([[name, heard]]) });

/** A stopped server whose agent has started since. */
const stopped = (data: Partial<StoppedData> = {}): Member =>
  member(
    'alpha',
    { state: 'stopped', role: 'uninitialized', timeline: null, xlogLocation: null, slots: new Map() },
    { stoppedData: { role: 'primary', systemIdentifier, timeline: 1, end, ...data } },
  );

function keysOf(members: Readonly<Record<string, Member>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const keys = Object.entries(members).map(([name, value]) => {
    const own = { ...value, connUrl: `postgres://${name}.test:5432/postgres` };
    return [name, aKey(own, { session: sessionOf(name) })] as const;
  });
  return someKeys({ leader: null, members: new Map(keys), leaderHistory: led(['alpha', 1]), ...over });
}

function answerIn(keys: ClusterKeys): string {
  const { answer } = rankingIn(keys);
  return answer.kind === 'none' ? 'none' : `${answer.kind} ${answer.server?.name ?? ''}`;
}

const named = (advice: Advice | null): readonly string[] =>
  stepsOf(advice).map(({ name, member: on }) => `${name} ${on ?? ''}`.trim());
const firstSteps = (keys: ClusterKeys): readonly string[] => named(assess(keys).concerns[0]?.fix ?? null);

describe('a primary that is shown to run is kept', () => {
  test('and nobody is told to forget it', () => {
    const roster = aKey(new Map(['alpha', 'beta'].map((name) => [name, { connUrl: null, lastSeenWallMs: null }])));
    const fixFor = (heard: Heard): Advice | null =>
      assess(keysOf({ beta: hearing(heard) }, { roster })).concerns.find(({ subject }) => subject === 'missing')!.fix;
    expect(named(fixFor('primary'))).toEqual(['startAgent alpha']);
    expect(named(fixFor('none'))).toContain('forgetMember');
  });

  test('with a warning while its new agent has no leader key yet', () => {
    const keys = keysOf({ alpha: member('alpha', {}), beta: member('beta', {}) });
    expect(assess(keys).health).toBe('warning');
  });

  test.each<Heard>(['primary', 'wal', 'error'])('without its agent, if a standby has heard %s', (heard) => {
    const keys = keysOf({ beta: hearing(heard) });
    expect(answerIn(keys)).toBe('keep alpha');
    expect(firstSteps(keys)[0]).toBe('startAgent alpha');
    expect(assess(keys).concerns.flatMap(({ fix }) => named(fix))).not.toContain('promote beta');
  });

  test('by a later timeline that a standby receives from it, while its own key still shows a standby', () => {
    const follower = (timeline: number) => standby({ replicationState: 'streaming', timeline }, { upstream: 'gamma' });
    expect(answerIn(keysOf({ beta: follower(2), gamma: standby({ timeline: 1 }) }))).toBe('keep gamma');
    expect(answerIn(keysOf({ beta: follower(1), gamma: standby({ timeline: 1 }) }))).toBe('promote beta');
  });

  test('by a stream, until the agent has asked the sender', () => {
    expect(answerIn(keysOf({ beta: standby({ replicationState: 'streaming' }) }))).toBe('keep alpha');
    expect(answerIn(keysOf({ beta: hearing('none') }))).toBe('promote beta');
  });

  test('if only one standby reaches it', () => {
    expect(answerIn(keysOf({ beta: hearing('none'), gamma: hearing('primary') }))).toBe('keep alpha');
  });

  test.each(['stopping', 'starting', 'unknown'])('while its agent reports it as %s', (state) => {
    const keys = keysOf({ alpha: member('alpha', { state }), beta: standby() });
    expect(answerIn(keys)).toBe('keep alpha');
    expect(firstSteps(keys)).toEqual([]);
  });

  test('and the health is a warning only while standbys stream from it', () => {
    expect(assess(keysOf({ beta: hearing('primary') })).health).toBe('warning');
    expect(assess(keysOf({ beta: { ...hearing('primary'), replicationState: null } })).health).toBe('critical');
  });

  test('beside Patroni too', () => {
    const keys = keysOf({ beta: hearing('primary') }, { patroniCandidates: patronis('beta') });
    expect(sayOutlook(assess(keys).outlook)).not.toMatch(/no leader|patronictl/);
  });

  test('so that no former primary is started beside it', () => {
    const keys = keysOf({ alpha: stopped(), gamma: hearing('primary', 'beta') });
    expect(named(stoppedServerHint(keys, 'alpha'))).not.toContain('startPrimary alpha');
  });

  test('with ha: manage, so that a forced failover is refused', () => {
    const request = { leader: null, candidate: 'beta', scheduledAt: null, force: true };
    const config = leadConfig({}, { pause: true });
    const refusalAfter = (heard: Heard): string | null => {
      const bid = aBid({ unfit: 'paused', unfitCode: 'paused' });
      const beta = aMember('beta', { extras: { ...aMember('beta').extras!, bid, heard: new Map([['alpha', heard]]) } });
      return impossibleBecause(request, keysOf({ beta }, { terms: aKey([aTerm()]), config: aKey(config) }), config);
    };
    expect(refusalAfter('primary')).toMatch(/^failover is not possible: alpha is running as the primary/);
    expect(refusalAfter('none')).toBeNull();
  });

  test('and of two without agents, the operator chooses one', () => {
    const keys = keysOf(
      { beta: hearing('primary'), delta: hearing('primary', 'gamma') },
      { leaderHistory: led(['alpha', 1]), roster: aKey(new Map([['gamma', { connUrl: null, lastSeenWallMs: null }]])) },
    );
    expect(textOf(vacancyHint(keys, rankingIn(keys)))).toMatch(
      /^keep only the one .* on alpha.*, or stop PostgreSQL on gamma/,
    );
  });

  test('unless the cluster has had a later timeline', () => {
    const keys = keysOf({ alpha: member('alpha', {}, { problems: ['older_timeline'] }), beta: standby() });
    expect(firstSteps(keys)).toEqual(['stopPrimary alpha']);
  });
});

describe('without a primary, the furthest data is named', () => {
  test('which is that of the stopped primary if the standby lags', () => {
    const keys = keysOf({ alpha: stopped({ end: end + 2_048n }), beta: standby() });
    expect(firstSteps(keys)).toEqual(['startPrimary alpha', 'promote beta']);
    expect(sayOutlook(assess(keys).outlook)).toContain('Only if it cannot start: beta lacks at least 2 kB');
  });

  test('and if it cannot start, an earlier primary is not passed over for a standby that has less', () => {
    const fallbackIn = (beta: Member): string => {
      const keys = keysOf({ alpha: stopped({ end: end + 2_048n }), gamma: stopped({ timeline: 2 }), beta });
      return textOf(vacancyHint(keys, rankingIn(keys))).split('Only if it cannot start: ')[1]!;
    };
    expect(fallbackIn(standby())).toMatch(/^decide which data to keep: alpha .* or beta /);
    expect(fallbackIn(standby({ receiveLsn: end + 2_048n }))).toContain('slotkeeper promote');
  });

  test('which is that of the standby after the first half of a switchover', () => {
    const keys = keysOf({ alpha: stopped({ end: end - 8n }), beta: standby() });
    expect(firstSteps(keys)).toEqual(['promote beta']);
    expect(named(stoppedServerHint(keys, 'alpha'))).toEqual(['startPrimary alpha']);
  });

  test("counting the zeros at the end of a primary's last record as its own", () => {
    const keys = keysOf({ alpha: stopped({ end: end - 8n }), beta: standby({ lastSlots: missing }) });
    expect(answerIn(keys)).toBe('start alpha');
  });

  test('which may be that of a stopped standby', () => {
    const keys = keysOf({ gamma: stopped({ role: 'standby', end: end + 2_048n }), beta: standby() });
    expect(firstSteps(keys)[0]).toBe('startStandby gamma');
  });

  test('and if that cannot start, the next furthest', () => {
    const gamma = stopped({ role: 'standby', end: end + 1_024n });
    const keys = keysOf({ alpha: stopped({ end: end + 2_048n }), beta: standby(), gamma });
    expect(firstSteps(keys)).toEqual(['startPrimary alpha', 'startStandby gamma', 'promote beta']);
  });

  test('after the agent of a primary that has published more WAL has been started', () => {
    const behind = standby({ receiveLsn: end - 2_048n, xlogLocation: end - 2_048n });
    expect(firstSteps(keysOf({ beta: behind }))).toEqual(['startAgent alpha', 'promote beta']);
    const look = aStandbyLook({ receivedLsn: end - 2_048n, replayedLsn: end - 2_048n });
    expect(promotionCost(keysOf({ beta: behind }), 'beta', look, new Map()).better?.name).toBe('alpha');
  });

  test('or none, if the latest timeline is gone and a former primary has more than the standby', () => {
    const status = aKey(aStatus({ extras: { ...aStatus().extras!, timeline: 2 } }));
    const over = { status, leaderHistory: led(['alpha', 1], ['beta', 2]) };
    const keys = keysOf({ alpha: stopped({ end: 0x9000n }), gamma: standby() }, over);
    expect(firstSteps(keys)).toEqual([]);
    expect(sayOutlook(assess(keys).outlook)).toContain('bring back beta, which alone has the latest timeline');
  });

  test('after the agent of a standby that answers has been started', () => {
    const roster = aKey(new Map([['gamma', { connUrl: 'postgres://gamma.test', lastSeenWallMs: null }]]));
    expect(firstSteps(keysOf({ beta: hearing('standby', 'gamma') }, { roster }))).toEqual([
      'startAgent gamma',
      'promote beta',
    ]);
  });

  test.each<[string, Partial<StoppedData>]>([
    ['is gone', { role: null, timeline: null, end: null }],
    ['belongs to another cluster', { systemIdentifier: '1', end: end + 2_048n }],
    ['is an older copy', { end: end - 2_048n }],
  ])("and not a primary's that %s", (_what, data) => {
    const keys = keysOf({ alpha: stopped(data), beta: standby() });
    expect(answerIn(keys)).toBe('promote beta');
    expect(named(stoppedServerHint(keys, 'alpha'))).not.toContain('startPrimary alpha');
  });

  test('and not that of a primary that another has succeeded', () => {
    const status = aKey(aStatus({ extras: { ...aStatus().extras!, timeline: 2 } }));
    const keys = keysOf(
      { alpha: stopped({ end: 0x9000n }) },
      { status, leaderHistory: led(['alpha', 1], ['beta', 2]) },
    );
    expect(answerIn(keys)).toBe('none');
    expect(textOf(stoppedServerHint(keys, 'alpha'))).toMatch(/^do not start it as it is, because beta has been/);
  });

  test('and among equals the one that keeps the slots, then the one that admits the consumers', () => {
    const refusing = standby({}, { problems: ['consumer_not_admitted'] });
    expect(answerIn(keysOf({ beta: standby({ lastSlots: missing }), gamma: refusing }))).toBe('promote gamma');
    expect(answerIn(keysOf({ beta: refusing, gamma: standby() }))).toBe('promote gamma');
  });

  test('with every rival that has been a primary apart from it', () => {
    const keys = keysOf({ alpha: stopped(), beta: stopped({ timeline: 2 }), gamma: stopped({ timeline: 2, end: 1n }) });
    expect(answerIn(keys)).toBe('decide beta');
    expect(sayOutlook(assess(keys).outlook)).toMatch(/beta \(timeline 2.*gamma \(timeline 2.*alpha \(timeline 1/);
  });

  test('and beside Patroni, only a paused one leaves the start to an operator', () => {
    const members = { alpha: stopped({ end: end + 2_048n }), beta: standby() };
    const patroniCandidates = patronis('beta');
    expect(firstSteps(keysOf(members, { patroniCandidates }))[0]).toBe('startPatroni alpha');
    const config = aKey(leadConfig({}, { pause: true }));
    expect(firstSteps(keysOf(members, { patroniCandidates, config }))[0]).toBe('startPrimary alpha');
  });
});

describe('beside a leader', () => {
  const leader = aKey('beta', { modifyIndex: 30, session: sessionOf('beta') });
  const beta = member('alpha', { timeline: 2 });
  const fixFor = (keys: ClusterKeys, name: string): readonly string[] =>
    assess(keys).concerns.flatMap((concern) => (concern.member === name ? named(concern.fix) : []));

  test('a stopped former primary is rejoined, and a stopped standby is started', () => {
    const keys = keysOf({ beta, alpha: stopped(), gamma: stopped({ role: 'standby' }) }, { leader });
    expect(fixFor(keys, 'alpha')).toEqual(['rejoin alpha']);
    expect(fixFor(keys, 'gamma')).toEqual(['startStandby gamma']);
  });

  test('a paused leader whose server is stopped is critical, until the resume starts it', () => {
    const managed = (name: string, over: Partial<Member>): Member =>
      aMember(name, { ...over, extras: { ...aMember(name).extras!, candidacy: { unfit: null } } });
    const members = { beta: managed('alpha', { state: 'stopped' }), gamma: managed('gamma', {}) };
    const keys = keysOf(members, { leader, config: aKey(leadConfig({}, { pause: true })) });
    expect(assess(keys).health).toBe('critical');
    expect(firstSteps(keys)).toEqual(['resume']);
  });

  test('a standby that still follows a lost host is repointed', () => {
    const keys = keysOf({ beta, gamma: standby({ slots: ready }, { upstream: null }) }, { leader });
    expect(fixFor(keys, 'gamma')).toEqual(['repoint gamma']);
  });

  const stepsForLostSlot = (code: 'last_copy' | 'not_on_primary', timeline: number): readonly string[] => {
    const lost = new Map([['orders', { from: 0x3000n, why: 'it was not on beta', atWallMs: 0 }]]);
    const status = aKey(aStatus({ slots: new Map(), extras: { ...aStatus().extras!, logical: new Map(), lost } }));
    const slots = verdicts({ kind: 'orphan', reason: { code } });
    const gamma = member('gamma', { timeline, slots }, { upstream: timeline === 2 ? 'beta' : null });
    const { concerns } = assess(keysOf({ beta, gamma }, { leader, status }));
    return named(concerns.find((concern) => concern.code === 'changes_lost')?.fix ?? null);
  };

  test('a lost slot is recreated only if no standby has a usable copy', () => {
    expect(stepsForLostSlot('last_copy', 2)).toEqual(['demote beta', 'promote gamma']);
    expect(stepsForLostSlot('not_on_primary', 2)[0]).toBe('recreateSlot');
  });

  test('the primary is not stopped for a copy whose standby has not followed it', () => {
    expect(stepsForLostSlot('last_copy', 1)).toEqual(['repoint gamma']);
  });
});

describe('promote', () => {
  const look = aStandbyLook({ receivedLsn: end, replayedLsn: end });
  const costIn = (members: Readonly<Record<string, Member>>, asked: Asked = new Map(), own = look) => {
    const { refusal, losses, better } = promotionCost(keysOf(members), 'beta', own, asked);
    return { refusal, losses: losses.join('\n'), better: better?.name ?? null };
  };
  const answers = (name: string, answer: NonNullable<ReturnType<Asked['get']>>): Asked => new Map([[name, answer]]);
  const free = { refusal: null, losses: '', better: null };

  test.each(['error', 'wal'] as const)('refuses beside a primary that shows only %s', (kind) => {
    const { refusal } = costIn({ alpha: member('alpha', {}), beta: standby() }, answers('alpha', { kind }));
    expect(refusal).toMatch(/^alpha is running/);
  });

  test("does not believe a dead host's key, and does not take a standby's error for a primary", () => {
    expect(costIn({ alpha: member('alpha', {}), beta: standby() }, answers('alpha', { kind: 'none' }))).toEqual(free);
    expect(costIn({ beta: standby(), gamma: standby() }, answers('gamma', { kind: 'error' }))).toEqual(free);
  });

  test('asks nothing in a switchover', () => {
    expect(costIn({ alpha: stopped({ end: end - 8n }), beta: standby() })).toEqual(free);
  });

  test('names the commits that only the stopped primary has', () => {
    const { losses, better } = costIn({ alpha: stopped({ end: end + 2_048n }), beta: standby() });
    expect(losses).toContain('alpha has 2 kB more WAL than beta');
    expect(better).toBe('alpha');
  });

  test("believes a standby's answer rather than its older key", () => {
    const asked = answers('gamma', { kind: 'standby', systemIdentifier, position: end + 2_048n });
    expect(costIn({ beta: standby(), gamma: standby() }, asked).losses).toContain('gamma has 2 kB more WAL than beta');
  });

  test('warns of a later timeline at any position, and ignores an earlier one', () => {
    const at = (timeline: number, receiveLsn: bigint) => ({
      beta: standby(),
      gamma: standby({ timeline, receiveLsn }),
    });
    expect(costIn(at(9, 0x4000n)).losses).toContain('gamma is on a later timeline than beta');
    expect(costIn(at(1, end + 2_048n), new Map(), { ...look, timeline: 2 })).toEqual(free);
  });

  test('names a slot that it loses, and the standby that keeps it', () => {
    const { losses, better } = costIn({ beta: standby({ lastSlots: missing }), gamma: standby() });
    expect(losses).toMatch(/^slot orders .* on beta/);
    expect(better).toBe('gamma');
  });

  test('names a member whose data is unknown', () => {
    const roster = aKey(new Map([['gamma', { connUrl: 'postgres://gamma.test', lastSeenWallMs: null }]]));
    const { losses, better } = promotionCost(keysOf({ beta: standby() }, { roster }), 'beta', look, new Map());
    expect(losses).toEqual([expect.stringContaining('the data of gamma is unknown')]);
    expect(better?.name).toBe('gamma');
  });

  test('finds a missing copy without its agent', () => {
    const { losses, better } = costIn({ gamma: standby() }, new Map(), { ...look, slots: [] });
    expect(losses).toBe('orders would be lost: beta has no usable copy');
    expect(better).toBe('gamma');
  });

  test('names a consumer that it would refuse, but asks only if another standby admits it', () => {
    const beta = standby({}, { problems: ['consumer_not_admitted'] });
    expect(costIn({ beta })).toMatchObject({ losses: expect.stringContaining('not_admitted') as string, better: null });
    expect(costIn({ beta, gamma: standby() }).better).toBe('gamma');
  });
});

describe('the first three lines', () => {
  const behind = standby({ receiveLsn: end - 2_048n, xlogLocation: end - 2_048n, lastSlots: missing });

  test.each<[string, Readonly<Record<string, Member>>, readonly string[]]>([
    [
      "the primary's host is lost",
      { beta: standby() },
      [
        'The primary, alpha, is down or unreachable.',
        'Promoting beta may lose the last commits, but no slot.',
        "Make sure that no primary runs, then run `slotkeeper promote` on beta as the server's user.",
      ],
    ],
    [
      'the standby also lags and lacks the slot',
      { beta: behind },
      [
        'The primary, alpha, is down or unreachable.',
        'Promoting beta loses at least 2 kB of WAL, and endangers slot orders.',
        'If possible, first run `systemctl start slotkeeper` on alpha as root; otherwise see below.',
      ],
    ],
    [
      'the primary is stopped',
      { alpha: stopped(), beta: behind },
      ['The primary, alpha, is down.', 'Clients cannot write. alpha has the best data.', 'Start PostgreSQL on alpha.'],
    ],
    [
      'only its agent is stopped',
      { beta: hearing('primary') },
      [
        'The primary, alpha, is running without its agent.',
        "The standbys' copies of the slots do not advance. Promote no standby.",
        'Run `systemctl start slotkeeper` on alpha as root.',
      ],
    ],
  ])('say what happened, what it costs and what to run if %s', (_what, members, lines) => {
    expect(summaryOf(assess(keysOf(members)))).toEqual(lines);
  });

  test('name every lost slot', () => {
    const status = aStatus();
    const lost = new Map(
      ['invoices', 'orders'].map((slot) => [slot, { from: end, why: 'it is missing', atWallMs: 0 }]),
    );
    const keys = keysOf(
      { alpha: member('alpha', {}), beta: member('beta', {}) },
      {
        leader: aKey('alpha', { session: sessionOf('alpha') }),
        status: aKey({ ...status, extras: { ...status.extras!, lost } }),
      },
    );
    expect(summaryOf(assess(keys))[1]).toBe('The consumers of slots invoices and orders get no changes until you act.');
  });

  test('have names instead of codes and at most 50 words, whatever a member reports', () => {
    const leader = aKey('alpha', { modifyIndex: 30, session: sessionOf('alpha') });
    for (const [code, entry] of Object.entries<Entry>(problemEntries)) {
      const keys = keysOf({ alpha: member('alpha', {}), beta: member('beta', {}, { problems: [code] }) }, { leader });
      const lines = summaryOf(assess(keys), undefined, actionOf(entry, 'observe'));
      expect(lines, code).toHaveLength(3);
      expect(lines.join(' ').split(' ').length, code).toBeLessThanOrEqual(50);
      expect(lines[0], code).not.toContain(`: ${code}`);
    }
  });
});

test('a member key carries what was heard, and the stopped data', () => {
  const complain = (): never => expect.fail('the key is readable');
  for (const one of [
    hearing('wal'),
    standby({}, { absentSlots: 0, isUnpolled: true }),
    stopped(),
    stopped({ role: null, timeline: null, end: null }),
  ])
    expect(decodeMember(encodeMember(one), complain)?.extras).toEqual(one.extras);
});

describe('a standby that cannot report everything', () => {
  test('is awaited while it starts', () => {
    const keys = keysOf({ beta: standby(), gamma: standby({ state: 'starting' }) });
    expect(textOf(assess(keys).concerns[0]!.fix!)).toMatch(/^wait until PostgreSQL on gamma has started/);
    expect(firstSteps(keys)).toEqual([]);
  });

  test('is preferred for its copies, also if its agent has no verdicts on them', () => {
    const restarted = (absentSlots: number): Member =>
      member('beta', { replicationState: null, slots: new Map() }, { absentSlots });
    expect(answerIn(keysOf({ beta: restarted(1), gamma: restarted(0) }))).toBe('promote gamma');
    expect(answerIn(keysOf({ beta: restarted(0), gamma: standby({}, { absentSlots: 0 }) }))).toBe('promote gamma');
    const unready = (absentSlots: number): Member => standby({ lastSlots: missing }, { absentSlots });
    expect(answerIn(keysOf({ beta: unready(1), gamma: unready(0) }))).toBe('promote gamma');
  });
});
