import { describe, expect, test } from 'vitest';
import type { FailsafeCall } from '../../../../src/domain/failsafe.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { beyondAtPromotion } from '../../../../src/slots/view/positions.ts';
import { toldPosition } from '../../../../src/turn/failsafe-acceptance.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { after, aStatusWith } from '../../../support/situations.ts';
import { aKey, ceilingAtRest } from '../../../support/turns.ts';

/** `POST /failsafe` to `beta`, which is cut off from Consul as well. In `status` the slot `orders` is at 0/3000. */
const calls = (view: View, slots: Readonly<Record<string, bigint>>, over: Partial<FailsafeCall> = {}): View => {
  const incarnations = new Map([['orders', aStatusWith({}).extras!.logical.get('orders')!.incarnation]]);
  const who = { leader: 'alpha', connUrl: null, apiUrl: null, ceiling: null, bindsMs: 10_000 };
  const call = { ...who, slots: new Map(Object.entries(slots)), incarnations, ...over };
  return after(view, [{ kind: 'request', request: { kind: 'failsafe', id: 1, call } }]);
};
const silent = (look: Partial<ServerLook> = {}): View =>
  managed('beta', {
    config: leadConfig({ failsafeMode: true }),
    renewedAgoMs: 3_000,
    look: { receivedLsn: 0x9000n, replayedLsn: 0x9000n, ...look },
  });

describe('positions that a leader without Consul tells', () => {
  test('count where status explains them', () => {
    expect(toldPosition(calls(silent(), { orders: 0x4000n }), 'orders')).toBe(0x4000n);
  });

  test.each([
    { what: 'before the published one', slot: 'orders', position: 0x2000n },
    { what: 'beyond what was received here', slot: 'orders', position: 0x9001n },
    { what: 'of a slot that the term does not know', slot: 'other', position: 0x4000n },
  ])('do not count: $what', ({ slot, position }) => {
    expect(toldPosition(calls(silent(), { [slot]: position }), slot)).toBeNull();
  });

  test('do not count beyond the ceiling of that term', () => {
    const view = silent({ receivedLsn: ceilingAtRest + 0x100n });
    expect(toldPosition(calls(view, { orders: ceilingAtRest }), 'orders')).toBe(ceilingAtRest);
    expect(toldPosition(calls(view, { orders: ceilingAtRest + 1n }), 'orders')).toBeNull();
  });

  test('do not count of somebody who does not lead', () => {
    expect(toldPosition(calls(silent(), { orders: 0x4000n }, { leader: 'gamma' }), 'orders')).toBeNull();
  });

  test('do not count any more once one went back, since one of both was false', () => {
    const contradicted = calls(calls(silent(), { orders: 0x5000n }), { orders: 0x4000n });
    expect(toldPosition(contradicted, 'orders')).toBeNull();
    expect(toldPosition(calls(contradicted, { orders: 0x6000n }), 'orders')).toBeNull();
  });

  test('do not outlive a newer status, which the leader can only write with Consul', () => {
    const told = calls(silent(), { orders: 0x5000n });
    const status = aKey(aStatusWith({}), { modifyIndex: 101 });
    const view = after(told, [{ kind: 'keys', keys: managedKeys({ index: 101, status }) }]);
    expect(toldPosition(view, 'orders')).toBeNull();
  });
});

describe('how far consumers have read, by the same word', () => {
  const reached = (view: View): bigint | null => beyondAtPromotion(view);

  test('is passed by the next primary; a lower word takes nothing back', () => {
    const far = ceilingAtRest + 0x1000n;
    const view = calls(silent(), {}, { ceiling: far });
    expect(reached(view)).toBe(far);
    expect(reached(calls(view, {}, { ceiling: 0x1n }))).toBe(far);
  });

  test('hides nothing that can be passed where it is out of reach', () => {
    const view = calls(silent(), {}, { ceiling: 1n << 60n });
    expect(view.memory.lead.failsafe.ceiling).toBeNull();
  });
});
