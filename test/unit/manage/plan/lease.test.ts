import { describe, expect, test } from 'vitest';
import { fold } from '../../../../src/agent/view/fold.ts';
import { guardOf, mayWrite } from '../../../../src/manage/view/write-guard.ts';
import { leadingTerm, leaseDeadlineMs } from '../../../../src/turn/tenure.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aDisk, down, leadConfig, managed, managedKeys, term, vacantKeys } from '../../../support/lead.ts';
import { actionsOf, after, kindsOf, later } from '../../../support/situations.ts';
import { aKey, aStandbyLook, nowMs, nowWallMs, sessionOf } from '../../../support/turns.ts';

const alpha = (): View => managed('alpha');
const renewed = (view: View, atMs: number, sentAtMs: number): View =>
  fold(view, {
    kind: 'session',
    atMs,
    wallMs: nowWallMs,
    session: { kind: 'held', id: sessionOf('alpha'), ttlSeconds: 10, clampedFrom: null, renewedAtMs: sentAtMs },
  });

describe('L1: a lease', () => {
  test('counts from before its renewal was sent, less the time to fence', () => {
    expect(leaseDeadlineMs(alpha())).toBe(nowMs - 500 + 10_000 - 1_500);
    expect(leadingTerm(alpha())).toBe(term);
  });

  test('is no longer than the lock delay, which is all that is left of a session that is destroyed', () => {
    const view = alpha();
    const held = (ttlSeconds: number): View => ({
      ...view,
      session: { ...view.session, ttlSeconds } as View['session'],
    });
    expect(leaseDeadlineMs(held(60))).toBe(nowMs - 500 + 60_000 - 1_500);
    expect(leaseDeadlineMs(held(100))).toBe(nowMs - 500 + 60_000 - 1_500);
  });

  test.each([
    { what: 'with a session', session: { kind: 'held', ttlSeconds: 100 } },
    { what: 'without one', session: { kind: 'none', why: 'Consul does not answer' } },
  ])('and no longer may a server write that is found without any, $what', ({ session }) => {
    const found = (ms: number): View =>
      managed('alpha', {
        config: { ...leadConfig({}), ttl: 300 },
        keys: vacantKeys(),
        lead: { guard: null, data: { recordedTerm: null }, mayWriteSinceMs: nowMs - ms },
        view: { session: { ...alpha().session, ...session } as View['session'] },
      });
    expect(kindsOf(found(59_000))).not.toContain('stop_server');
    expect(actionsOf(found(60_000), 'stop_server')).toMatchObject([{ why: { code: 'writes_without_lease' } }]);
  });

  describe('after a jump of the wall clock, which may have stood still with the machine', () => {
    const jumped = (view: View, ms: number): View =>
      fold(view, { kind: 'tick', atMs: view.nowMs + 250, wallMs: view.nowWallMs + 250 + ms });
    const aSecondLater = (view: View): View =>
      fold(view, { kind: 'tick', atMs: view.nowMs + 1_000, wallMs: view.nowWallMs + 1_000 });

    test('is over unless it is renewed within a second', () => {
      const doubtful = jumped(alpha(), 30_000);
      expect(leadingTerm(doubtful)).toBe(term);
      expect(leaseDeadlineMs(doubtful)).toBe(doubtful.nowMs + 1_000);
      const over = aSecondLater(doubtful);
      expect(leadingTerm(over)).toBeNull();
      expect(actionsOf(over, 'stop_server')).toMatchObject([{ mode: 'immediate', why: { code: 'lease_over' } }]);
    });

    test('only a renewal that was sent after it counts', () => {
      const doubtful = jumped(alpha(), 30_000);
      const { nowMs: atMs, nowWallMs: wallMs } = doubtful;
      const answered = (sentAtMs: number): View =>
        fold(doubtful, {
          kind: 'session',
          atMs: atMs + 20,
          wallMs: wallMs + 20,
          session: { ...doubtful.session, renewedAtMs: sentAtMs } as View['session'],
        });
      expect(leadingTerm(aSecondLater(answered(atMs - 10)))).toBeNull();
      expect(leadingTerm(aSecondLater(answered(atMs + 10)))).toBe(term);
    });

    test('lasts as long as before where the time that may be lost is less than what is left', () => {
      expect(leaseDeadlineMs(jumped(alpha(), 2_000))).toBe(nowMs - 500 + 8_500 - 2_000);
      expect(leaseDeadlineMs(jumped(alpha(), -30_000))).toBe(nowMs - 500 + 8_500);
    });
  });

  test('that is renewed in time goes on', () => {
    const view = renewed(alpha(), nowMs + 7_000, nowMs + 6_900);
    expect(leadingTerm(view)).toBe(term);
    expect(guardOf(view.memory)).toMatchObject({ kind: 'leader', term, deadlineMs: nowMs + 6_900 + 8_500 + 500 });
  });

  test('a renewal that is learnt of after the deadline deposes all the same, and puts no end off', () => {
    const before = later(alpha(), 10);
    const view = renewed(before, nowMs + 8_001, nowMs + 8_000);
    expect(leadingTerm(view)).toBeNull();
    expect(guardOf(view.memory)).toEqual(guardOf(before.memory));
    expect(actionsOf(view, 'stop_server')).toMatchObject([{ mode: 'immediate', why: { code: 'lease_over' } }]);
    expect(kindsOf(view)).not.toContain('acquire_leader');
    expect(kindsOf(view)).not.toContain('publish_status');
  });

  test('a term that is over stays so, whatever answers say of the key later', () => {
    const deposed = renewed(later(alpha(), 8_100), nowMs + 8_200, nowMs + 8_150);
    const view = after(deposed, [{ kind: 'keys', keys: managedKeys({ index: 300 }) }]);
    expect(leadingTerm(view)).toBeNull();
  });

  test('ends with the session, and the server is stopped in order while the time that it had lasts', () => {
    const heard = after(alpha(), [{ kind: 'session', session: { kind: 'none', why: 'destroyed' } }]);
    expect(heard.memory.lead.deposed).toEqual({ term, why: 'session' });
    // What has become of the key is on its way; it is not waited for until the time is over.
    expect(kindsOf(heard)).not.toContain('stop_server');
    expect(actionsOf(later(heard, 4_000), 'stop_server')).toMatchObject([{ mode: 'fast' }]);
    const view = after(heard, [{ kind: 'keys', keys: vacantKeys() }]);
    expect(actionsOf(view, 'stop_server')).toMatchObject([{ mode: 'fast' }]);
    expect(actionsOf(later(view, 8_000), 'stop_server')).toMatchObject([{ mode: 'immediate' }]);
  });

  test('a cluster that is made is guarded, too, by the lock on initialize, and until that lease is over', () => {
    const claimed = (name: string) => vacantKeys({ initialize: aKey('', { session: sessionOf(name) }), terms: null });
    const making = managed('alpha', { keys: claimed('alpha'), local: down({ kind: 'empty' }), lead: { guard: null } });
    const deadlineMs = nowMs - 500 + 8_500 + 500;
    const guard = { kind: 'leader', term: 0, deadlineMs, session: sessionOf('alpha') };
    const known = later(making, 10);
    expect(guardOf(known.memory)).toEqual(guard);
    // Lost, while its server may accept writes: what was promised stands until that is over.
    const begun = { kind: 'started', action: actionsOf(known, 'bootstrap')[0]! } as const;
    const lost = after(after(known, [begun]), [{ kind: 'keys', keys: { ...claimed('beta'), index: 220 } }]);
    expect(guardOf(lost.memory)).toEqual(guard);
    expect(actionsOf(lost, 'stop_server')).toMatchObject([{ mode: 'immediate' }]);
    const others = managed('alpha', { keys: claimed('beta'), local: down({ kind: 'empty' }), lead: { guard: null } });
    expect(guardOf(later(others, 10).memory)).toEqual({ kind: 'none' });
  });

  test('ends when another member holds the key', () => {
    const leader = aKey('beta', { createIndex: 210, modifyIndex: 210, session: sessionOf('beta') });
    const view = after(alpha(), [{ kind: 'keys', keys: managedKeys({ index: 210, leader }) }]);
    expect(leadingTerm(view)).toBeNull();
    expect(actionsOf(view, 'stop_server')).toMatchObject([
      { mode: 'fast', why: { code: 'other_leads', leader: 'beta' } },
    ]);
  });

  test('an agent that has just been started looks at its server before it stops it for another leader', () => {
    const leader = aKey('beta', { createIndex: 210, modifyIndex: 210, session: sessionOf('beta') });
    const started = managed('alpha', {
      keys: managedKeys({ index: 210, leader }),
      local: { contact: { kind: 'never' }, look: null },
      lead: { guard: null, data: { recordedTerm: null } },
    });
    expect(kindsOf(started)).not.toContain('stop_server');
    const hung = { kind: 'server_trouble', trouble: 'timeout', why: 'no answer', copyInterrupted: false } as const;
    expect(actionsOf(after(started, [hung]), 'stop_server')).toMatchObject([
      { mode: 'fast', why: { code: 'other_leads', leader: 'beta' } },
    ]);
    const standby = after(started, [{ kind: 'look', startedAtMs: nowMs + 1, look: aStandbyLook() }]);
    expect(kindsOf(standby)).not.toContain('stop_server');
  });

  test('a key that was deleted by hand is taken again, without a stop', () => {
    const view = after(alpha(), [{ kind: 'keys', keys: vacantKeys({ members: managedKeys().members }) }]);
    expect(leadingTerm(view)).toBeNull();
    expect(kindsOf(view)).toContain('acquire_leader');
    expect(kindsOf(view)).not.toContain('stop_server');
  });

  test('a key that was written over by hand is a new term of the same leader', () => {
    const leader = aKey('junk', { createIndex: 10, modifyIndex: 215, session: sessionOf('alpha') });
    const view = after(alpha(), [{ kind: 'keys', keys: managedKeys({ index: 215, leader }) }]);
    expect(leadingTerm(view)).toBe(215);
    expect(kindsOf(view)).toContain('publish_terms');
    expect(kindsOf(view)).not.toContain('stop_server');
  });
});

