import { describe, expect, it } from 'vitest';
import type { Turn } from '../../../src/agent/plan/plan.ts';
import type { Finding } from '../../../src/commands/doctor/checkup.ts';
import { examine, findingLines, withCommand } from '../../../src/commands/doctor/doctor.ts';
import { forRejoin, warning } from '../../../src/commands/doctor/failover/members.ts';
import { skippedIn } from '../../../src/commands/doctor/skipped.ts';
import { findingsOf } from '../../../src/commands/doctor/upkeep-checkup.ts';
import type { Member } from '../../../src/domain/cluster.ts';
import { stepsOf, textOf } from '../../../src/domain/hints/hint.ts';
import { step } from '../../../src/domain/hints/steps.ts';
import type { ServerLook } from '../../../src/domain/server.ts';
import { startRest } from '../../support/rest.ts';
import {
  aKey,
  aMember,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  aTurn,
  aView,
  nowMs,
  sessionOf,
  someKeys,
  systemIdentifier,
} from '../../support/turns.ts';
import { plain } from './some-cluster.ts';

const never = new AbortController().signal;
const wrong = (findings: readonly Finding[]) => findings.filter(({ state }) => state !== 'ok');
const about = (findings: readonly Finding[], subject: string, member: string | null = 'beta') =>
  findings.find((finding) => finding.subject === subject && finding.member === member);

function turnOf(name: string, keys: ReturnType<typeof someKeys>, over: Parameters<typeof aTurn>[1] = {}): Turn {
  return aTurn(name, { ...over, view: { consul: { contact: { kind: 'good', atMs: nowMs }, keys }, ...over.view } });
}

/** What `problemed` says of itself over REST, and the key under which it is found. */
async function problemed(problems: Turn['plan']['problems']): Promise<Member> {
  const rest = await startRest();
  rest.server.show(aTurn('beta', { plan: { problems } }));
  const { extras } = aMember('beta');
  const codes = problems.map(({ code }) => code);
  return aMember('beta', { apiUrl: `${rest.url}/patroni`, extras: { ...extras!, problems: codes } });
}

const walLevel = {
  code: 'wal_level',
  severity: 'error',
  what: 'wal_level is replica, but logical slots require logical',
  fix: 'ALTER SYSTEM SET wal_level = logical; then restart the server',
} as const;

describe('a healthy cluster', () => {
  it('has each prerequisite with what was found, and nothing wrong', async () => {
    const findings = await examine(aTurn('beta'), never);
    expect(wrong(findings)).toEqual([]);
    expect(about(findings, 'leader', null)?.found).toBe('alpha');
    expect(about(findings, 'gate', null)?.found).toMatch(
      /^not enforced: failover_slots\.standby_slot_names is not set/,
    );
    expect(about(findings, 'server')?.found).toBe('PostgreSQL 15.18, standby');
    expect(about(findings, 'wal_level')?.found).toBe('logical');
    expect(about(findings, 'max_replication_slots')?.found).toBe('1 of 10 are used');
    expect(about(findings, 'max_slot_wal_keep_size')?.found).toBe('unlimited');
    expect(about(findings, 'primary_slot_name')?.found).toBe('beta');
    expect(about(findings, 'hot_standby_feedback')?.found).toBe('on');
    expect(about(findings, 'Consul session')?.found).toMatch(/^TTL 15 s/);
    expect(about(findings, 'slots')?.found).toBe('1 of 1 slots ready');
    expect(about(findings, 'server', 'alpha')?.found).toBe('PostgreSQL 15.18, primary, running');
    expect(about(findings, 'agent', 'alpha')?.found).toBe('slotkeeper 0.1.0');
  });

  it('tells from whom another standby streams', async () => {
    const findings = await examine(aTurn('alpha'), never);
    expect(about(findings, 'stream')).toMatchObject({ state: 'ok', found: 'from alpha, through the slot beta' });
  });
});

