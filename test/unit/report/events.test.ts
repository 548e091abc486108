import { describe, expect, test } from 'vitest';
import type { Plan, Turn } from '../../../src/agent/plan/plan.ts';
import { defaultConfig } from '../../../src/domain/default-config.ts';
import { eventsBetween } from '../../../src/report/changes/events.ts';
import type { AgentEvent } from '../../../src/report/event/event.ts';
import type { Contact, SessionState, View } from '../../../src/turn/view.ts';
import { aDisk } from '../../support/lead.ts';
import { aFailure, failuresOf, withLook } from '../../support/situations.ts';
import { aKey, aMember, aPrimaryLook, aTurn, aView, because, nowMs, sessionOf, someKeys } from '../../support/turns.ts';

const quiet: Partial<Plan> = { problems: [], holds: [] };

/** A turn of `beta` with nothing to complain about but what the test is about. */
function turn(view: Partial<View> = {}, plan: Partial<Plan> = {}): Turn {
  return aTurn('beta', { view, plan: { ...quiet, ...plan } });
}

function keysTurn(over: Parameters<typeof someKeys>[0]): Turn {
  return turn({ consul: { contact: { kind: 'good', atMs: nowMs }, keys: someKeys(over) } });
}

const kindsOf = (events: readonly AgentEvent[]): readonly string[] => events.map(({ kind }) => kind);

test('nothing new, nothing said', () => {
  expect(eventsBetween(turn(), turn())).toEqual([]);
});

test('a check that the agent cannot make is reported once', () => {
  const unmadeChecks = [{ subject: 'promotion', cause: 'not_possible', why: 'no right' }] as const;
  const unchecked = turn({ local: withLook('beta', { unmadeChecks }).local });
  expect(eventsBetween(turn(), unchecked)).toEqual([{ kind: 'not_checked', subject: 'promotion', why: 'no right' }]);
  expect(eventsBetween(unchecked, unchecked)).toEqual([]);
});

test('switching synchronous_mode off is reported by the leader', () => {
  const withMode = (member: string, synchronousMode: boolean): Turn =>
    aTurn(member, {
      view: { config: { ...defaultConfig, lead: { ...defaultConfig.lead, synchronousMode } } },
      plan: quiet,
    });
  for (const member of ['alpha', 'beta']) {
    const [on, off] = [withMode(member, true), withMode(member, false)];
    expect(eventsBetween(on, off)).toEqual([{ kind: 'synchronous_mode_off', isEcho: member === 'beta' }]);
    expect(eventsBetween(off, on)).toEqual([]);
  }
});

test('the first turn of a healthy agent tells who it is', () => {
  expect(kindsOf(eventsBetween(null, turn()))).toEqual([
    'consul_reachable',
    'session_acquired',
    'config_accepted',
    'leader_changed',
    'server_reachable',
    'role_changed',
  ]);
});

describe('Consul', () => {
  const consul = (contact: Contact, atMs: number): Turn => turn({ nowMs: atMs, consul: { contact, keys: someKeys() } });
  const good: Contact = { kind: 'good', atMs: nowMs };
  const broken: Contact = { kind: 'broken', sinceMs: nowMs, why: 'connect ECONNREFUSED' };

  test('is said to be away once, then as it grows older, and to be back with the length of the outage', () => {
    const ages = [0, 500, 9_000, 11_000, 40_000, 61_000, 100_000, 121_000];
    const turns = [
      consul(good, nowMs - 1),
      ...ages.map((age) => consul(broken, nowMs + age)),
      consul(good, nowMs + 130_000),
    ];
    const said = turns.slice(1).map((next, i) => eventsBetween(turns[i]!, next));
    expect(said.map(kindsOf)).toEqual([
      ['consul_unreachable'],
      [],
      [],
      ['consul_unreachable'],
      [],
      ['consul_unreachable'],
      [],
      ['consul_unreachable'],
      ['consul_reachable'],
    ]);
    expect(said[3]![0]).toMatchObject({ kind: 'consul_unreachable', why: 'connect ECONNREFUSED', ageMs: 11_000 });
    expect(said.at(-1)![0]).toEqual({ kind: 'consul_reachable', outageMs: 130_000 });
  });

  test('absent at the start is said', () => {
    expect(kindsOf(eventsBetween(null, consul(broken, nowMs)))).toContain('consul_unreachable');
  });
});

