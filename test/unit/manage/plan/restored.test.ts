import { describe, expect, test } from 'vitest';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { SyncState } from '../../../../src/domain/lead.ts';
import { leadingTerm } from '../../../../src/turn/tenure.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aRequest, aTerm, leadConfig, managed, managedKeys, memberKeyOf } from '../../../support/lead.ts';
import {
  actionsOf,
  after,
  aStatusWith,
  done,
  holdOf,
  kindsOf,
  later,
  type Undated,
} from '../../../support/situations.ts';
import { aKey, aMember, aStatus, sessionOf } from '../../../support/turns.ts';

/** `alpha` took over from `beta`, in term 300; the snapshot is from before. */
const now = 300;
const config = leadConfig({ synchronousMode: true });
const sync = (leader: string, ...standbys: readonly string[]): SyncState => ({ leader, standbys });

function newKeys(over: Partial<ClusterKeys> = {}): ClusterKeys {
  return managedKeys({
    index: 400,
    leader: aKey('alpha', { modifyIndex: now, session: sessionOf('alpha') }),
    terms: aKey([aTerm({ leader: 'beta' }), aTerm({ term: now, timeline: 2, from: 0x4000n })], { modifyIndex: 310 }),
    config: aKey(config, { modifyIndex: 320 }),
    configText: '{"synchronous_mode":true}',
    sync: aKey(sync('alpha', 'gamma'), { modifyIndex: 330 }),
    status: aKey(aStatusWith({ term: now, timeline: 2 }, { optime: 0x9000n }), { modifyIndex: 390 }),
    ...over,
  });
}

function oldKeys(over: Partial<ClusterKeys> = {}): ClusterKeys {
  return managedKeys({
    index: 100,
    leader: aKey('beta', { modifyIndex: 30, session: 'session-of-then' }),
    terms: aKey([aTerm({ leader: 'beta' })], { modifyIndex: 31 }),
    sync: aKey(sync('beta', 'alpha'), { modifyIndex: 33 }),
    members: new Map([['beta', { ...memberKeyOf('beta', { role: 'primary' }), modifyIndex: 32 }]]),
    ...over,
  });
}

const restored = (over: Partial<ClusterKeys> = {}): Undated => ({ kind: 'keys', keys: oldKeys(over) });
const sessionGone: Undated = { kind: 'session', session: { kind: 'none', why: 'Consul does not know it' } };

const writtenBack = <K extends object>(key: K, origin: number): K => ({ ...key, modifyIndex: 500, origin });

function of(name: string, keys: ClusterKeys = newKeys()): View {
  const lead = {
    lastLeader: { name: 'alpha', term: now, isPatroni: false },
    data: { recordedTerm: name === 'alpha' ? now : null },
  };
  const view = managed(name, { keys, config, lead, look: { timeline: 2 } });
  const guard = name === 'alpha' ? { ...view.memory.lead.guard!, term: now } : null;
  return { ...view, memory: { ...view.memory, lead: { ...view.memory.lead, guard } } };
}

