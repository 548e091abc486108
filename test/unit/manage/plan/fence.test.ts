import { describe, expect, test } from 'vitest';
import type { Action } from '../../../../src/domain/action.ts';
import type { LeadConfig } from '../../../../src/domain/config.ts';
import { lifelineGraceMs } from '../../../../src/domain/lead.ts';
import type { Reason } from '../../../../src/domain/reason.ts';
import { planFence, planLateStop } from '../../../../src/manage/plan/fence.ts';
import { act, hold, type Intent } from '../../../../src/turn/intent.ts';
import type { LeadMemory } from '../../../../src/turn/lead-state.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aTerm,
  down,
  emptyServerPlan,
  leadConfig,
  type LeadPieces,
  managed,
  managedKeys,
  term,
  vacantKeys,
  withLead,
} from '../../../support/lead.ts';
import { aKey, nowMs, sessionOf } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

const leaseMs = 10_000;
const fast = (why: Reason): readonly Intent[] => [act({ kind: 'stop_server', mode: 'fast', why })];
const immediate = (why: Reason): readonly Intent[] => [act({ kind: 'stop_server', mode: 'immediate', why })];
const guardFor = (ms: number): LeadMemory['guard'] => ({ term, deadlineMs: nowMs + ms, session: sessionOf('alpha') });
const during = (view: View, action: Action, forMs = 0): View => ({
  ...view,
  running: new Map([['server', { action, sinceMs: nowMs - forMs }]]),
});
const bootstrap: Action = { kind: 'bootstrap', session: sessionOf('alpha'), plan: emptyServerPlan };
const start: Action = { kind: 'start_server', plan: emptyServerPlan, term };

/** The primary `alpha`, while nobody holds the leader key. */
const keyless = (lead: LeadPieces = {}, pieces: Pieces = {}): View =>
  managed('alpha', { keys: vacantKeys(), lead: { vacant: {}, ...lead }, ...pieces });
/** What an agent remembers that was started so long ago. */
const startedAgo = (ms: number): LeadPieces => ({ guard: null, mayWriteSinceMs: nowMs - ms });

describe('L1.6: a server whose agent does not lead', () => {
  const keys = managedKeys({ leader: aKey('beta', { modifyIndex: 210, session: sessionOf('beta') }) });
  const otherLeads: Reason = { code: 'other_leads', leader: 'beta' };
  const replaced = (pieces: Pieces = {}): View => managed('alpha', { keys, ...pieces });

  test('is stopped only if it may accept writes', () => {
    expect(planFence(replaced())).toEqual(fast(otherLeads));
    expect(planFence(managed('beta'))).toEqual([]);
    expect(planFence(managed('alpha', { lead: { guard: guardFor(0) } }))).toEqual([]);
  });

  test('is not stopped while it is down, unless a start is under way', () => {
    expect(planFence(replaced({ local: down(null) }))).toEqual([]);
    expect(planFence(during(replaced({ local: down(null) }), start))).toEqual(fast(otherLeads));
  });

  test('gets an immediate shutdown from the end of its lease on', () => {
    const withLeft = (ms: number): View => replaced({ lead: { guard: guardFor(lifelineGraceMs + ms) } });
    expect(planFence(withLeft(1))).toEqual(fast(otherLeads));
    expect(planFence(withLeft(0))).toEqual(immediate(otherLeads));
  });

  test('is stopped before the first poll only if this run of the agent has led', () => {
    const local = { contact: { kind: 'never' }, look: null } as const;
    expect(planFence(replaced({ local, lead: startedAgo(0) }))).toEqual([]);
    expect(planFence(replaced({ local }))).toEqual(fast(otherLeads));
    expect(planFence(replaced({ lead: startedAgo(0) }))).toEqual(fast(otherLeads));
  });

  test('is left alone if it belongs to another cluster, unless it is an unused bootstrap', () => {
    const look = { systemIdentifier: '99' };
    expect(planFence(replaced({ look }))).toEqual([hold('server', { code: 'foreign_left_alone' })]);
    const unused = replaced({
      look,
      keys: { ...keys, terms: null },
      lead: { data: { isUnled: true, recordedTerm: null } },
    });
    expect(planFence(unused)).toEqual(fast({ code: 'bootstrapped_in_vain' }));
  });
});

describe('L1.6: a primary while no other member leads', () => {
  const withoutLease: Reason = { code: 'writes_without_lease' };

  test('has the rest of its lease to take a deleted key again', () => {
    const withLeft = (ms: number): View =>
      keyless({ deposed: { term, why: 'key' }, guard: guardFor(lifelineGraceMs + ms) });
    expect(planFence(withLeft(1))).toEqual([]);
    expect(planFence(withLeft(0))).toEqual(immediate(withoutLease));
  });

  test.each<[string, Pieces]>([
    ['the key is vacant', {}],
    ['Consul has not answered yet', { view: { consul: { contact: { kind: 'never' }, keys: null } } }],
    ['an earlier run holds the key', { keys: managedKeys({ leader: aKey('alpha', { session: 'earlier' }) }) }],
  ])('has one lease from the start of its agent if %s', (_what, pieces) => {
    expect(planFence(keyless(startedAgo(leaseMs - 1), pieces))).toEqual([]);
    expect(planFence(keyless(startedAgo(leaseMs), pieces))).toEqual(fast(withoutLease));
  });

  test('gets an immediate shutdown once its lease has expired', () => {
    expect(planFence(keyless({ deposed: { term, why: 'lease' } }))).toEqual(immediate({ code: 'lease_over' }));
  });

  test('keeps running in a pause only once its guard has ended', () => {
    const config = leadConfig({}, { pause: true });
    const deposed = { term, why: 'lease' } as const;
    expect(planFence(keyless({ deposed, guard: null }, { config }))).toEqual([]);
    expect(planFence(keyless({ deposed }, { config }))).toEqual(immediate({ code: 'lease_over' }));
  });

  test('keeps running if its data was last led in another scope, unless it has led in this one', () => {
    const data = { ledUnder: 'service/other' };
    expect(planFence(keyless({ data, ...startedAgo(leaseMs) }))).toEqual([]);
    expect(planFence(keyless({ data, guard: guardFor(0) }))).toEqual(immediate(withoutLease));
  });
});

