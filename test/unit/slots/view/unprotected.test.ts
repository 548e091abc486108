import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { slotsBesidePatroni } from '../../../../src/config/beside-patroni.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import { commandOf } from '../../../../src/domain/reason.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { isExcluded, type LogicalSlot } from '../../../../src/domain/slot.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import { unprotectedProblems } from '../../../../src/slots/plan/unprotected-problems.ts';
import { howToDeclare } from '../../../../src/slots/view/unprotected.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, declared, withLook } from '../../../support/situations.ts';
import { aLogicalSlot } from '../../../support/turns.ts';

const own = aLogicalSlot({ name: 'debezium', database: "it's" });
const told = (over: Partial<View> = {}, look: Partial<ServerLook> = {}): View =>
  withLook('alpha', { slots: [aLogicalSlot(), own], ...look }, over);
const unprotectedIn = (view: View): readonly string[] =>
  view.verdicts.filter(({ verdict }) => verdict.kind === 'unprotected').map(({ slot }) => slot);

describe('a slot that a consumer made for itself, below PostgreSQL 16', () => {
  const config = aConfig({ slots: new Map([['orders', declared]]) });

  test('is not protected, and there is the command that protects it', () => {
    const view = told({ config });
    expect(unprotectedIn(view)).toEqual(['debezium']);
    const problem = plan(view).problems.find(({ code }) => code === 'slot_unprotected');
    expect(textOf(problem?.fix ?? null)).toContain(
      String.raw`slotkeeper edit-config --set 'slots.debezium={"type":"logical","database":"it'\''s","plugin":"pgoutput"}'`,
    );
  });

  test('is published with its position, so that the next leader can put its loss on record', () => {
    const extras = wantedStatus(told({ config }))?.extras;
    expect(extras?.unprotected).toEqual(new Map([['debezium', own.confirmedFlushLsn]]));
    expect(extras?.logical.has('debezium')).toBe(false);
  });

  test('is followed unasked from PostgreSQL 16 on', () => {
    const view = told({ config }, { versionNum: 160_014 });
    expect(unprotectedIn(view)).toEqual([]);
    expect(wantedStatus(view)?.extras?.logical.has('debezium')).toBe(true);
  });
});

describe.each([150_018, 180_006])('on version %i', (versionNum) => {
  const problemsOf = (view: View) => unprotectedProblems(view, view.local.look!);

  test.each([
    ['the filter', aConfig({}, { synchronizeSlotNames: [] })],
    ['ignore_slots', aConfig({ ignoreSlots: [{ name: 'debezium' }] })],
  ])('a slot that %s leaves out is named with its command, but is no problem', (_name, config) => {
    const view = told({ config }, { versionNum });
    const [{ slot, verdict } = { slot: '', verdict: null }] = view.verdicts.filter(isExcluded);
    expect(slot).toBe('debezium');
    expect(verdict?.kind === 'unprotected' && commandOf(verdict.reason)).toContain('slots.debezium=');
    expect(problemsOf(view)).toEqual([]);
    expect(wantedStatus(view)?.extras?.unprotected.size).toBe(0);
  });

  test.each([
    ["Patroni's entry in ignore_slots", aConfig({ ignoreSlots: [{ type: 'logical' }] })],
    ['method: file_copy', aConfig({}, { method: 'file_copy' })],
    ['an unreadable configuration', null],
    [
      'a declaration as a physical slot',
      aConfig({ slots: new Map([['debezium', { type: 'physical' }]]) }, { method: 'file_copy' }),
    ],
  ])('a slot that is not followed because of %s is a problem', (_name, config) => {
    const view = told({ config }, { versionNum });
    expect(view.verdicts.filter(({ slot }) => slot === 'debezium')).toMatchObject([
      { verdict: { kind: 'unprotected', reason: { code: 'unprotected' } } },
    ]);
    expect(problemsOf(view).map(({ subject }) => subject)).toEqual(['debezium']);
  });

  test('a slot in creation is named as such', () => {
    const view = told({ config: aConfig() }, { versionNum, slots: [{ ...own, confirmedFlushLsn: null }] });
    expect(view.verdicts.find(({ slot }) => slot === 'debezium')?.verdict).toEqual({
      kind: 'not_ready',
      reason: { code: 'being_created' },
    });
  });
});

const beside = (config: DynamicConfig): DynamicConfig => slotsBesidePatroni(config, new Set());
const unselected = aConfig({}, { synchronizeSlotNames: [] });

test('beside Patroni, a slot in ignore_slots is reported as unprotected', () => {
  const view = told({ config: beside(aConfig({ ignoreSlots: [{ name: 'debezium' }] })) }, { versionNum: 180_000 });
  expect(unprotectedProblems(view, view.local.look!)).toMatchObject([
    { code: 'slot_unprotected', subject: 'debezium' },
  ]);
});

test.each<[string, number, DynamicConfig, Partial<LogicalSlot>, string, boolean, boolean]>([
  ['by default', 15, aConfig(), {}, 'slots', false, true],
  ['with restart: never', 15, aConfig({}, { restart: 'never' }), {}, 'slots', true, true],
  ['with method: template', 15, aConfig({}, { method: 'template' }), {}, 'slots', false, true],
  ['beside Patroni, which copies it', 15, beside(aConfig()), {}, 'slots', false, true],
  [
    'beside Patroni with restarts',
    15,
    beside(aConfig({}, { restart: 'allow' })),
    {},
    'failover_slots.slots',
    false,
    true,
  ],
  ['with a filter', 18, unselected, {}, 'slots', false, false],
  ['with two_phase', 18, unselected, { twoPhase: true }, 'slots', true, true],
  ['with two_phase and failover', 18, unselected, { twoPhase: true, failover: true }, 'slots', false, false],
  ['beside Patroni', 18, beside(unselected), {}, 'failover_slots.slots', false, false],
  ['beside Patroni, by file', 18, beside(aConfig({}, { method: 'file_copy' })), {}, 'failover_slots.slots', true, true],
])('the command that protects a slot %s, on PostgreSQL %i', (_name, major, config, slot, section, allows, restarts) => {
  const view = told({ config }, { versionNum: major * 10_000 });
  const protection = howToDeclare(view, view.local.look!, { ...own, ...slot });
  expect(protection.command).toContain(`--set '${section}.debezium=`);
  expect(protection.command.endsWith(' --set failover_slots.restart=allow')).toBe(allows);
  expect(protection.restarts).toBe(restarts);
});
