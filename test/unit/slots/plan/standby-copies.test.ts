// When a standby copies from its template, when it holds the template back, and when it falls back on a file copy.

import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { LogicalSlotReport } from '../../../../src/domain/cluster.ts';
import type { FailoverSlotsConfig } from '../../../../src/domain/config.ts';
import type { Slot } from '../../../../src/domain/slot.ts';
import { templateName } from '../../../../src/domain/template.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, kindsOf, statusKey, withLook } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalReport,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aSelf,
  aView,
  nowMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const template = aLogicalSlot({ name: templateName('shop'), confirmedFlushLsn: 0x2c00n, restartLsn: 0x2800n });

const versionNum = 160_014;
const alpha = aMember('alpha', { extras: { ...aMember('alpha').extras!, serverVersionNum: versionNum } });
const members = new Map(someKeys().members).set('alpha', aKey(alpha, { session: sessionOf('alpha') }));

interface Situation {
  readonly followed?: readonly string[];
  /** Where all their consumers are. */
  readonly position?: bigint;
  readonly report?: Partial<LogicalSlotReport>;
  readonly slots?: readonly Slot[];
  readonly templateLsn?: bigint;
  readonly failoverSlots?: Partial<FailoverSlotsConfig>;
  readonly missingForMs?: number;
  readonly idleForMs?: number;
  readonly view?: Partial<View>;
}

/** `beta` on PostgreSQL 16. */
function standby(situation: Situation): View {
  const { followed = ['orders'], slots = [template], position = 0x3000n, templateLsn = 0x4800n } = situation;
  const { missingForMs = 0, idleForMs = 0 } = situation;
  const logical = new Map(followed.map((name) => [name, aLogicalReport(situation.report)]));
  const status = statusKey({ logical, templateLsn }, { slots: new Map(followed.map((name) => [name, position])) });
  const memory = {
    ...aView('beta').memory,
    missing: { names: followed.join(','), sinceMs: nowMs - missingForMs },
    consumers: new Map(followed.map((name) => [name, { position, movedAtMs: nowMs - idleForMs }])),
  };
  const consul = { contact: { kind: 'good', atMs: nowMs } as const, keys: someKeys({ status, members }) };
  const config = aConfig({}, situation.failoverSlots);
  return withLook(
    'beta',
    { versionNum, slots, receivedLsn: templateLsn, replayedLsn: templateLsn },
    { config, consul, memory, ...situation.view },
  );
}

describe('a template that is far behind', () => {
  const far = 0x100_0000n;
  function copied(followed: readonly string[], position: bigint): readonly string[] {
    const view = standby({ followed, position, templateLsn: position });
    return actionsOf(view, 'copy_from_template').map(({ slot }) => slot);
  }

  test('catches up before several slots are copied, which would each decode the same WAL', () => {
    expect(copied(['orders', 'sales'], far)).toEqual([]);
    expect(copied(['orders', 'sales'], 0x3000n)).toEqual(['orders', 'sales']);
  });

  test('does not delay a single copy', () => {
    expect(copied(['orders'], far)).toEqual(['orders']);
  });
});

describe('the template', () => {
  const targetOf = (view: View): bigint | undefined =>
    actionsOf(view, 'advance_logical_slot').find(({ slot }) => slot === template.name)?.target;
  const physical = aPhysicalSlot({ name: 'orders', active: false });
  const recreated = { incarnation: 0x2e00n, restartLsn: 0x2d00n };
  const consumersOwn = { ledger: aLedger('beta', { clusterSlots: [] }) };

  test.for<[string, Slot, Situation]>([
    ['a physical slot has its name', physical, {}],
    ["a consumer's own slot has its name", aLogicalSlot(), { view: consumersOwn }],
    ['its copy is unusable, but in use', aLogicalSlot({ plugin: 'wal2json', active: true }), {}],
    ['its copy may be of an earlier slot of that name', aLogicalSlot(), { report: recreated }],
  ])('stays behind a slot if %s', ([, slot, situation]) => {
    expect(targetOf(standby({ slots: [template, slot], ...situation }))).toBe(0x3000n);
  });

  test.for<[string, Slot, Situation]>([
    ['its copy is ready', aLogicalSlot(), {}],
    ['its copy only has to advance', aLogicalSlot({ confirmedFlushLsn: 0x800n }), {}],
    ['its older copy is in use and cannot be replaced', aLogicalSlot({ active: true }), { report: recreated }],
    ['only a file copy can provide it', physical, { report: { twoPhase: true } }],
    ['it is invalidated on the primary', physical, { report: { invalidation: 'wal_removed' } }],
  ])('passes a slot if %s', ([, slot, situation]) => {
    expect(targetOf(standby({ slots: [template, slot], ...situation }))).toBe(0x4800n);
  });
});

describe('a missing slot that is older than the template', () => {
  const newer = { ...template, confirmedFlushLsn: 0x4000n };
  const overdue: Situation = { slots: [newer], missingForMs: 10_000, failoverSlots: { restart: 'allow' } };
  const byDefault: Situation = { failoverSlots: {}, view: { self: aSelf('beta', { ha: 'manage' }) } };

  test.for<[string, Situation, boolean]>([
    ['is copied by file after 10 s if restarts are allowed', {}, true],
    ['is not copied by file earlier', { missingForMs: 9_999 }, false],
    ['is not copied by file if restarts are forbidden', { failoverSlots: { restart: 'never' } }, false],
    ['waits for a consumer that moves, unless operators have asked for restarts', byDefault, false],
    ['is copied by file on a managed server if its consumer is idle', { ...byDefault, idleForMs: 10_000 }, true],
  ])('%s', ([, situation, expected]) => {
    expect(kindsOf(standby({ ...overdue, ...situation })).includes('take_turn')).toBe(expected);
  });

  test('is reported as waiting for its consumer if restarts are forbidden', () => {
    const view = standby({ ...overdue, failoverSlots: { restart: 'never' } });
    expect(plan(view).holds).toContainEqual({
      subject: 'slot orders',
      why: { code: 'older_than_template', template: template.name, position: 0x3000n, templatePosition: 0x4000n },
    });
  });
});

test('a slot that the template can provide causes no restart, however long it has been missing', () => {
  const kinds = kindsOf(standby({ missingForMs: 60_000, idleForMs: 60_000, failoverSlots: { restart: 'allow' } }));
  expect(kinds).toContain('copy_from_template');
  expect(kinds).not.toContain('take_turn');
});
