import { describe, expect, test } from 'vitest';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, after, withKeys } from '../../../support/situations.ts';
import { aKey, aMember, aPrimaryLook, aStandbyLook, nowMs, sessionOf, someKeys } from '../../../support/turns.ts';

const members = new Map(someKeys().members).set('gamma', aKey(aMember('gamma'), { session: sessionOf('gamma') }));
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
