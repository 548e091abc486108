import { describe, expect, test } from 'vitest';
import type { Action } from '../../../../src/domain/action.ts';
import { type LeaseRecord, type LeaseTerms, noLease } from '../../../../src/domain/lease.ts';
import { hasLeaseLeft, leadDeadlineMs, leaseToRelease, mayWrite } from '../../../../src/manage/view/write-guard.ts';
import type { View } from '../../../../src/turn/view.ts';
import { emptyServerPlan, managed, managedKeys, term, vacantKeys, withLead } from '../../../support/lead.ts';
import { aKey, nowMs, sessionOf } from '../../../support/turns.ts';

const alpha = managed('alpha', { renewedAgoMs: 0 });
const leaseEndMs = nowMs + 8_500;
const sessionless: View = { ...alpha, session: { kind: 'none', why: 'Consul does not answer' } };

test('a release names its term only where a lease key and a leader key exist', () => {
  const lease = aKey<LeaseRecord>({ state: 'basic', over: 0 });
  expect(leaseToRelease(managed('alpha', { keys: managedKeys({ lease }) }))).toEqual({ term });
  expect(leaseToRelease(managed('alpha', { keys: vacantKeys({ lease }) }))).toEqual({});
  expect(leaseToRelease(alpha)).toEqual({});
});

describe('the end of a term', () => {
  const agreed = (view: View, deadlineMs: number, inTerm = term): View => {
    const agreement = { term: inTerm, deadlineMs, ttlSeconds: 10, positions: new Map<string, bigint>() };
    return withLead(view, { failsafe: { ...view.memory.lead.failsafe, agreement } });
  };

  test('is the later one of the lease and the failsafe agreement', () => {
    expect(leadDeadlineMs(alpha, term)).toBe(leaseEndMs);
    expect(leadDeadlineMs(agreed(alpha, leaseEndMs - 1), term)).toBe(leaseEndMs);
    expect(leadDeadlineMs(agreed(alpha, leaseEndMs + 1), term)).toBe(leaseEndMs + 1);
    expect(leadDeadlineMs(agreed(sessionless, nowMs + 1), term)).toBe(nowMs + 1);
  });

  test('is not postponed by the lease or the agreement of another term', () => {
    expect(leadDeadlineMs(alpha, term - 1)).toBeNull();
    expect(leadDeadlineMs(agreed(alpha, leaseEndMs + 1, term - 1), term)).toBe(leaseEndMs);
  });
});

describe('an action that lets the server accept writes', () => {
  const after = (view: View, ms: number): View => ({ ...view, nowMs: nowMs + ms });

  test('needs a session, and 4 s of the lease', () => {
    expect(hasLeaseLeft(after(alpha, 4_500))).toBe(true);
    expect(hasLeaseLeft(after(alpha, 4_501))).toBe(false);
    expect(hasLeaseLeft(sessionless)).toBe(false);
  });

  test('needs only half of a short lease', () => {
    const terms: LeaseTerms = {
      leader: 'alpha',
      term,
      shortMs: 3_500,
      longMs: 27_000,
      marginMs: 0,
      witnesses: ['beta'],
      sessions: new Map([['beta', sessionOf('beta')]]),
      configIndex: 21,
    };
    const own = { kind: 'extended', term, index: 500, terms, beatAtMs: nowMs, vouchedAtMs: nowMs } as const;
    const short = withLead(alpha, { lease: { ...noLease, own } });
    expect(hasLeaseLeft(after(short, 1_000))).toBe(true);
    expect(hasLeaseLeft(after(short, 1_001))).toBe(false);
  });

  test('counts while it runs, even if the server was last seen as a standby', () => {
    const during = (action: Action): View => ({
      ...managed('beta'),
      running: new Map([['server', { action, sinceMs: nowMs }]]),
    });
    expect(mayWrite(during({ kind: 'start_server', plan: emptyServerPlan, term }))).toBe(true);
    expect(mayWrite(during({ kind: 'start_server', plan: emptyServerPlan, term: null }))).toBe(false);
  });
});
