import { expect, test } from 'vitest';
import { planFormerRun } from '../../../../src/manage/plan/former-run.ts';
import { planRelease } from '../../../../src/manage/plan/release.ts';
import { awaitsSuccessor } from '../../../../src/manage/plan/successors.ts';
import { ledSince } from '../../../../src/manage/plan/terms.ts';
import { aTerm, leadConfig, managed, managedKeys, memberKeyOf, term } from '../../../support/lead.ts';
import { aKey, sessionOf } from '../../../support/turns.ts';

const paused = leadConfig({}, { pause: true });

test('a deposed leader whose server accepts writes releases the key only during a pause', () => {
  const lead = { deposed: { term, why: 'lease' } } as const;
  expect(planRelease(managed('alpha', { lead }))).toMatchObject([{ hold: { why: { code: 'release_waits' } } }]);
  expect(planRelease(managed('alpha', { lead: { ...lead, guard: null }, config: paused }))).toMatchObject([
    { kind: 'act', action: { kind: 'release_leader' } },
  ]);
});

test('only a leader delays its exit for a standby that does not stream, and not during a pause', () => {
  const look = { replication: [] };
  expect(awaitsSuccessor(managed('alpha', { look }))).toBe(true);
  expect(awaitsSuccessor(managed('alpha', { look, config: paused }))).toBe(false);
  expect(awaitsSuccessor(managed('beta', { look }))).toBe(false);
});

test.each([
  [1, null],
  [2, 'beta'],
  [3, 'beta'],
  [null, 'beta'],
])('a primary that began timeline 2 is superseded by a term of another member on timeline %s: %s', (timeline, by) => {
  const keys = managedKeys({
    terms: aKey([aTerm({ leader: 'beta', timeline })]),
    history: aKey([{ timeline: 1, lsn: 0x4000n, reason: '', timestamp: null, newLeader: 'alpha' }]),
  });
  expect(ledSince(managed('alpha', { keys, look: { timeline: 2 } }))).toBe(by);
});

test('a member does not contend for the leader key while an earlier run holds its member key', () => {
  const heldBy = (session: string) => {
    const keys = managedKeys({ members: new Map([['beta', { ...memberKeyOf('beta'), session }]]) });
    return planFormerRun(managed('beta', { keys }), sessionOf('beta'));
  };
  expect(heldBy('earlier')).toMatchObject([{ kind: 'hold' }]);
  expect(heldBy(sessionOf('beta'))).toEqual([]);
});
