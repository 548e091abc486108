import { expect, test } from 'vitest';
import { patroniProblems } from '../../../../src/agent/plan/patroni-problems.ts';
import type { PatroniSlots, SlotMatcher } from '../../../../src/domain/config.ts';
import { aConfig, withLook } from '../../../support/situations.ts';
import { aLogicalSlot } from '../../../support/turns.ts';

function problemsOn(versionNum: number, patroni: PatroniSlots | null, restart: 'allow' | 'never' = 'never') {
  const view = withLook('beta', { versionNum }, { config: aConfig({ patroni }, { restart }) });
  return patroniProblems(view).map(({ code }) => code);
}

test('a Patroni that is not told to leave logical slots alone drops their copies', () => {
  expect(problemsOn(170_000, { dropsCopies: true, copies: [] })).toEqual(['patroni_drops_slots']);
  expect(problemsOn(170_000, { dropsCopies: false, copies: ['orders'] })).toEqual(['patroni_copies_slots']);
  expect(problemsOn(170_000, null)).toEqual([]);
});

test('below 16 slots are left to Patroni unless agents may restart a standby, too', () => {
  expect(problemsOn(150_000, { dropsCopies: true, copies: ['orders'] })).toEqual([]);
  expect(problemsOn(150_000, { dropsCopies: true, copies: ['orders'] }, 'allow')).toEqual(['patroni_drops_slots']);
});

test('once Patroni is gone, an ignore_slots that was meant for it leaves slots without protection', () => {
  const told = (versionNum: number, ignoreSlots: readonly SlotMatcher[]) => {
    const slots = [aLogicalSlot(), aLogicalSlot({ name: 'billing' })];
    return patroniProblems(withLook('alpha', { versionNum, slots }, { config: aConfig({ ignoreSlots }) }));
  };
  expect(told(170_000, [{ type: 'logical' }])).toMatchObject([
    { code: 'slots_ignored', what: expect.stringMatching(/: billing$/) as string },
  ]);
  expect(told(170_000, [{ type: 'logical', name: 'billing' }])).toEqual([]);
  expect(told(150_000, [{ type: 'logical' }])).toEqual([]);
});
