import { describe, expect, test } from 'vitest';
import { alarmAfter, nextAlarm } from '../../../../src/agent/plan/alarm.ts';
import { alertOf, isOutdated, pendingText } from '../../../../src/agent/plan/alert-check.ts';
import { type Finding, findingsOf } from '../../../../src/agent/plan/findings.ts';
import { isUrgent, kindOfProblem } from '../../../../src/domain/alert-kind.ts';
import type { ClusterKeys, Member } from '../../../../src/domain/cluster.ts';
import type { Tenure } from '../../../../src/domain/records.ts';
import type { CheckState } from '../../../../src/domain/service.ts';
import { alertRules } from '../../../../src/report/monitoring/alerts.ts';
import { type Alarm, noAlarm } from '../../../../src/turn/alarm.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aBid, aRequest } from '../../../support/lead.ts';
import { withKeys } from '../../../support/situations.ts';
import { aKey, aMember, sessionOf, someKeys } from '../../../support/turns.ts';

const passing = (id: string): Finding => ({ id, kind: 'transient', status: 'warning' });
const slot = passing('slot');
const missing = passing('missing');
const noStandby: Finding = { id: 'failover', kind: 'transient', status: 'critical' };
const unchecked: Finding = { id: 'Consul', kind: 'unchecked', status: 'warning' };
const noStream: Finding = { id: 'streams', kind: 'harm', status: 'warning' };
const loss: Finding = { id: 'loss', kind: 'loss', status: 'critical' };

const atRest: Alarm = { state: 'passing', occurrences: new Map(), wrongSinceMs: null };

type Phase = readonly [seconds: number, ...findings: readonly Finding[]];

/** Each change of the alarm's state, with its second. */
function changesIn(phases: readonly Phase[], state: Alarm['state'] = 'passing'): string {
  let alarm: Alarm = state === 'passing' ? atRest : { ...noAlarm, state };
  const seconds = phases.flatMap(([length, ...findings]) => Array.from({ length }, () => findings));
  const changes: string[] = [];
  for (const [second, findings] of seconds.entries()) {
    const next = alarmAfter(alarm, findings, second * 1_000);
    if (next.state !== alarm.state) changes.push(`${second} ${next.state}`);
    alarm = next;
  }
  return changes.join(', ');
}

const repeated = (times: number, ...phases: readonly Phase[]): readonly Phase[] =>
  Array.from({ length: times }, () => phases).flat();