describe('after a Consul snapshot was restored, the leader', () => {
  test('takes the key again from the lock that came back, and its server goes on', () => {
    const view = after(of('alpha'), [restored()]);
    expect(leadingTerm(view)).toBeNull();
    expect(kindsOf(view)).not.toContain('stop_server');
    expect(actionsOf(view, 'acquire_leader')).toMatchObject([{ outdated: 30 }]);
  });

  test('does so also where it hears of its session first', () => {
    const first = after(of('alpha'), [sessionGone]);
    expect(kindsOf(first)).not.toContain('stop_server');
    const session = { kind: 'held', id: 'new', ttlSeconds: 10, clampedFrom: null, renewedAtMs: first.nowMs } as const;
    const view = after(first, [restored(), { kind: 'session', session }]);
    expect(kindsOf(view)).not.toContain('stop_server');
    expect(actionsOf(view, 'acquire_leader')).toMatchObject([{ session: 'new', outdated: 30 }]);
  });

  test('is stopped like any other where its session alone is gone', () => {
    const members = new Map([['beta', memberKeyOf('beta')]]);
    const view = after(of('alpha'), [
      sessionGone,
      { kind: 'keys', keys: newKeys({ index: 401, leader: null, members }) },
    ]);
    expect(actionsOf(view, 'stop_server')).toMatchObject([{ why: { code: 'session_gone' } }]);
  });

  test('is stopped when its lease would have ended', () => {
    const view = later(after(of('alpha'), [restored()]), 9_000);
    expect(actionsOf(view, 'stop_server')).toMatchObject([{ mode: 'immediate' }]);
  });

  test('writes again what the snapshot did not have', () => {
    const leader = aKey('alpha', { modifyIndex: 500, session: sessionOf('alpha') });
    const back = after(of('alpha'), [restored(), { kind: 'keys', keys: oldKeys({ index: 500, leader }) }]);
    expect(actionsOf(back, 'publish_terms')).toMatchObject([
      { index: 31, terms: [{ term: 30 }, { term: now }, { term: 500, leader: 'alpha' }] },
    ]);
    expect(actionsOf(back, 'publish_sync')).toMatchObject([{ index: 33, sync: { leader: 'alpha' } }]);
    expect(actionsOf(back, 'publish_config')).toMatchObject([{ index: 21, text: '{"synchronous_mode":true}' }]);
    expect(kindsOf(back)).toContain('publish_status');
    const [action] = actionsOf(back, 'publish_config');
    const written = after(back, [done(action!, { createIndex: 1, modifyIndex: 501 })]);
    expect(kindsOf(written)).not.toContain('publish_config');
  });

  test('writes a key again that a member wrote back', () => {
    const keys = newKeys({ index: 500, config: writtenBack(newKeys().config!, 320) });
    const view = after(of('alpha'), [{ kind: 'keys', keys }]);
    expect(actionsOf(view, 'publish_config')).toMatchObject([{ index: 500, text: '{"synchronous_mode":true}' }]);
    expect(kindsOf(view)).not.toContain('write_back');
  });

  test('clears a request that was carried out before, and does not hand over again', () => {
    const leader = newKeys().leader;
    const view = after(of('alpha'), [restored({ leader, failover: { ...aRequest(), modifyIndex: 35 } })]);
    expect(leadingTerm(view)).toBe(now);
    expect(actionsOf(view, 'clear_failover')).toMatchObject([{ index: 35 }]);
    expect(kindsOf(view)).not.toContain('checkpoint');
    expect(kindsOf(view)).not.toContain('stop_server');
  });
});

