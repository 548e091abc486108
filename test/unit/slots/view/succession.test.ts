// Which promotions have followed the last `status`, and which of them is the present one.

import { describe, expect, test } from 'vitest';
import type { ClusterKeys, Status } from '../../../../src/domain/cluster.ts';
import {
  mayHaveBegun,
  ownSuccession,
  presentSuccession,
  readBound,
  type Successor,
  successorsOf,
} from '../../../../src/slots/view/successors.ts';
import { aStatusWith, withKeys } from '../../../support/situations.ts';
import { aKey, aStatus, aView, ceilingAtRest } from '../../../support/turns.ts';

/** The key `terms`, from term → leader. The usual status is of term 30, and was written at index 60. */
function termsOf(leaders: Readonly<Record<number, string>>): ClusterKeys['terms'] {
  return aKey(
    Object.entries(leaders).map(([term, leader]) => ({ term: Number(term), leader, timeline: null, from: null })),
  );
}

describe('the successors of a status are', () => {
  const ofPatroni = aStatus({ extras: null });
  const withOwnTerm = termsOf({ 20: 'delta', 30: 'alpha', 40: 'gamma' });
  const withoutOwnTerm = termsOf({ 20: 'delta', 40: 'gamma' });
  const aroundIndex = termsOf({ 60: 'delta', 61: 'gamma' });

  test.for<[string, Status, Partial<ClusterKeys>, readonly string[]]>([
    ['the leaders of later terms', aStatus(), { terms: withOwnTerm }, ['gamma']],
    ['the same if its own term is not listed', aStatus(), { terms: withoutOwnTerm }, ['gamma']],
    ['the same if only the key status was deleted', aStatus(), { terms: withOwnTerm, status: null }, ['gamma']],
    [
      'all listed leaders if it is from a lost Consul',
      aStatus(),
      { terms: withoutOwnTerm, status: null },
      ['delta', 'gamma'],
    ],
    ['the leaders since it was written, if Patroni wrote it', ofPatroni, { terms: aroundIndex }, ['gamma']],
    ['unknown if Patroni wrote it and the key is gone', ofPatroni, { terms: aroundIndex, status: null }, []],
  ])('%s', ([, status, keys, members]) => {
    expect(successorsOf(withKeys('beta', keys), status).map(({ member }) => member)).toEqual(members);
  });

  test('only the announced ones until Consul has answered', () => {
    const successors = [{ member: 'gamma', beyond: ceilingAtRest }];
    const view = aView('beta');
    const unanswered = { ...view, consul: { ...view.consul, keys: null } };
    expect(successorsOf(unanswered, aStatusWith({ successors }))).toEqual(successors);
  });

  test('listed with their timelines, where those are known', () => {
    const terms = aKey([
      { term: 31, leader: 'gamma', timeline: null, from: null },
      { term: 32, leader: 'delta', timeline: 3, from: 0x5000n },
    ]);
    expect(successorsOf(withKeys('beta', { terms }), aStatus())).toStrictEqual([
      { member: 'gamma', term: 31 },
      { member: 'delta', term: 32, timeline: 3 },
    ]);
  });
});

describe('after a status of timeline 1, the last successor', () => {
  const announced = { member: 'gamma' };
  const unlisted = { member: 'delta', term: 31 };
  const listed = { member: 'epsilon', term: 32, timeline: 2 };
  const last = { member: 'beta', term: 33 };

  test.for<[string, readonly Successor[], number, boolean]>([
    ['can have begun any timeline if it was only announced', [unlisted, announced], 2, true],
    ['can have begun the timeline that its term lists', [listed], 2, true],
    ['cannot have begun another one', [listed], 3, false],
    ['cannot have begun a timeline that it left free for an earlier term', [unlisted, last], 2, false],
    ['can have begun the one after that', [unlisted, last], 3, true],
    ['leaves no number free for an announced promotion', [announced, last], 2, true],
    ['leaves no number free for a term that lists its timeline', [listed, last], 2, true],
  ])('%s', ([, successors, timeline, expected]) => {
    expect(mayHaveBegun(successors, successors.length - 1, timeline, 1)).toBe(expected);
  });
});

describe('the last recorded promotion', () => {
  const terms = termsOf({ 31: 'gamma' });
  const announcedBy = (member: string): Status => aStatusWith({ successors: [{ member, beyond: ceilingAtRest }] });

  test.for<[string, Status, Partial<ClusterKeys>, boolean]>([
    ['is the present one if this member has announced it', announcedBy('beta'), {}, true],
    ['is an earlier one if another member has', announcedBy('gamma'), {}, false],
    [
      'is the present one while its term lasts',
      aStatus(),
      { terms, leader: aKey('gamma', { modifyIndex: 31, session: 's' }) },
      true,
    ],
    [
      'is an earlier one once its session has ended',
      aStatus(),
      { terms, leader: aKey('gamma', { modifyIndex: 31 }) },
      false,
    ],
    [
      'is an earlier one once another term has begun',
      aStatus(),
      { terms, leader: aKey('beta', { modifyIndex: 32, session: 's' }) },
      false,
    ],
  ])('%s', ([, status, keys, isPresent]) => {
    const { earlier, own } = presentSuccession(withKeys('beta', keys), status);
    expect(own !== undefined).toBe(isPresent);
    expect(earlier).toHaveLength(isPresent ? 0 : 1);
  });
});

test('a promotion without a record of its own follows all recorded ones', () => {
  const view = withKeys('beta', { terms: termsOf({ 31: 'gamma', 32: 'delta' }) });
  expect(ownSuccession(view, aStatus())).toMatchObject({ earlier: [{ term: 31 }, { term: 32 }], own: undefined });
});

test("WAL beyond the bound shows unobserved writes only if the bound is this cluster's own ceiling", () => {
  const isCeiling = (status: Status): boolean => readBound(status, 0n, { earlier: [], own: undefined }).isCeiling;
  const remote = { end: 0x5000n, atWallMs: 1, timeline: 1, catalogXmin: 700, isDemoted: false };
  expect(isCeiling(aStatus())).toBe(true);
  expect(isCeiling(aStatusWith({ ceiling: 0x5000n }))).toBe(false);
  expect(isCeiling(aStatusWith({ remote }))).toBe(false);
});