describe('the alarm', () => {
  test.for<[string, readonly Phase[], string]>([
    ['a loss', [[1, loss]], '0 critical'],
    ['harm, beside a state that has not lasted', [[1, noStream, noStandby]], '0 warning'],
    ['a state that passes', [[29, noStandby], [1]], '0 brief, 5 pending, 29 passing'],
    ['a state that lasts', [[31, noStandby]], '0 brief, 5 pending, 30 critical'],
    ['a check that cannot be made', [[31, unchecked]], '0 brief, 5 pending, 30 warning'],
    [
      'two states in turn',
      [
        [20, slot],
        [20, missing],
      ],
      '0 brief, 5 pending',
    ],
    ['a state that replaces an alert', [[31, slot], [2, missing], [1]], '0 brief, 5 pending, 30 warning, 33 passing'],
    [
      'a state that follows harm',
      [
        [1, loss],
        [1, noStandby],
        [1, slot],
      ],
      '0 critical, 2 warning',
    ],
    ['a short break', [[28, slot], [2], [5, slot]], '0 brief, 5 pending, 28 passing, 30 brief, 34 warning'],
    ['an alert that returns', [[31, slot], [20], [1, slot]], '0 brief, 5 pending, 30 warning, 31 passing, 51 warning'],
  ])('with %s', ([, phases, changes]) => {
    expect(changesIn(phases)).toBe(changes);
  });

  test('is raised by the fourth return within ten minutes', () => {
    expect(changesIn(repeated(4, [3, slot], [57]))).toMatch(/123 passing, 180 brief, 182 warning, 183 passing$/);
    expect(changesIn(repeated(10, [3, slot], [297]))).not.toContain('warning');
  });

  test.for([2, 10])('is not raised by a job whose slot is unprotected for a second, with breaks of %i s', (seconds) => {
    expect(changesIn(repeated(100, [1, slot], [seconds]))).not.toContain('warning');
  });

  test.for<[number, boolean]>([
    [199, true],
    [200, false],
  ])('is raised by four returns that are %i s apart: %s', ([seconds, isRaised]) => {
    expect(changesIn(repeated(4, [3, slot], [seconds - 3])).includes('warning')).toBe(isRaised);
  });

  test.for<[number, string]>([
    [59, '90 warning'],
    [60, '91 brief'],
  ])('returns at once only within a minute of its end: after %i s it is "%s"', ([seconds, change]) => {
    expect(changesIn([[31, slot], [seconds], [1, slot]])).toBe(`0 brief, 5 pending, 30 warning, 31 passing, ${change}`);
  });

  test.for<[number, string]>([
    [4, '32 brief, 37 pending, 38 warning'],
    [5, '33 brief, 38 pending, 63 warning'],
  ])('starts counting again only after a break of 5 s: after %i s it is "%s"', ([seconds, changes]) => {
    expect(changesIn([[28, slot], [seconds], [31, slot]])).toBe(`0 brief, 5 pending, 28 passing, ${changes}`);
  });

  test('forgets a state ten minutes after its end, and is then left as it is', () => {
    const ended = alarmAfter(alarmAfter(noAlarm, [slot], 0), [], 1_000);
    expect(alarmAfter(ended, [], 600_999).occurrences.size).toBe(1);
    const atRest = alarmAfter(ended, [], 601_000);
    expect(atRest.occurrences.size).toBe(0);
    expect(alarmAfter(atRest, [], 602_000)).toBe(atRest);
  });

  test('is raised by a state that is present most of the time', () => {
    expect(changesIn(repeated(12, [4, slot], [1]))).toContain('warning');
  });

  test('is raised by an endless series of states', () => {
    const series = Array.from({ length: 13 }, (_, index): Phase => [10, passing(`slot${index}`)]);
    expect(changesIn(series)).toBe('0 brief, 5 pending, 120 warning');
  });

  test.for<[string, readonly Phase[], string]>([
    ['nothing is wrong', [[3, missing], [1]], '3 passing'],
    ['it has read the keys, if nothing is wrong', [[1]], '0 passing'],
    [
      'a series of states has lasted',
      [
        [20, slot],
        [20, missing],
      ],
      '30 warning',
    ],
    ['a state has lasted', [[31, noStandby]], '30 critical'],
    [
      'it sees harm',
      [
        [7, slot],
        [1, loss],
      ],
      '7 critical',
    ],
  ])('of a restarted agent is undecided until %s', ([, phases, changes]) => {
    expect(changesIn(phases, 'restarted')).toBe(changes);
  });

  test('of a new agent takes no harm of its first seconds for proved', () => {
    expect(changesIn([[1, unchecked], [3, loss], [1]], 'unread')).toBe('0 brief, 4 passing');
    expect(changesIn([[6, loss]], 'unread')).toBe('0 brief, 5 critical');
    expect(changesIn([[6, loss]], 'restarted')).toBe('5 critical');
    expect(changesIn([[1], [1, loss]], 'unread')).toBe('0 passing, 1 critical');
  });

  test.for([
    ['beta', 'restarted'],
    ['newcomer', 'brief'],
  ] as const)('of %s begins as %s', ([name, state]) => {
    const view = withKeys('beta', {}, { session: { kind: 'none', why: 'not created yet' } });
    const started = { ...view, self: { ...view.self, name }, memory: { ...view.memory, alarm: noAlarm } };
    expect(nextAlarm(started, [])?.state).toBe(state);
  });

  /** The View of an agent without a session, which is a finding that must last. */
  function viewWith(alarm: Alarm, keys: Partial<ClusterKeys> = {}): View {
    const view = withKeys('beta', keys, { session: { kind: 'none', why: 'not created yet' } });
    return { ...view, memory: { ...view.memory, alarm } };
  }

  test('of an agent that only the roster remembers begins as restarted', () => {
    const members = new Map([...someKeys().members].filter(([name]) => name !== 'beta'));
    const roster = aKey(new Map([['beta', { connUrl: null, lastSeenWallMs: null }]]));
    expect(nextAlarm(viewWith(noAlarm, { members, roster }), [])?.state).toBe('restarted');
  });

  test('that has been decided does not become undecided again', () => {
    expect(nextAlarm(viewWith({ ...atRest, state: 'warning' }), [])?.state).toBe('warning');
  });

  test('is left alone before the keys are read, and by an agent that registers no service', () => {
    const view = viewWith(noAlarm);
    expect(nextAlarm({ ...view, consul: { ...view.consul, keys: null } }, [])).toBe(noAlarm);
    expect(nextAlarm({ ...view, self: { ...view.self, registerService: false } }, [])).toBe(noAlarm);
  });
});

