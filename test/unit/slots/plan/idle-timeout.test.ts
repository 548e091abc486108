import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import { hints } from '../../../../src/domain/runbook/problems.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { templateName } from '../../../../src/domain/template.ts';
import { siteOf } from '../../../../src/turn/site.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, after, done, later } from '../../../support/situations.ts';
import { aLogicalSlot, aPhysicalSlot, aPosition, aPrimaryLook, aStandbyLook, aView } from '../../../support/turns.ts';

const config = aConfig({ slots: new Map([['archive', { type: 'physical' }]]) }, { method: 'template' });
const settings = { ...aStandbyLook().settings, idleSlotTimeoutMs: 60_000 };

function standby(slots: ServerLook['slots'], over: Partial<ServerLook> = {}): View {
  const look = aStandbyLook({ versionNum: 180_004, slots, settings, ...over });
  return after(aView('beta', { config }), [{ kind: 'look', startedAtMs: Infinity, look }]);
}

const used = (view: View): readonly string[] =>
  [...actionsOf(view, 'advance_logical_slot'), ...actionsOf(view, 'advance_physical_slot')]
    .map(({ slot, target }) => `${slot} ${target.toString(16)}`)
    .sort();

describe('what nobody has used for idle_replication_slot_timeout is invalidated', () => {
  const template = aLogicalSlot({ name: templateName('shop'), confirmedFlushLsn: 0x5000n });
  const archive = aPhysicalSlot({ name: 'archive', active: false });
  const ours = [aLogicalSlot(), template, archive];

  test('what is kept on a standby for a failover is used now and then, where it is', () => {
    const view = later(standby(ours), 15_000);
    expect(used(view)).toEqual(['archive 4000', 'orders 3000', `${template.name} 5000`]);
    const action = { kind: 'advance_logical_slot', slot: 'orders', database: 'shop', target: 0x3000n } as const;
    const look = aStandbyLook({ versionNum: 180_004, slots: ours, settings });
    const touched = after(view, [
      done(action, aPosition(0x3000n), 0, view.nowMs),
      { kind: 'look', startedAtMs: Infinity, look },
    ]);
    expect(used(touched)).not.toContain('orders 3000');
    expect(used(later(touched, 15_000))).toContain('orders 3000');
  });

  test.each([
    ['the setting is off', standby(ours, { settings: aStandbyLook().settings })],
    ['PostgreSQL synchronised it', standby([aLogicalSlot({ synced: true })])],
    ['somebody uses it', standby([aLogicalSlot({ active: true })])],
    ['it is invalidated', standby([aLogicalSlot({ invalidation: 'idle_timeout' })])],
    ['a consumer made it on the standby', standby([aLogicalSlot({ name: 'own' })])],
  ])('not where %s', (_, view) => {
    expect(used(view)).toEqual([]);
  });

  test('on a primary the slots of those who are away are what the setting is for', () => {
    const look = aPrimaryLook({ versionNum: 180_004, settings, slots: [aLogicalSlot(), archive] });
    const view = after(aView('alpha', { config }), [{ kind: 'look', startedAtMs: Infinity, look }]);
    expect(used(view)).toEqual([]);
  });
});

test.for<[string, number, string, boolean]>([
  ['a second', 1_000, 'orders', true],
  ['just under five minutes', 299_000, 'orders', true],
  ['five minutes', 300_000, 'orders', false],
  ['a second on a server that has only a template', 1_000, templateName('shop'), false],
])('a timeout of %s is reported if a failover could outlast it', ([, idleSlotTimeoutMs, name, isReported]) => {
  const view = standby([aLogicalSlot({ name })], { settings: { ...settings, idleSlotTimeoutMs } });
  expect(problemsOf(view).some(({ code }) => code === 'short_idle_timeout')).toBe(isReported);
});

test('on a managed server the hint removes an ALTER SYSTEM before it turns the timeout off for every member', () => {
  const view = standby([aLogicalSlot()]);
  const managed = { ...siteOf(view), mode: 'manage' } as const;
  expect(textOf(hints.short_idle_timeout(managed))).toMatch(
    /ALTER SYSTEM RESET.*If the warning stays.*edit-config.*timeout=0/,
  );
  expect(textOf(hints.short_idle_timeout(siteOf(view)))).not.toContain('RESET');
});
