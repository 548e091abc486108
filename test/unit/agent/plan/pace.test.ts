import { describe, expect, test } from 'vitest';
import { lookAgain, standsForMs } from '../../../../src/agent/plan/pace.ts';
import type { ServerPlan } from '../../../../src/domain/managed.ts';
import { unknownSlot } from '../../../../src/slots/view/slot-memory.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { after, done, failed, withKeys, withLook, withSettings } from '../../../support/situations.ts';
import { aKey, aMember, aStandbyLook, aStatus, aView, because, nowMs, someKeys } from '../../../support/turns.ts';

test('what waits for time is planned again within a second', () => {
  const atRest = aView('beta');
  expect(standsForMs(atRest, [], [])).toBe(5_000);
  expect(standsForMs(atRest, [], [{ subject: 'slot orders', why: { code: 'copied_lately' } }])).toBe(1_000);
  expect(standsForMs(withSettings('beta', { hotStandbyFeedback: false }), [], [])).toBe(1_000);
  expect(standsForMs(atRest, [{ kind: 'sync_slots' }], [])).toBe(0);
});

test('what failed long ago keeps nobody awake', () => {
  const broken = after(aView('beta'), [
    failed({ kind: 'sync_slots' }),
    { kind: 'look', startedAtMs: nowMs + 1_000, look: aStandbyLook() },
  ]);
  expect(standsForMs(broken, [], [])).toBe(0);
  expect(standsForMs({ ...broken, nowMs: broken.nowMs + 30_000 }, [], [])).toBe(5_000);
});

test('a look can be put off once nothing is waited for, neither by the agent nor from a consumer', () => {
  const behind = withLook('beta', { receivedLsn: 0x20_0000n });
  expect(lookAgain(behind, 5_000).atLatestMs).toBe(1_000);
  const look = aStandbyLook({ replayedLsn: behind.local.look?.receivedLsn ?? null });
  const standby = { ...behind, local: { ...behind.local, look } };
  const verdict = { kind: 'not_ready', reason: because('it waits') } as const;
  const unready: View = { ...standby, verdicts: [{ slot: 'orders', type: 'logical', verdict, position: null }] };
  expect(lookAgain(unready, 5_000)).toEqual({ afterMs: 1_000, atLatestMs: 5_000, glance: null });
  expect(lookAgain(unready, 1_000)).toEqual({ afterMs: 1_000, atLatestMs: 1_000, glance: null });
  const primary = aView('alpha');
  const movedAgo = (ms: number): View => ({
    ...primary,
    memory: { ...primary.memory, walMovedAtMs: primary.nowMs - ms },
  });
  expect(lookAgain(movedAgo(15_000), 5_000).atLatestMs).toBe(5_000);
  expect(lookAgain(movedAgo(14_000), 5_000).atLatestMs).toBeLessThan(1_000);
});

test('a primary that writes is looked at as often as positions can be published, and asked in between', () => {
  const primary = aView('alpha');
  const writing = (budget: number, over: Partial<View['memory']> = {}): View => ({
    ...primary,
    memory: {
      ...primary.memory,
      walMovedAtMs: primary.nowMs,
      statusBudget: { tokens: budget, atMs: primary.nowMs },
      ...over,
    },
  });
  const moving = { movedAtMs: primary.nowMs };
  expect(lookAgain(writing(3), 0)).toMatchObject({ afterMs: 2_000, glance: { everyMs: 250, followsConsumers: true } });
  expect(lookAgain(writing(3, moving), 0)).toMatchObject({ afterMs: 2_000, glance: { everyMs: 250 } });
  // What cannot be published yet is no reason to look.
  const spent = writing(-0.4, moving);
  const local = { ...spent.local, lookedAtMs: spent.nowMs - 30 };
  expect(lookAgain({ ...spent, local }, 0)).toMatchObject({
    afterMs: 1_430,
    glance: { everyMs: 500, followsConsumers: false },
  });
});

test('a standby that is where it should be is looked at seldom, also while it receives', () => {
  const optime = 0x5000n;
  const at = (replayedLsn: bigint, over: Partial<View['memory']> = {}): number => {
    const view = withLook('beta', { replayedLsn });
    return lookAgain({ ...view, memory: { ...view.memory, ...over } }, 0).afterMs;
  };
  expect(at(optime)).toBe(5_000);
  expect(lookAgain(withLook('beta', { replayedLsn: optime, receiver: null }), 0).afterMs).toBe(1_000);
  const config = leadConfig({ synchronousMode: true });
  expect(lookAgain(withLook('beta', { replayedLsn: optime }, { config }), 0).afterMs).toBe(1_000);
  const far = someKeys({ status: aKey(aStatus({ optime: optime + 0x10_0000n })) });
  const { consul } = withKeys('beta', far);
  expect(lookAgain(withLook('beta', { replayedLsn: optime }, { consul }), 0).afterMs).toBe(1_000);
  const short = { endedAtMs: 0, tookMs: 0, target: 0x4000n, reached: 0x3fffn };
  expect(at(optime, { slots: new Map([['orders', { ...unknownSlot, lastAdvance: short }]]) })).toBe(1_000);
});

