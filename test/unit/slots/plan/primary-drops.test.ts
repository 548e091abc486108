import { describe, expect, test } from 'vitest';
import type { ClusterKeys, StatusExtras } from '../../../../src/domain/cluster.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import type { SlotDrop } from '../../../../src/domain/slot-drop.ts';
import type { Slot } from '../../../../src/domain/slot.ts';
import { dueDrops, isSamePlan, planPrimaryDrops } from '../../../../src/slots/plan/primary-drops.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed, managedKeys } from '../../../support/lead.ts';
import { aConfig, actionsOf, after, holdOf, later, statusKey, withLook } from '../../../support/situations.ts';
import { aKey, aLedger, aLogicalSlot, aPhysicalSlot, nowWallMs, someKeys } from '../../../support/turns.ts';

const undeclared = aConfig({ slots: new Map() });
const made = { made: true, decodable: true, firstRestartLsn: null, incarnation: null, identity: null };
const barman = aPhysicalSlot({ name: 'barman', active: false });

interface Situation {
  readonly member?: string;
  readonly slot?: Slot;
  readonly config?: DynamicConfig;
  readonly keys?: Partial<ClusterKeys>;
  /** How long ago the grace period began. By default it has expired. */
  readonly retiringForMs?: number;
  readonly unusedForMs?: number;
}

/** A server with one slot that slotkeeper made, and that is no longer declared. */
function withSurplus(situation: Situation = {}): View {
  const { member = 'alpha', slot = aLogicalSlot(), config = undeclared } = situation;
  const { retiringForMs = 4_000_000, unusedForMs = 10_000 } = situation;
  const sinceWallMs = nowWallMs + unusedForMs - retiringForMs;
  const extras: Partial<StatusExtras> = { retiring: new Map([[slot.name, { type: slot.type, sinceWallMs }]]) };
  const keys = someKeys({ config: aKey(config), status: statusKey(extras), ...situation.keys });
  const ledger = aLedger(member, { slots: new Map([[slot.name, made]]) });
  const view = withLook(member, { slots: [slot] }, { config, ledger, savedLedger: ledger });
  return later(after(view, [{ kind: 'keys', keys }], 0), unusedForMs);
}

describe('a slot whose grace period has expired', () => {
  const expired = 'it is no longer in the configuration, and its grace period has expired';
  const planned = { state: 'planned', to: 0x5000n, why: expired };

  test('is recorded with its incarnation and confirmed position if it is logical', () => {
    expect(dueDrops(withSurplus())).toEqual([
      { ...planned, slot: 'orders', type: 'logical', incarnation: 0x1000n, from: 0x3000n },
    ]);
  });

  test('is recorded with its restart position if it is physical', () => {
    expect(dueDrops(withSurplus({ slot: barman }))).toEqual([
      { ...planned, slot: 'barman', type: 'physical', incarnation: null, from: 0x4000n },
    ]);
  });

  test('is not recorded by a standby', () => {
    expect(dueDrops(withSurplus({ member: 'beta', slot: barman }))).toEqual([]);
  });

  test('is left alone while it is being created', () => {
    expect(planPrimaryDrops(withSurplus({ slot: aLogicalSlot({ confirmedFlushLsn: null }) }))).toEqual([]);
  });

  const needsConfig = 'the key config is missing or cannot be read completely';
  const needsDisuse = `${expired}; it is dropped once it has been unused for 10 s`;
  test.for<[string, View, string]>([
    ['it is in use', withSurplus({ slot: aLogicalSlot({ active: true }) }), needsDisuse],
    ['it was in use less than 10 s ago', withSurplus({ unusedForMs: 9_999 }), needsDisuse],
    ['Consul does not answer', after(withSurplus(), [{ kind: 'consul_trouble', why: '' }]), 'Consul does not answer'],
    ['the key config is unreadable', withSurplus({ keys: { config: aKey<DynamicConfig>(null) } }), needsConfig],
  ])('is kept while %s', ([, view, why]) => {
    expect(dueDrops(view)).toEqual([]);
    expect(holdOf(view, 'slot orders')).toBe(why);
  });

  test('is not recorded as a planned drop while its client still streams', () => {
    const view = withSurplus({ slot: { ...barman, active: true } });
    expect(dueDrops(view)).toEqual([]);
    expect(planPrimaryDrops(view)).toMatchObject([{ hold: { why: { code: 'drop_waits', until: 'in_use' } } }]);
  });

  test('is kept while its own entry in the configuration is invalid', () => {
    const view = withSurplus({ slot: barman, config: { ...undeclared, invalidSlots: new Set(['barman']) } });
    expect(dueDrops(view)).toEqual([]);
    expect(holdOf(view, 'slot barman')).toBe(needsConfig);
  });
});

describe('a logical slot in its grace period', () => {
  test.for<[string, Situation, number]>([
    ['is checked for undelivered changes after 25 s', { retiringForMs: 25_000 }, 1],
    ['is not checked earlier', { retiringForMs: 24_999 }, 0],
    ['is not checked while it is in use', { retiringForMs: 60_000, slot: aLogicalSlot({ active: true }) }, 0],
    ['is not checked if it was in use less than 10 s ago', { retiringForMs: 60_000, unusedForMs: 9_999 }, 0],
  ])('%s', ([, situation, checks]) => {
    expect(actionsOf(withSurplus(situation), 'check_drained')).toHaveLength(checks);
  });
});

test('the slot of a former member is dropped without a grace period', () => {
  const ledger = aLedger('alpha', { slots: new Map([['gamma', made]]) });
  const look = { slots: [aPhysicalSlot({ name: 'gamma', active: false })] };
  const keys = managedKeys({ config: aKey(undeclared) });
  expect(dueDrops(managed('alpha', { config: undeclared, keys, look, view: { ledger } }))).toMatchObject([
    { slot: 'gamma', why: 'no member needs it to stream from this server' },
  ]);
});

describe('the record of a planned drop', () => {
  const logical: SlotDrop = {
    slot: 'orders',
    type: 'logical',
    state: 'planned',
    incarnation: 0x1000n,
    from: 0x3000n,
    to: 0x5000n,
    why: '',
  };

  test('still applies after the primary has written more WAL', () => {
    expect(isSamePlan(logical, { ...logical, to: 0x6000n })).toBe(true);
  });

  test('still applies after a physical slot has been advanced', () => {
    const physical: SlotDrop = { ...logical, type: 'physical', incarnation: null };
    expect(isSamePlan(physical, { ...physical, from: 0x4000n })).toBe(true);
  });

  test.for<[string, Partial<SlotDrop>]>([
    ['is of another slot', { slot: 'sales' }],
    ['is of an earlier slot of that name', { incarnation: 0x500n }],
    ['has a position that the consumer has passed since', { from: 0x2800n }],
    ['says that no change is undelivered, although some may be now', { to: 0x3000n }],
    ['is already confirmed', { state: 'dropped' }],
  ])('does not apply if it %s', ([, recorded]) => {
    expect(isSamePlan({ ...logical, ...recorded }, logical)).toBe(false);
  });
});