describe('whether the server may write', () => {
  test('is not known before it was looked at, and after whatever lets it', () => {
    expect(mayWrite(alpha())).toBe(true);
    const beta = managed('beta');
    expect(mayWrite(beta)).toBe(false);
    const promote = { kind: 'promote', session: sessionOf('beta'), term: 40, newestTimeline: 1, beyond: null } as const;
    const begun = after(beta, [{ kind: 'started', action: promote }]);
    expect(mayWrite(begun)).toBe(true);
    const stale = after(begun, [{ kind: 'look', startedAtMs: nowMs, look: aStandbyLook() }]);
    expect(mayWrite(stale)).toBe(true);
  });

  test('is known once its data was looked at while nothing ran on it; then there is nothing to guard either', () => {
    const stop = { kind: 'stop_server', mode: 'immediate', why: { code: 'lease_over' } } as const;
    const deposed = later(managed('alpha', { local: down(null) }), 9_000);
    const stopping = after(deposed, [{ kind: 'started', action: stop }]);
    const early = after(stopping, [{ kind: 'disk', startedAtMs: stopping.nowMs, disk: aDisk() }]);
    expect(mayWrite(early)).toBe(true);
    const outcome = { kind: 'done', startedAtMs: 0, endedAtMs: 0, done: { action: stop, result: null } } as const;
    const stopped = after(early, [{ kind: 'outcome', outcome }]);
    const known = after(stopped, [{ kind: 'disk', startedAtMs: stopped.nowMs + 1, disk: aDisk() }]);
    expect(mayWrite(known)).toBe(false);
    expect(guardOf(known.memory)).toEqual({ kind: 'none' });
    expect(kindsOf(known)).toContain('release_leader');
  });
});
