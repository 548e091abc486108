import { describe, expect, test } from 'vitest';
import { promotedIn, provenPrimaries, splitIn, whichToStop } from '../../../../src/cluster/split.ts';
import type { ClusterKeys, Member } from '../../../../src/domain/cluster.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import { aKey, aMember, sessionOf, someKeys } from '../../../support/turns.ts';

const primary = (name: string) =>
  [name, aKey(aMember(name, { role: 'primary' }), { session: sessionOf(name) })] as const;
const keys = someKeys({ members: new Map([primary('alpha'), primary('beta')]) });

test('where another program leads, the server stays to which clients write', () => {
  expect(textOf(splitIn(keys)?.fix ?? null)).toMatch(
    /^check the server of alpha first, and stop nothing if it is down.*If it runs, stop PostgreSQL on beta.*; if clients write there, stop PostgreSQL on alpha.* instead/,
  );
});

test('no server is named for stopping while two primaries have one address', () => {
  const [, alpha] = primary('alpha');
  const twice = someKeys({
    members: new Map([
      ['alpha', alpha],
      ['vm', alpha],
    ]),
  });
  const here = { name: 'vm', connUrl: alpha.value!.connUrl! };
  const hints = [
    splitIn(twice)?.fix ?? null,
    whichToStop(someKeys({ members: new Map([['alpha', alpha]]) }), ['alpha', 'vm'], here),
  ];
  for (const text of hints.map(textOf)) {
    expect(text).toMatch(/^alpha and vm have the same address/);
    expect(text).not.toContain('stop PostgreSQL');
  }
});

test('after a promotion, the former primary is to be stopped, even if it still holds the leader key', () => {
  const [[, alpha], [, beta]] = [primary('alpha'), primary('beta')];
  const extras = { ...alpha.value!.extras!, problems: ['two_primaries'] };
  const members = new Map([
    ['alpha', { ...alpha, value: { ...alpha.value!, extras } }],
    ['beta', { ...beta, value: { ...beta.value!, timeline: 2 } }],
  ]);
  expect(textOf(splitIn(someKeys({ members }))?.fix ?? null)).toMatch(
    /^beta was promoted \(timeline 2\).*; stop PostgreSQL on alpha/,
  );
});

test('where slotkeeper leads, the holder of the leader key stays, and what was written elsewhere is kept', () => {
  const led = { ...keys, terms: aKey([{ term: 5, leader: 'alpha', timeline: 1, from: null }]) };
  expect(textOf(splitIn(led)?.fix ?? null)).toMatch(/^stop PostgreSQL on beta.* copy its data directory/);
});

test('a former primary whose agent has not seen the new one may have died: what it said last proves nothing', () => {
  const [, alpha] = primary('alpha');
  const [, beta] = primary('beta');
  const promoted = aKey({ ...beta.value!, timeline: 2 }, { session: sessionOf('beta') });
  const withAlpha = (over: Partial<Member>) => {
    const member = aKey({ ...alpha.value!, ...over }, { session: sessionOf('alpha') });
    return someKeys({ members: new Map([['alpha', member] as const, ['beta', promoted] as const]) });
  };
  const { extras } = alpha.value!;
  expect(splitIn(withAlpha({}))).toBeNull();
  expect(splitIn(withAlpha({ extras: { ...extras!, problems: ['two_primaries'] } }))?.primaries).toEqual([
    'alpha',
    'beta',
  ]);
  // A Patroni says nothing of others, and where slotkeeper leads the key of a leader that is gone is gone before there is a new one.
  expect(splitIn(withAlpha({ extras: null }))).not.toBeNull();
  const terms = aKey([{ term: 5, leader: 'beta', timeline: 2, from: null }]);
  expect(splitIn({ ...withAlpha({}), terms })).not.toBeNull();
});

test('a leader whose timeline is unknown is not taken for a former primary', () => {
  const [, alpha] = primary('alpha');
  const unknown = ['alpha', { ...alpha, value: { ...alpha.value!, timeline: null } }] as const;
  const both = someKeys({ members: new Map([unknown, primary('beta')]) });
  expect(promotedIn(both)).toBeNull();
  expect(splitIn(both)?.primaries).toEqual(['alpha', 'beta']);
});

test('one primary is no split', () => {
  expect(splitIn(someKeys())).toBeNull();
});

/** Each of these members reports a running primary, unless its entry says otherwise. */
function primariesWith(
  members: Readonly<Record<string, Partial<Member>>>,
  over: Partial<ClusterKeys> = {},
): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, { role: 'primary', ...more }), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), ...over });
}

describe('a member counts as promoted', () => {
  const later = { timeline: 2 };
  const foreign = { ...later, extras: { ...aMember('beta').extras!, problems: ['system_identifier'] } };

  test("if it is the only primary on a later timeline than the leader's", () => {
    expect(promotedIn(primariesWith({ alpha: {}, beta: later }))).toBe('beta');
  });

  test.for<[string, ClusterKeys]>([
    ['there is no leader', primariesWith({ alpha: {}, beta: later }, { leader: null })],
    ['the leader reports no running primary', primariesWith({ alpha: { state: 'stopped' }, beta: later, gamma: {} })],
    ['it is the leader', primariesWith({ alpha: later, beta: {} })],
    ['another member has been promoted too', primariesWith({ alpha: {}, beta: later, gamma: later })],
    ['it belongs to another cluster', primariesWith({ alpha: {}, beta: foreign })],
  ])('unless %s', ([, found]) => {
    expect(promotedIn(found)).toBeNull();
  });
});

describe("an agent's own primary", () => {
  const both = ['alpha', 'beta'];

  test('counts even on an older timeline, because it has just been polled', () => {
    const promoted = primariesWith({ alpha: {}, beta: { timeline: 2 } });
    expect(provenPrimaries(promoted, both, { name: 'alpha', timeline: 1 })).toEqual(both);
  });

  test('counts with the timeline of that poll, which its key may not have yet', () => {
    expect(provenPrimaries(keys, both, { name: 'beta', timeline: 2 })).toEqual(['beta']);
  });

  test('is named without a host while it has no key', () => {
    const here = { name: 'gamma', connUrl: 'postgres://gamma.test:5432/postgres' };
    expect(textOf(whichToStop(someKeys(), ['alpha', 'gamma'], here))).toContain(
      'If it runs, stop PostgreSQL on gamma; if clients write there, stop PostgreSQL on alpha (host alpha.test) instead',
    );
  });
});

test('without a leader or a later timeline, the operator chooses the primary to keep', () => {
  expect(textOf(splitIn({ ...keys, leader: null })?.fix ?? null)).toMatch(
    /^keep only the one that clients write to: stop PostgreSQL on alpha \(host alpha.test\), or stop PostgreSQL on beta /,
  );
});

test('two primaries whose addresses are unknown are not taken for one server', () => {
  const unknown = primariesWith({ alpha: { connUrl: null }, beta: { connUrl: null } });
  expect(textOf(splitIn(unknown)?.fix ?? null)).toContain('If it runs, stop PostgreSQL on beta;');
});
