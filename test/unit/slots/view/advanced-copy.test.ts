import { describe, expect, test } from 'vitest';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, after, statusKey, withKeys } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aMember,
  aPrimaryLook,
  aStandbyLook,
  nowMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const members = new Map(someKeys().members).set('gamma', aKey(aMember('gamma'), { session: sessionOf('gamma') }));
const final = { leader: null, status: statusKey({}, { slots: new Map([['orders', 0x3800n]]) }) };
const seenByPatroni = { patroniPositions: new Map([['orders', 0x3800n]]) };

/** `beta`, whose copy is ready at 0/3000, after these keys and a look that finds the copy at 0/3800. */
function advanced(keys: Partial<ClusterKeys>, copy: Partial<LogicalSlot> = {}, over: Partial<ServerLook> = {}): View {
  const slots = aStandbyLook().slots.map((slot) =>
    slot.name === 'orders' && slot.type === 'logical' ? { ...slot, confirmedFlushLsn: 0x3800n, ...copy } : slot,
  );
  return after(withKeys('beta', { members }, { config: aConfig() }), [
    { kind: 'look', startedAtMs: nowMs + 5, look: aStandbyLook() },
    { kind: 'keys', keys: someKeys({ index: 120, members, ...keys }) },
    { kind: 'look', startedAtMs: nowMs + 10, look: aStandbyLook({ slots, ...over }) },
  ]);
}

const remembered = ({ memory }: View) => memory.asStandby?.verdicts.find(({ slot }) => slot === 'orders');

describe('a ready copy that moves while there is no leader', () => {
  test('is ahead', () => {
    expect(remembered(advanced({ leader: null }))).toMatchObject({ position: 0x3800n, verdict: { kind: 'ahead' } });
  });

  test("stays ready if it follows the former leader's final positions", () => {
    expect(remembered(advanced(final))?.verdict.kind).toBe('ready');
  });

  test('is ready again once those positions arrive', () => {
    const ahead = advanced({ leader: null });
    const informed = after(ahead, [
      { kind: 'keys', keys: someKeys({ index: 130, members, ...final }) },
      { kind: 'look', startedAtMs: nowMs + 20, look: ahead.local.look! },
    ]);
    expect(remembered(informed)).toMatchObject({ position: 0x3800n, verdict: { kind: 'ready' } });
  });

  test('stays ready if it moved while this server was the primary', () => {
    const slots = [aLogicalSlot({ confirmedFlushLsn: 0x3800n })];
    const returned = after(withKeys('beta', { members }, { config: aConfig() }), [
      { kind: 'look', startedAtMs: nowMs + 5, look: aStandbyLook() },
      { kind: 'keys', keys: someKeys({ index: 120, members, leader: null }) },
      { kind: 'look', startedAtMs: nowMs + 10, look: aPrimaryLook({ timeline: 2, slots, replication: [] }) },
      { kind: 'look', startedAtMs: nowMs + 15, look: aStandbyLook({ timeline: 2, slots }) },
      { kind: 'look', startedAtMs: nowMs + 20, look: aStandbyLook({ timeline: 2, slots }) },
    ]);
    expect(remembered(returned)?.verdict.kind).toBe('ready');
  });

  test.for<[string, Parameters<typeof advanced>]>([
    ['PostgreSQL synchronizes it', [{ leader: null }, { synced: true }]],
    [
      'a consumer reads it',
      [{ leader: null }, {}, { replication: [{ ...aPrimaryLook().replication[0]!, slotName: 'orders' }] }],
    ],
    ['Patroni has seen the consumer there', [{ leader: null, ...seenByPatroni }]],
  ])('stays ready if %s', ([, situation]) => {
    expect(remembered(advanced(...situation))).toMatchObject({ position: 0x3800n, verdict: { kind: 'ready' } });
  });
});

test('a copy that moves while its standby follows another one is not remembered as ready', () => {
  const receiver = { ...aStandbyLook().receiver!, senderHost: 'gamma.test' };
  expect(remembered(advanced({}, {}, { receiver }))?.verdict.kind).toBe('not_ready');
});

test("a copy that is past the agent's position skips nothing if Patroni has seen the consumer there", () => {
  const consumedTo = (keys: Partial<ClusterKeys>) => advanced(keys).memory.slots.get('orders')?.consumedTo;
  expect([consumedTo({}), consumedTo(seenByPatroni)]).toEqual([null, 0x3800n]);
});