describe('L1.6: a primary whose session is gone', () => {
  const sessionGone = fast({ code: 'session_gone' });
  const lost = (guard: LeadMemory['guard'], keys = managedKeys()): View =>
    managed('alpha', { keys, lead: { deposed: { term, why: 'session' }, guard } });

  test('waits for newer keys while half a lease is left', () => {
    expect(planFence(lost(guardFor(leaseMs / 2)))).toEqual([]);
    expect(planFence(lost(guardFor(leaseMs / 2 - 1)))).toEqual(sessionGone);
  });

  test('is stopped once the keys show the loss', () => {
    expect(planFence(lost(guardFor(leaseMs), vacantKeys()))).toEqual(sessionGone);
  });

  test('is stopped without a wait if it has run unfenced until the end of a pause', () => {
    expect(planFence(lost(null))).toEqual(sessionGone);
  });
});

describe('a primary that an agent finds running after another member has led', () => {
  const terms = aKey([aTerm(), aTerm({ term: 120, leader: 'beta' })]);
  const found = (lead: LeadPieces = {}, pieces: Pieces = {}): View =>
    keyless({ ...startedAgo(0), ...lead }, { keys: vacantKeys({ terms }), ...pieces });

  test('is stopped at once, because it may not take the vacant key', () => {
    expect(planFence(found())).toEqual(fast({ code: 'led_since', leader: 'beta' }));
  });

  test.each<[string, () => View]>([
    ['the key is not vacant', () => found({ vacant: null })],
    ['it is not known to be a primary', () => found({}, { local: { contact: { kind: 'never' }, look: null } })],
    ['it has only just lost the key', () => found({ deposed: { term, why: 'key' }, guard: guardFor(leaseMs) })],
  ])('is not stopped early if %s', (_what, view) => expect(planFence(view())).toEqual([]));
});

test('a primary that cannot take the key yet is stopped early only in a cluster that has had a leader', () => {
  const unrenewed = (keys = vacantKeys()): View => keyless(startedAgo(0), { keys, renewedAgoMs: 8_000 });
  expect(planFence(unrenewed())).toEqual(fast({ code: 'lease_short' }));
  expect(planFence(unrenewed(vacantKeys({ terms: null })))).toEqual([]);
});

describe('L1.11: a bootstrap', () => {
  const lockedBy = (session: string | null): View =>
    keyless(startedAgo(0), { keys: vacantKeys({ initialize: aKey('', { session }), terms: null }) });
  const bootstrapped = (view: View): View => withLead(view, { data: { isUnled: true, recordedTerm: null } });

  test('continues while its member holds the lock on initialize, and gets an immediate shutdown otherwise', () => {
    expect(planFence(during(lockedBy(sessionOf('alpha')), bootstrap))).toEqual([]);
    expect(planFence(during(lockedBy(null), bootstrap))).toEqual(immediate({ code: 'initialize_lock_gone' }));
    expect(planFence(during(lockedBy(null), start))).toEqual([]);
  });

  test('that has ended is stopped if another member holds that lock, unlike a server with used data', () => {
    expect(planFence(bootstrapped(lockedBy(sessionOf('beta'))))).toEqual(fast({ code: 'being_bootstrapped' }));
    expect(planFence(bootstrapped(lockedBy(null)))).toEqual([]);
    expect(planFence(lockedBy(sessionOf('beta')))).toEqual([]);
  });
});

describe('primary_stop_timeout', () => {
  const stop: Action = { kind: 'stop_server', mode: 'fast', why: { code: 'session_gone' } };
  const member = (name: string, over: Partial<LeadConfig> = {}): View =>
    managed(name, { config: leadConfig({ primaryStopTimeout: 5, synchronousMode: true, ...over }) });

  test('turns a slow shutdown of a primary into an immediate one', () => {
    expect(planLateStop(during(member('alpha'), stop, 4_999))).toEqual([]);
    expect(planLateStop(during(member('alpha'), stop, 5_000))).toEqual(immediate({ code: 'stop_timeout' }));
  });

  test.each<[string, () => View]>([
    ['if it is 0', () => during(member('alpha', { primaryStopTimeout: 0 }), stop, 5_000)],
    ['in asynchronous mode', () => during(member('alpha', { synchronousMode: false }), stop, 5_000)],
    ['without a configuration', () => during({ ...member('alpha'), config: null }, stop, 5_000)],
    ['to a standby', () => during(member('beta'), stop, 5_000)],
    ['to a start', () => during(member('alpha'), start, 5_000)],
    ['to a running server', () => member('alpha')],
  ])('does not apply %s', (_what, view) => expect(planLateStop(view())).toEqual([]));
});