describe('this server', () => {
  it('has its problems in place of the prerequisites that they are about', async () => {
    const findings = await examine(aTurn('beta', { plan: { problems: [walLevel] } }), never);
    expect(wrong(findings)).toEqual([
      { member: 'beta', subject: 'wal_level', state: 'error', found: walLevel.what, fix: walLevel.fix },
    ]);
    expect(findings.filter(({ subject, member }) => subject === 'wal_level' && member === 'beta')).toHaveLength(1);
  });

  it('has the problems that only its running agent can know, and those that one look shows once', async () => {
    const failed = { code: 'native_setting', severity: 'error', what: 'could not be set', fix: null } as const;
    const member = await problemed([walLevel, failed]);
    const { members } = someKeys();
    const keys = someKeys({ members: new Map(members).set('beta', aKey(member, { session: sessionOf('beta') })) });
    expect(wrong(await examine(turnOf('beta', keys, { plan: { problems: [walLevel] } }), never))).toEqual([
      { member: 'beta', subject: 'wal_level', state: 'error', found: walLevel.what, fix: walLevel.fix },
      { member: 'beta', subject: 'native_setting', state: 'error', found: 'could not be set', fix: null },
    ]);
  });

  it("has its running agent's account of a deleted configuration", async () => {
    const known = { code: 'config_deleted', severity: 'warning', what: 'its last values stay', fix: null } as const;
    const members = new Map(someKeys().members).set(
      'beta',
      aKey(await problemed([known]), { session: sessionOf('beta') }),
    );
    const problems = [{ ...known, severity: 'error', what: 'its values are unknown' } as const];
    const findings = await examine(turnOf('beta', someKeys({ members }), { plan: { problems } }), never);
    expect(wrong(findings)).toMatchObject([{ state: 'warning', found: known.what }]);
  });

  it('is not well in a setting that its running agent could not change', async () => {
    const what = 'hot_standby_feedback is off and could not be enabled: permission denied';
    const member = await problemed([{ code: 'hot_standby_feedback', severity: 'error', what, fix: null }]);
    const keys = someKeys({
      members: new Map(someKeys().members).set('beta', aKey(member, { session: sessionOf('beta') })),
    });
    const findings = (await examine(turnOf('beta', keys), never)).filter(
      ({ subject }) => subject === 'hot_standby_feedback',
    );
    expect(findings).toMatchObject([{ state: 'error', found: what }]);
  });

  const contact = { kind: 'broken', sinceMs: nowMs, why: 'connect ECONNREFUSED' } as const;
  const findingsWhenStopped = (role: 'primary' | 'standby', timeline: number | null, keys = someKeys()) => {
    const stoppedData = { role, systemIdentifier, timeline, end: timeline === null ? null : 0x5000n };
    const local = { ...aView('beta').local, trouble: 'not_running', contact, stoppedData } as const;
    return examine(turnOf('beta', keys, { view: { local } }), never);
  };

  it('that does not answer is an error, with what to do about it', async () => {
    const findings = await findingsWhenStopped('standby', 1);
    expect(about(findings, 'server')).toEqual({
      member: 'beta',
      subject: 'server',
      state: 'error',
      found: 'cannot query PostgreSQL: connect ECONNREFUSED',
      fix: step.startStandby('beta'),
    });
    expect(about(findings, 'wal_level')).toBeUndefined();
  });

  it.each([1, null])("that has a primary's data of timeline %s is never started beside the leader", async (own) => {
    const { fix = null } = about(await findingsWhenStopped('primary', own), 'server') ?? {};
    expect(textOf(fix)).toMatch(/^do not start it as it is, because alpha is running.*copy its data directory/);
    expect(stepsOf(fix).map(({ name }) => name)).toEqual(['rejoin']);
  });

  it('that was promoted after the leader is neither started nor given up without a decision', async () => {
    const { fix = null } = about(await findingsWhenStopped('primary', 2), 'server') ?? {};
    expect(textOf(fix)).toMatch(
      /^decide first.*timeline 2 here, 1 on alpha.*do not start this server while alpha runs/,
    );
    expect(stepsOf(fix).map(({ name }) => name)).toEqual(['rejoin']);
  });

  it('that is stopped is compared with a stopped rival, also by its own reading of its data', async () => {
    const members = new Map([['alpha', aKey(aMember('alpha', { state: 'stopped' }), { session: sessionOf('alpha') })]]);
    const findings = await findingsWhenStopped('primary', 2, someKeys({ leader: null, members }));
    expect(textOf(about(findings, 'server')?.fix ?? null)).toMatch(
      /^decide first which data to keep: beta \(timeline 2, 0\/5000\) and alpha \(timeline 1, .*To keep beta: start PostgreSQL on beta.*explain older_timeline/,
    );
  });

  it('without a running agent, and without a session for one', async () => {
    const { members } = someKeys();
    const keys = someKeys({ members: new Map([...members].filter(([name]) => name !== 'beta')) });
    const session = { kind: 'none', why: 'Permission denied' } as const;
    const findings = await examine(turnOf('beta', keys, { view: { session } }), never);
    expect(about(findings, 'agent')).toMatchObject({ state: 'warning', found: 'no agent runs under this name' });
    expect(about(findings, 'Consul session')).toMatchObject({
      state: 'error',
      found: 'cannot be created: Permission denied',
    });
  });

  it('whose name the agent of another server has', async () => {
    const members = new Map([
      ['beta', aKey(aMember('beta', { connUrl: 'postgres://copied.test:5432/postgres' }), { session: 'theirs' })],
    ]);
    const finding = about(await examine(turnOf('beta', someKeys({ members })), never), 'agent');
    expect(finding).toMatchObject({ state: 'error', found: expect.stringContaining('copied.test') as string });
  });

  it('with idle slots that cost much, and with WAL that cannot be archived', () => {
    const idleSlots = [
      { name: 'small', bytes: 1024, transactions: 10 },
      { name: 'billing', bytes: 5 * 1024 ** 3, transactions: null },
    ];
    const archive = { failed: '000000010000000000000007', failures: 3 };
    expect(findingsOf('beta', { dataDir: null, idleSlots, archive }).map(({ found }) => found)).toEqual([
      'slot billing has no consumer, and retains 5.0 GiB of WAL',
      expect.stringMatching(/^000000010000000000000007 cannot be archived \(3 failures so far\)/),
    ]);
    expect(findingsOf('beta', { dataDir: null, idleSlots: [], archive: { failed: null, failures: 3 } })).toEqual([]);
  });

  it('with a TTL that Consul has changed: said once, in the words of the problem', async () => {
    const session = { kind: 'held', id: sessionOf('beta'), ttlSeconds: 30, clampedFrom: 15, renewedAtMs: 0 } as const;
    const problem = { code: 'session_ttl', severity: 'warning', what: 'not 15 s', fix: 'set ttl to 60' } as const;
    const reported = new Map([['session_ttl', problem]]);
    const findings = await examine(aTurn('beta', { view: { session, reported } }), never);
    expect(wrong(findings)).toEqual([
      { member: 'beta', subject: 'session_ttl', state: 'warning', found: 'not 15 s', fix: 'set ttl to 60' },
    ]);
    expect(about(findings, 'Consul session')).toBeUndefined();
  });

  it('with a password where a reload would write it into the log', async () => {
    const settings = { ...aStandbyLook().settings, conninfoHasPassword: true };
    const withSettings = (name: string, look: ServerLook) =>
      aTurn(name, { view: { local: { ...aView(name).local, look: { ...look, settings } } } });
    expect(wrong(await examine(withSettings('beta', aStandbyLook()), never))).toMatchObject([
      {
        member: 'beta',
        subject: 'primary_conninfo',
        state: 'warning',
        fix: expect.stringContaining('passfile') as string,
      },
    ]);
    // What a primary has in it is of no use to it, until it is a standby.
    expect(
      about(await examine(withSettings('alpha', aPrimaryLook()), never), 'primary_conninfo', 'alpha'),
    ).toBeUndefined();
  });

  it('with a slot that is not ready', async () => {
    const look = aStandbyLook({ slots: [] });
    const findings = await examine(aTurn('beta', { view: { local: { ...aView('beta').local, look } } }), never);
    expect(about(findings, 'slots')).toMatchObject({ state: 'warning', fix: null });
    expect(about(findings, 'slots')?.found).toMatch(/^0 of 1 slots ready; orders: not ready \(/);
  });
});

describe('the cluster', () => {
  it.each([
    [{ leader: null }, { subject: 'leader', state: 'warning' }],
    [{ status: null }, { subject: 'status', state: 'error', found: 'alpha has not published its slots' }],
    [
      { config: null, configText: null },
      { subject: 'configuration', state: 'ok', found: 'not in Consul; the defaults apply' },
    ],
  ])('%j', async (over, expected) => {
    const findings = await examine(turnOf('beta', someKeys(over)), never);
    expect(findings).toContainEqual(expect.objectContaining({ member: null, ...expected }));
  });

  it('has slots that are lost as errors, with where the loss begins', async () => {
    const status = aStatus();
    const lost = new Map([['gone', { from: 0x1000n, why: 'it was dropped', atWallMs: 0 }]]);
    const keys = someKeys({ status: aKey({ ...status, extras: { ...status.extras!, lost } }) });
    expect(about(await examine(turnOf('beta', keys), never), 'lost slot', null)).toMatchObject({
      state: 'error',
      found: 'gone: its consumer cannot get the changes since 0/1000 (it was dropped)',
    });
  });

  it('has members whose physical slots have one name', async () => {
    const members = new Map(['node-1', 'Node.1', 'node2'].map((name) => [name, aKey(aMember(name))]));
    const finding = about(await examine(turnOf('beta', someKeys({ members })), never), 'member names', null);
    expect(finding?.found).toMatch(/^Node\.1 and node-1 have the same physical slot, node_1,/);
  });

  it('leaves a cascade out of the gate as it should', async () => {
    const extras = { ...aMember('beta').extras!, upstream: 'beta' };
    const status = aStatus();
    const gate = {
      ...({ enforcedBy: 'synchronized_standby_slots', slots: ['beta'] } as const),
      leftOut: new Map([['gamma', 'it streams from beta']]),
    };
    const keys = someKeys({
      members: new Map([...someKeys().members, ['gamma', aKey(aMember('gamma', { extras }), { session: 's' })]]),
      status: aKey({ ...status, extras: { ...status.extras!, gate } }),
    });
    expect(about(await examine(turnOf('beta', keys), never), 'gate', null)).toMatchObject({
      state: 'ok',
      found: expect.stringContaining('left out: gamma (it streams from beta)') as string,
    });
  });

  it.each([
    [{ enforcedBy: 'synchronized_standby_slots', slots: ['beta'], leftOut: new Map() }, 'ok', null],
    [
      { enforcedBy: 'synchronized_standby_slots', slots: [], leftOut: new Map([['beta', 'behind']]) },
      'warning',
      /start these standbys/,
    ],
    [{ enforcedBy: null, slots: ['beta'], leftOut: new Map() }, 'warning', /upgrade to PostgreSQL 17/],
  ] as const)('the gate %j', async (gate, state, fix) => {
    const status = aStatus();
    const keys = someKeys({ status: aKey({ ...status, extras: { ...status.extras!, gate } }) });
    const finding = about(await examine(turnOf('beta', keys), never), 'gate', null);
    expect(finding?.state).toBe(state);
    if (fix === null) expect(finding?.fix).toBeNull();
    else expect(finding?.fix).toMatch(fix);
  });

  it('says once what several members say in the same words', async () => {
    const member = await problemed([walLevel]);
    const { members } = someKeys();
    const keys = someKeys({
      members: new Map(
        [...members].map(([name, key]) => [name, { ...key, value: name === 'beta' ? member : key.value }]),
      ),
    });
    const findings = await examine(turnOf('alpha', keys, { plan: { problems: [walLevel] } }), never);
    expect(wrong(findings)).toEqual([
      { member: null, subject: 'wal_level', state: 'error', found: walLevel.what, fix: walLevel.fix },
    ]);
  });
});

describe('another member', () => {
  const alive = { session: sessionOf('beta') };
  const findingsOf = async (member: Member | null, stamp: Parameters<typeof aKey>[1] = alive) => {
    const keys = someKeys({ members: new Map(someKeys().members).set('beta', aKey(member, stamp)) });
    return (await examine(turnOf('alpha', keys), never)).filter((finding) => finding.member === 'beta');
  };

  it('is asked for the words of its problems', async () => {
    const note = { code: 'privilege_monitor', severity: 'warning', what: 'may not see', fix: null } as const;
    expect(wrong(await findingsOf(await problemed([walLevel, note])))).toEqual([
      { member: 'beta', subject: 'wal_level', state: 'error', found: walLevel.what, fix: walLevel.fix },
      { member: 'beta', subject: 'privilege_monitor', state: 'warning', found: 'may not see', fix: null },
    ]);
  });

  it('that does not answer has its codes as errors, without the password in its address', async () => {
    const { extras } = aMember('beta');
    const member = aMember('beta', {
      apiUrl: 'http://agent:hush@127.0.0.1:1/patroni',
      extras: { ...extras!, problems: ['wal_level'] },
    });
    const findings = wrong(await findingsOf(member));
    expect(findings).toHaveLength(1);
    expect(findings[0]).toMatchObject({ subject: 'wal_level', state: 'error' });
    expect(findings[0]?.found).toMatch(/^its agent reports wal_level, but did not answer a request for details: ./);
    expect(textOf(findings[0]?.fix ?? null)).toContain('wal_level');
    expect(JSON.stringify(findings)).not.toContain('hush');
  });

  it('whose address answers with something else is not believed', async () => {
    const rest = await startRest();
    rest.server.show(aTurn('beta'));
    const { extras } = aMember('beta');
    const member = aMember('beta', { apiUrl: `${rest.url}/history`, extras: { ...extras!, problems: ['wal_level'] } });
    expect(wrong(await findingsOf(member))[0]?.found).toContain('no slotkeeper answers at');
  });

  it.each([
    ['a key that cannot be read', null, { problem: 'it is not JSON' }, { subject: 'key', state: 'error' }],
    ['another tool', aMember('beta', { extras: null }), alive, { subject: 'agent', state: 'warning' }],
    ['an agent that is gone', aMember('beta'), {}, { subject: 'agent', state: 'error' }],
    [
      'a server that is down, of which it is not asked from whom it streams',
      aMember('beta', { state: 'stopped', apiUrl: null, extras: { ...aMember('beta').extras!, upstream: null } }),
      alive,
      { subject: 'server', state: 'error', found: 'PostgreSQL is not running (stopped)' },
    ],
    [
      'a standby that streams from nobody knows whom',
      aMember('beta', { extras: { ...aMember('beta').extras!, upstream: null } }),
      alive,
      { subject: 'stream', state: 'warning' },
    ],
  ])('%s', async (_what, member, stamp, expected) => {
    expect(wrong(await findingsOf(member, stamp))).toMatchObject([expected]);
  });
});

describe('what is printed', () => {
  it('is grouped by member, the cluster first, then this host, with the fix under each', () => {
    const ok: Finding = { member: 'alpha', subject: 'server', state: 'ok', found: 'PostgreSQL 17.10', fix: null };
    const findings: readonly Finding[] = [
      ok,
      { member: 'beta', subject: 'wal_level', state: 'error', found: 'replica\u001b[2J', fix: 'ALTER SYSTEM …' },
      { ...ok, member: 'beta' },
      { member: null, subject: 'gate', state: 'warning', found: 'not enforced', fix: null },
    ];
    expect(findingLines(findings, 'shop', 'beta', plain)).toEqual([
      'Cluster shop',
      '  warning gate: not enforced',
      'beta (here)',
      '  error   wal_level: replica\\u001b[2J',
      '          fix: ALTER SYSTEM …',
      '  ok      server: PostgreSQL 17.10',
      'alpha',
      '  ok      server: PostgreSQL 17.10',
      '1 error, 1 warning',
    ]);
  });
});

describe('the state ok', () => {
  it('is not that of a note in JSON', () => {
    const note = forRejoin(warning('beta', 'wal_keep_size is 0', null));
    expect(withCommand(note)).toMatchObject({ state: 'warning', needed_for: 'rejoin' });
  });

  it('is not that of a check that was not made', async () => {
    const unmadeChecks = [{ subject: 'consumer logins', cause: 'not_possible', why: 'no right' }] as const;
    const look = aStandbyLook({ promotionObstacles: [], loginRefusals: [], unmadeChecks });
    const turn = turnOf('beta', someKeys(), { view: { local: { ...aView('beta').local, look } } });
    const findings = await examine(turn, never);
    expect([about(findings, 'promotion')?.state, about(findings, 'consumer logins')]).toEqual(['ok', undefined]);
    expect(skippedIn(turn.view)).toContainEqual({ subject: 'consumer logins', why: 'no right', fix: null });
  });
});
