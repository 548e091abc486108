import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { LogicalSlot, Slot } from '../../../../src/domain/slot.ts';
import { templateName } from '../../../../src/domain/template.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, holdOf, withLook } from '../../../support/situations.ts';
import { aLedger, aLogicalSlot, aPhysicalSlot, aPrimaryLook, aStandbyLook, nowMs } from '../../../support/turns.ts';

const template = templateName('shop');

/** PostgreSQL 19 with `wal_level = replica`: what decoding needs is written while the primary has a logical slot. */
function server(name: 'alpha' | 'beta', slots: readonly Slot[], over: Partial<View> = {}): View {
  const usual = name === 'alpha' ? aPrimaryLook() : aStandbyLook();
  const effectiveWalLevel = slots.some((slot) => slot.type === 'logical') ? 'logical' : 'replica';
  const settings = { ...usual.settings, walLevel: 'replica', effectiveWalLevel };
  const view = withLook(name, { versionNum: 190_000, slots, settings }, { config: aConfig(), ...over });
  return { ...view, memory: { ...view.memory, lastStatus: null, uncreated: new Map([['orders', nowMs]]) } };
}

const kept = (over: Partial<LogicalSlot> = {}) => aLogicalSlot({ name: template, ...over });
const made = { made: true, decodable: true, firstRestartLsn: null, incarnation: null, identity: null };
const ledger = aLedger('alpha', { slots: new Map([[template, made]]) });

describe('decoding that begins with the first logical slot', () => {
  test('asks for no other wal_level', () => {
    for (const name of ['alpha', 'beta'] as const) {
      const codes = plan(server(name, [aPhysicalSlot()])).problems.map(({ code }) => code);
      expect(codes).not.toContain('wal_level');
    }
  });

  test('is begun by the primary for the templates of its standbys, which could not be made before', () => {
    expect(holdOf(server('beta', []), `template slot ${templateName('postgres')}`)).toMatch(
      /no logical slot can be created here until the primary has one/,
    );
    expect(actionsOf(server('alpha', [aPhysicalSlot()]), 'create_logical_slot').map(({ slot }) => slot)).toEqual([
      template,
    ]);
  });

  test('goes on until a declared slot is there', () => {
    const waiting = server('alpha', [aPhysicalSlot(), kept()], { ledger });
    expect(actionsOf(waiting, 'drop_slot')).toEqual([]);
    expect(holdOf(waiting, 'slot orders')).toMatch(/to create the template slot/);
    const complete = server('alpha', [aPhysicalSlot(), kept(), aLogicalSlot()], { ledger });
    expect(actionsOf(complete, 'drop_slot').map(({ slot }) => slot)).toEqual([template]);
  });

  test('ends with the last slot of the primary, which is no loss on its standbys', () => {
    const [verdict] = server('beta', [aLogicalSlot({ invalidation: 'wal_level_insufficient' })]).verdicts;
    expect(verdict?.verdict.kind).toBe('not_ready');
  });
});