describe('after a Consul snapshot was restored, a standby', () => {
  const cut = { receiver: null };

  test('waits for the leader, whose keys are gone, for as long as its lease may last', () => {
    const listed = newKeys({ sync: aKey(sync('alpha', 'beta'), { modifyIndex: 330 }) });
    const view = after(of('beta', listed), [restored()]);
    expect(holdOf(view, 'leader key')).toBe(
      'the former leader alpha may still accept writes: Consul was restored from a snapshot',
    );
  });

  test('does not lead by a lock of its own that came back', () => {
    const leader = aKey('beta', { modifyIndex: 30, session: sessionOf('beta') });
    const view = after(of('beta'), [restored({ leader })]);
    expect(leadingTerm(view)).toBeNull();
    expect(kindsOf(view)).not.toContain('promote');
  });

  test('does not lead by a key sync that listed it once', () => {
    const base = of('beta');
    const look = { ...base.local.look!, ...cut };
    const view = after({ ...base, local: { ...base.local, look } }, [
      restored({ sync: aKey(sync('alpha', 'beta'), { modifyIndex: 33 }) }),
    ]);
    expect(later(view, 30_000).consul.keys?.sync?.value).toEqual(sync('alpha', 'gamma'));
    expect(holdOf(later(view, 30_000), 'leader key')).toContain('it is not synchronous');
  });

  test('keeps to the newest positions, settings, and slots until somebody writes them', () => {
    const view = after(of('beta'), [restored()]);
    expect(view.memory.lastStatus?.optime).toBe(0x9000n);
    expect(view.config).toBe(config);
    const status = aKey(aStatus({ optime: 0x9100n }), { modifyIndex: 501 });
    const next = after(view, [{ kind: 'keys', keys: oldKeys({ index: 501, status }) }]);
    expect(next.memory.lastStatus?.optime).toBe(0x9100n);
    expect(next.config).toBe(config);
  });

  test('writes back what limits an election', () => {
    const unfenced = { leader: 'alpha', dataTerm: now };
    const lease = aKey({ state: 'basic' as const, over: 0, unfenced }, { modifyIndex: 350 });
    const failsafe = aKey(new Map([['alpha', 'http://alpha:8008']]), { modifyIndex: 340 });
    const extras = { ...aMember('alpha').extras!, witness: { session: sessionOf('alpha'), term: 0 } };
    const members = new Map([['alpha', memberKeyOf('alpha', { pause: true, extras })]]);
    const before = after(of('beta'), [{ kind: 'keys', keys: newKeys({ lease, failsafe, members }) }]);
    // The snapshot has the record of an earlier pause.
    const earlier = {
      ...lease,
      modifyIndex: 34,
      value: { ...lease.value!, unfenced: { leader: 'beta', dataTerm: 30 } },
    };
    const [action] = actionsOf(after(before, [restored({ lease: earlier, failsafe: null })]), 'write_back');
    expect(action?.values).toMatchObject([
      { name: 'config', origin: 320, index: 21, value: '{"synchronous_mode":true}' },
      { name: 'sync', origin: 330, index: 33, value: sync('alpha', 'gamma') },
      { name: 'terms', origin: 310, index: 31, value: [{ term: 30 }, { term: now }] },
      { name: 'failsafe', origin: 340, index: 0 },
      { name: 'lease', origin: 350, index: 34, value: { unfenced } },
    ]);
  });

  test('deletes a finished request that came back', () => {
    const view = after(of('beta'), [restored({ failover: { ...aRequest(), modifyIndex: 35 } })]);
    expect(actionsOf(view, 'write_back')).toMatchObject([{ request: 35 }]);
  });

  test('replaces what a member with an older memory wrote back', () => {
    const readWith = (origin: number): View => {
      const keys = newKeys({ index: 500, sync: writtenBack(aKey(sync('alpha', 'beta')), origin) });
      return after(of('beta'), [{ kind: 'keys', keys }]);
    };
    expect(actionsOf(readWith(329), 'write_back')).toMatchObject([
      { values: [{ name: 'sync', origin: 330, index: 500, value: sync('alpha', 'gamma') }] },
    ]);
    expect(kindsOf(readWith(331))).not.toContain('write_back');
    expect(readWith(331).consul.keys?.sync?.value).toEqual(sync('alpha', 'beta'));
  });

  test('believes a Consul that has lost its data, and counts from the start', () => {
    const initialize = aKey('7300000000000000001', { createIndex: 7, modifyIndex: 7 });
    const view = after(of('beta'), [restored({ initialize })]);
    expect(view.memory.restored).toBeNull();
    expect(view.consul.keys?.leader?.value).toBe('beta');
  });

  test('does so, too, where one key was made at the same index again', () => {
    // Consul counts from the start: seen in the simulator with seed 111, where a standby knew no leader for good.
    const made = { createIndex: 8, modifyIndex: 8 };
    const others = { terms: aKey([aTerm({ leader: 'beta' })], made), sync: aKey(sync('beta', 'alpha'), made) };
    const leader = aKey('beta', { modifyIndex: 30, session: 'session-of-now' });
    const view = after(of('gamma'), [restored({ ...others, leader, status: null, config: aKey(config, made) })]);
    expect(view.memory.restored).toBeNull();
    expect(view.consul.keys?.leader?.session).toBe('session-of-now');
  });
});

test('a member that was gone does not count as a primary because its key came back', () => {
  const members = new Map([
    ['gamma', aKey(aMember('gamma', { role: 'primary' }), { modifyIndex: 45, session: 'old' })],
  ]);
  const view = after(of('alpha'), [restored({ members })]);
  expect(kindsOf(view)).toContain('acquire_leader');
});