test('a standby at rest is looked at within a second if an action waits for that', () => {
  const atRest = withLook('beta', { replayedLsn: 0x5000n });
  expect(lookAgain(after(atRest, [done({ kind: 'give_turn', session: 's' }, null)]), 0).afterMs).toBe(1_000);
});

describe('a primary whose commits wait for a standby', () => {
  const primary = withSettings('alpha', { synchronousStandbyNames: 'beta' });
  const writing = { ...primary, memory: { ...primary.memory, walMovedAtMs: primary.nowMs } };
  const withLead = (over: Partial<View['memory']['lead']>): View => ({
    ...writing,
    memory: { ...writing.memory, lead: { ...writing.memory.lead, ...over } },
  });
  const watched = { everyMs: 250, followsStandbys: true };

  test('is asked for its walsenders, also while positions cannot be published', () => {
    expect(lookAgain(writing, 0)).toMatchObject({ afterMs: 2_000, glance: watched });
    const statusBudget = { tokens: 0, atMs: primary.nowMs };
    expect(lookAgain({ ...writing, memory: { ...writing.memory, statusBudget } }, 0).glance).toMatchObject(watched);
  });

  test('is asked for them before one is synchronous, because nobody could take over until then', () => {
    const alone = { ...aView('alpha', { config: leadConfig({ synchronousMode: true }) }), memory: writing.memory };
    expect(lookAgain(alone, 0).glance).toMatchObject(watched);
  });

  test('is looked at often while a standby catches up', () => {
    const synchronous = new Map([['beta', 0x5000n]]);
    expect(lookAgain(withLead({ synchronous }), 0)).toMatchObject({ afterMs: 250, glance: null });
  });

  test('is looked at quickly after a standby was added to the setting, until it has caught up', () => {
    const afterMs = (agoMs: number, synchronous: Map<string, bigint>): number => {
      const plan = { synchronousStandbyNames: '2 ("beta","gamma")' } as ServerPlan;
      const configured = { ...writing.memory.lead.configured, plan, atMs: nowMs - agoMs };
      return lookAgain(withLead({ configured, synchronous }), 0).afterMs;
    };
    const onlyBeta = new Map([['beta', 0n]]);
    expect(afterMs(100, onlyBeta)).toBe(50);
    expect(afterMs(100, new Map(onlyBeta).set('gamma', 0x5000n))).toBe(50);
    expect(afterMs(100, new Map(onlyBeta).set('gamma', 0n))).toBe(2_000);
    expect(afterMs(2_000, onlyBeta)).toBe(2_000);
  });

  test('is looked at often while a standby has no walsender, until it counts as silent', () => {
    const absent = {
      ...{ replyAtWallMs: 1, flushed: 0x5000n, unconfirmedBytes: 0n, isAbsent: true as const },
      ...{ polledAtMs: nowMs, waitedMs: 0, silentUntil: null, falseAlarmsAtMs: [] },
    };
    expect(lookAgain(withLead({ replies: new Map([['beta', absent]]) }), 0)).toMatchObject({
      afterMs: 250,
      glance: null,
    });
    const silent = new Map([['beta', { ...absent, silentUntil: 0x6000n }]]);
    expect(lookAgain(withLead({ replies: silent }), 0).glance).toMatchObject(watched);
  });
});

test('a standby that is synchronous is looked at as seldom as in asynchronous mode', () => {
  const view = withLook('beta', { replayedLsn: 0x5000n }, { config: leadConfig({ synchronousMode: true }) });
  const keys = { ...view.consul.keys!, sync: aKey({ leader: 'alpha', standbys: ['beta'] }) };
  expect(lookAgain({ ...view, consul: { ...view.consul, keys } }, 0).afterMs).toBe(5_000);
});

test('a standby keeps its position current while a Patroni may ask for it', () => {
  const patroni = aKey(aMember('gamma', { extras: null }), { session: 'of-patroni' });
  const view = managed('beta', {
    keys: managedKeys({ members: new Map(managedKeys().members).set('gamma', patroni) }),
  });
  expect(standsForMs(view, [], [])).toBe(0);
  expect(lookAgain(view, 0).atLatestMs).toBe(50);
});