describe('session', () => {
  const held = (id: string, over: Partial<Extract<SessionState, { kind: 'held' }>> = {}): Turn =>
    turn({ session: { kind: 'held', id, ttlSeconds: 15, clampedFrom: null, renewedAtMs: nowMs, ...over } });
  const none = turn({ session: { kind: 'none', why: 'it was destroyed' } });

  test.each<[string, Turn, Turn, readonly Partial<AgentEvent>[]]>([
    ['lost', held('s1'), none, [{ kind: 'session_lost', session: 's1', why: 'it was destroyed' }]],
    ['acquired', none, held('s2'), [{ kind: 'session_acquired', session: 's2', ttlSeconds: 15 }]],
    ['renewed', held('s1'), held('s1', { renewedAtMs: nowMs + 5_000 }), []],
    [
      'replaced',
      held('s1'),
      held('s2'),
      [{ kind: 'session_lost', why: 'another one was created' }, { kind: 'session_acquired' }],
    ],
    [
      'clamped',
      none,
      held('s2', { ttlSeconds: 10, clampedFrom: 3 }),
      [{ kind: 'session_acquired' }, { kind: 'session_clamped', wantedSeconds: 3, ttlSeconds: 10 }],
    ],
    [
      'clamped as before',
      held('s1', { clampedFrom: 3 }),
      held('s2', { clampedFrom: 3 }),
      [{ kind: 'session_lost' }, { kind: 'session_acquired' }],
    ],
  ])('%s', (_what, before, after, expected) => {
    expect(eventsBetween(before, after)).toMatchObject(expected);
  });
});

describe('cluster', () => {
  test('a new leader', () => {
    const leader = aKey('beta', { session: sessionOf('beta'), modifyIndex: 31 });
    expect(eventsBetween(turn(), keysTurn({ leader }))).toContainEqual({
      kind: 'leader_changed',
      from: 'alpha',
      to: 'beta',
    });
  });

  test('a leader key without a session is nobody’s', () => {
    const events = eventsBetween(turn(), keysTurn({ leader: aKey('alpha', { modifyIndex: 30 }) }));
    expect(events).toContainEqual({ kind: 'leader_changed', from: 'alpha', to: null });
  });

  test('members that come and go', () => {
    const more = keysTurn({ members: new Map([...someKeys().members, ['gamma', aKey(aMember('gamma'))]]) });
    expect(eventsBetween(turn(), more)).toEqual([{ kind: 'member_joined', member: 'gamma', isEcho: true }]);
    expect(eventsBetween(more, turn())).toEqual([{ kind: 'member_left', member: 'gamma', isEcho: true }]);
  });
});

describe('configuration', () => {
  const config = (over: Parameters<typeof aKey>[1], value: typeof defaultConfig | null = defaultConfig): Turn =>
    keysTurn({ config: aKey(value, over) });

  test.each<[string, Turn, Turn, readonly AgentEvent[]]>([
    [
      'accepted',
      turn(),
      config({ modifyIndex: 22 }),
      [{ kind: 'config_accepted', index: 22, adjusted: null, isFirst: false, isEcho: true }],
    ],
    [
      'put right',
      turn(),
      config({ modifyIndex: 22, problem: 'ttl is 1; used instead: 20' }),
      [
        {
          ...{ kind: 'config_accepted', index: 22, adjusted: 'ttl is 1; used instead: 20' },
          isFirst: false,
          isEcho: true,
        },
      ],
    ],
    [
      'refused',
      turn(),
      config({ modifyIndex: 22, problem: 'it is not JSON' }, null),
      [{ kind: 'config_refused', index: 22, why: 'it is not JSON' }],
    ],
    ['removed', turn(), keysTurn({ config: null }), [{ kind: 'config_removed', isEcho: true }]],
    ['as before', config({ modifyIndex: 22 }), config({ modifyIndex: 22 }), []],
  ])('%s', (_what, before, after, expected) => {
    expect(eventsBetween(before, after)).toEqual(expected);
  });
});