describe('a finding is urgent', () => {
  const membersOf = (members: Readonly<Record<string, Member>>): ClusterKeys['members'] =>
    new Map(Object.entries(members).map(([name, value]) => [name, aKey(value, { session: sessionOf(name) })]));
  const alpha = aMember('alpha');
  const beta = aMember('beta');
  const cutOff = aMember('beta', { replicationState: null });
  const unqueried = { ...cutOff, extras: { ...cutOff.extras!, isUnpolled: true } } as const;
  const stopped = aMember('alpha', { state: 'stopped' });
  const unpolled = aMember('alpha', { role: 'uninitialized', state: 'starting' });
  const request = (scheduledAt: string | null) => aRequest({ leader: 'alpha', candidate: 'beta', scheduledAt });
  const bidding = { ...cutOff, extras: { ...cutOff.extras!, bid: aBid() } };
  const roster = aKey(new Map(['alpha', 'beta'].map((name) => [name, { connUrl: null, lastSeenWallMs: null }])));
  const leaderHistory = aKey([{ leader: 'alpha' } as Tenure]);

  test.for<[boolean, string, Readonly<Record<string, Member>>, Partial<ClusterKeys>]>([
    [true, 'no standby streams', { alpha, beta: cutOff }, {}],
    [true, "the leader's server has stopped", { alpha: stopped, beta }, {}],
    [true, 'the primary is gone', { beta: cutOff }, { leader: null }],
    [true, 'a new agent finds its primary down', { alpha: unpolled, beta: cutOff }, { leader: null }],
    [false, "the only standby's last poll has failed", { alpha, beta: unqueried }, {}],
    [false, 'a switchover has stopped the leader', { alpha: stopped, beta: bidding }, { failover: request(null) }],
    [
      true,
      'a switchover is only scheduled',
      { alpha: stopped, beta: bidding },
      { failover: request('2099-01-01T00:00:00Z') },
    ],
    [false, 'no standby streams from a new leader yet', { alpha, beta: cutOff }, { status: null }],
    [false, "only the primary's agent is gone", { beta }, { leader: null }],
    [false, 'its new agent has not polled it yet', { alpha: unpolled, beta }, { leader: null }],
    [false, 'its new agent has kept the leader key', { alpha: unpolled, beta }, {}],
    [false, 'its new agent has no leader key yet', { alpha, beta }, { leader: null }],
    [false, 'the only standby restarts', { alpha, beta: aMember('beta', { state: 'starting' }) }, {}],
    [false, "the only standby's agent is gone", { alpha }, {}],
  ])('%s: %s', ([expected, , members, keys]) => {
    const findings = findingsOf(withKeys('beta', { ...keys, roster, leaderHistory, members: membersOf(members) }), []);
    expect(findings).not.toEqual([]);
    expect(findings.some(({ kind }) => isUrgent(kind))).toBe(expected);
  });
});

describe('the text of the alert', () => {
  const alarmIn = (state: Alarm['state']): Alarm => ({ ...noAlarm, state });
  const checkWith = (output: string, gist = ''): CheckState => ({ status: 'warning', output, gist });
  const reported = (check: CheckState, state: Alarm['state']): CheckState => ({
    ...check,
    alert: alertOf(alarmIn(state), check, undefined),
  });

  test.for<[string, string, boolean]>([
    ['node2 lacks 900 kB', 'node2 lacks 1.5 GB', false],
    ['it is at 0/3A000060 for 50 s', 'it is at 1/B0 for 2 min', false],
    ['node2 lacks 1 GB', 'node3 lacks 1 GB', true],
    ['1 of 3 slots ready', '2 of 3 slots ready', true],
    ['loss 17 is not acknowledged', 'loss 18 is not acknowledged', true],
  ])('from "%s" to "%s" is news: %s', ([before, now, isNews]) => {
    const alert = alertOf(alarmIn('warning'), checkWith(now), reported(checkWith(before), 'warning'));
    expect(alert?.output.split('\n')[0]).toBe(isNews ? now : before);
  });

  test('says that its figures may be outdated', () => {
    expect(reported(checkWith('it lacks 1 GB'), 'warning').alert?.output).toContain('For current figures');
  });

  test('stays through a brief state, and then no longer says that all is well', () => {
    const good = reported(checkWith('both slots survive'), 'passing');
    const bad = checkWith('slot orders would be lost');
    expect(alertOf(alarmIn('brief'), bad, good)).toBe(good.alert);
    expect(isOutdated(good.alert ?? null, alarmIn('pending'))).toBe(true);
    const pending = alertOf(alarmIn('pending'), bad, good);
    expect(pending).toEqual({ status: 'passing', output: pendingText });
    expect(isOutdated(pending, alarmIn('pending'))).toBe(false);
    expect(isOutdated(pending, alarmIn('passing'))).toBe(true);
  });
});

test('no Prometheus rule fires at once for a problem that may pass', () => {
  const immediate = alertRules.filter((rule) => /^[12]?\ds$/.test(rule.for));
  const codes = immediate.flatMap(({ expr }) => /code="(\w+)"/.exec(expr)?.[1] ?? []);
  expect(codes).not.toEqual([]);
  expect(codes.filter((code) => !isUrgent(kindOfProblem(code)))).toEqual([]);
});
