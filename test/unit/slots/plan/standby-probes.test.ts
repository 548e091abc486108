// Which of the copies that PostgreSQL synchronizes a standby reads next.

import { describe, expect, test } from 'vitest';
import type { Action } from '../../../../src/domain/action.ts';
import { slotLane } from '../../../../src/domain/lane.ts';
import type { Slot } from '../../../../src/domain/slot.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aSyncedSlot, nativeLook } from '../../../support/native.ts';
import { aConfig, actionsOf, failuresOf, statusKey, withLook } from '../../../support/situations.ts';
import { aLogicalReport, aLogicalSlot, nowMs, someKeys } from '../../../support/turns.ts';

const names = ['invoices', 'sales'];
const invoices = aSyncedSlot({ name: 'invoices' });
const sales = aSyncedSlot({ name: 'sales' });

/** The slots that are probed now on a standby that has never read either copy. */
function probed(slots: readonly Slot[], over: Partial<View> = {}): readonly string[] {
  const logical = new Map(names.map((name) => [name, aLogicalReport({ failover: true })]));
  const status = statusKey({ logical }, { slots: new Map(names.map((name) => [name, 0x3000n])) });
  const consul = { contact: { kind: 'good', atMs: nowMs } as const, keys: someKeys({ status }) };
  const view = withLook('beta', nativeLook({ slots }), { config: aConfig(), consul, ...over });
  return actionsOf(view, 'probe_slot').map(({ slot }) => slot);
}

function running(action: Action & { readonly slot: string }): Partial<View> {
  return { running: new Map([[slotLane(action.slot), { action, sinceMs: nowMs }]]) };
}

describe('probes', () => {
  test('run one at a time', () => {
    const probe = { kind: 'probe_slot', slot: 'invoices', database: 'shop', target: 0x3000n } as const;
    expect(probed([invoices, sales])).toEqual(['invoices']);
    expect(probed([invoices, sales], running(probe))).toEqual([]);
  });

  test('do not wait for other actions', () => {
    expect(probed([invoices, sales], running({ kind: 'end_reader', slot: 'orders' }))).toEqual(['invoices']);
  });

  test('continue with the next copy during the back-off after a failure', () => {
    expect(probed([invoices, sales], { failures: failuresOf([['probe_slot:invoices', {}]]) })).toEqual(['sales']);
  });

  test.for<[string, readonly Slot[]]>([
    ['is missing', []],
    ['PostgreSQL has not made', [aLogicalSlot({ name: 'invoices' })]],
    ['is still temporary', [{ ...invoices, temporary: true }]],
    ['is invalidated', [{ ...invoices, invalidation: 'rows_removed' }]],
  ])('skip a copy that %s', ([, first]) => {
    expect(probed([...first, sales])).toEqual(['sales']);
  });
});