describe('server', () => {
  const local = aView('beta').local;
  const away = (over: Partial<View['local']>, atMs: number): Turn =>
    turn({
      nowMs: atMs,
      local: { ...local, contact: { kind: 'broken', sinceMs: nowMs, why: 'no' }, trouble: 'not_running', ...over },
    });

  test('has exited, and its own message is quoted once', () => {
    const exited = away({ disk: aDisk({}, { complaint: 'PANIC: disk full' }) }, nowMs);
    expect(eventsBetween(away({}, nowMs), exited)).toEqual([{ kind: 'server_exited', why: 'PANIC: disk full' }]);
    expect(eventsBetween(exited, exited)).toEqual([]);
  });

  test('goes away, starts, comes back', () => {
    const [running, stopped, starting, back] = [
      turn(),
      away({}, nowMs),
      away({ trouble: 'starting' }, nowMs + 200),
      turn({ nowMs: nowMs + 900 }),
    ];
    expect(eventsBetween(running, stopped)).toContainEqual({
      ...{ kind: 'server_unreachable', trouble: 'not_running', why: 'no', ageMs: 0 },
      ...{ isOwn: false, isUnexpected: false },
    });
    expect(eventsBetween(stopped, starting)).toContainEqual({
      ...{ kind: 'server_unreachable', trouble: 'starting', why: 'no', ageMs: 200 },
      ...{ isOwn: false, isUnexpected: false },
    });
    expect(eventsBetween(starting, back)).toContainEqual({
      ...{ kind: 'server_reachable', outageMs: 900, version: '15.18', role: 'standby' },
      ...{ isFirst: false, isOwn: false },
    });
    expect(kindsOf(eventsBetween(starting, back))).not.toContain('role_changed');
  });

  test('is promoted', () => {
    const promoted = turn({ local: { ...local, look: aPrimaryLook({ timeline: 2 }) } });
    expect(eventsBetween(turn(), promoted)).toContainEqual({
      kind: 'role_changed',
      from: 'standby',
      to: 'primary',
      timeline: 2,
      isOwn: false,
    });
  });

  test('is promoted while it was away', () => {
    const promoted = turn({ local: { ...local, look: aPrimaryLook({ timeline: 2 }) } });
    expect(eventsBetween(away({}, nowMs), promoted)).toContainEqual({
      kind: 'role_changed',
      from: 'standby',
      to: 'primary',
      timeline: 2,
      isOwn: false,
    });
  });

  test('is stopped by slotkeeper, which is no surprise to it', () => {
    const action = { kind: 'stop_server', mode: 'fast', why: because('x') } as const;
    const stopping = turn({ running: new Map([['server', { action, sinceMs: nowMs }]]) });
    expect(eventsBetween(stopping, away({}, nowMs))).toContainEqual(expect.objectContaining({ isOwn: true }));
  });
});

test('a server that can not be brought to run is told as a problem, and not as one that is silent', () => {
  const { local } = aView('beta');
  const contact = { kind: 'broken', sinceMs: nowMs - 11_000, why: 'no' } as const;
  const failure = aFailure({ count: 2, sinceMs: nowMs - 9_000, message: 'no route' });
  const down = (atMs: number): Turn =>
    turn({
      nowMs: atMs,
      failures: failuresOf([['clone', failure]]),
      local: { ...local, contact, trouble: 'not_running' },
    });
  const [event] = eventsBetween(down(nowMs - 2_000), down(nowMs));
  expect(event).toMatchObject({ kind: 'server_unreachable', isOwn: true });
});

test('what is held back is said on change', () => {
  const held = (why: string): Turn => turn({}, { holds: [{ subject: 'slot orders', why: because(why) }] });
  expect(eventsBetween(turn(), held('waits 5 s'))).toEqual([
    { kind: 'held', subject: 'slot orders', code: null, why: 'waits 5 s' },
  ]);
  expect(eventsBetween(held('waits 5 s'), held('waits 4 s'))).toEqual([]);
  expect(eventsBetween(held('waits 4 s'), held('paused'))).toEqual([
    { kind: 'held', subject: 'slot orders', code: null, why: 'paused' },
  ]);
  expect(eventsBetween(held('paused'), turn())).toEqual([{ kind: 'released', subject: 'slot orders' }]);
});
