import { expect, test } from 'vitest';
import { notifyLines, statusOf } from '../../../src/report/service/service-status.ts';
import type { Problem } from '../../../src/domain/problem.ts';
import { aTurn, nowMs, someKeys } from '../../support/turns.ts';

const problem: Problem = { code: 'wal_level', severity: 'error', what: 'something', fix: null };

test('a primary and a standby say who they are', () => {
  expect(statusOf(aTurn('alpha', { plan: { problems: [] } }))).toBe('primary in demo');
  expect(statusOf(aTurn('beta', { plan: { problems: [] } }))).toBe(
    'standby in demo, alpha is the leader, 1 of 1 logical slots ready',
  );
});

test('what is wrong is in the line', () => {
  const broken = { kind: 'broken', sinceMs: nowMs, why: 'ECONNREFUSED' } as const;
  const keys = someKeys({ leader: null });
  const turn = aTurn('alpha', { view: { consul: { contact: broken, keys } }, plan: { problems: [problem] } });
  expect(statusOf(turn)).toBe('primary in demo, Consul does not answer, no leader, 1 problem: slotkeeper doctor');
});

test('each phase has its assignment in the protocol', () => {
  expect(notifyLines({ phase: 'starting', status: null })).toEqual([]);
  expect(notifyLines({ phase: 'ready', status: 'primary' })).toEqual(['READY=1', 'STATUS=primary']);
  expect(notifyLines({ phase: 'reloading', status: null })).toEqual(['RELOADING=1']);
  expect(notifyLines({ phase: 'stopping', status: null })).toEqual(['STOPPING=1']);
});
