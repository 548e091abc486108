import { describe, expect, test } from 'vitest';
import { impactOf, needsPollAfter } from '../../../../src/agent/view/impact.ts';
import type { Observation } from '../../../../src/turn/observation.ts';
import { done, failed, type Undated } from '../../../support/situations.ts';
import { aLedger, aPosition, aView } from '../../../support/turns.ts';

const advance = { kind: 'advance_physical_slot', slot: 'gamma', target: 0x5000n } as const;
const save = { kind: 'save_ledger', ledger: aLedger('beta') } as const;
const create = { kind: 'create_physical_slot', slot: 'gamma' } as const;

function workAfter(learnt: Undated): object {
  const observation: Observation = { ...learnt, atMs: 0, wallMs: 0 };
  const polls = observation.kind === 'outcome' && needsPollAfter(observation.outcome, aView('beta'));
  return { ...impactOf(observation), polls };
}

describe('the work after an action', () => {
  test('an advance to its target keeps the plan, and needs no poll', () => {
    expect(workAfter(done(advance, aPosition(0x5000n)))).toEqual({ onSlots: true, onPlan: 'routine', polls: false });
  });

  test('an advance that stops short needs a new plan and a poll', () => {
    expect(workAfter(done(advance, aPosition(0x4fffn)))).toEqual({ onSlots: true, onPlan: 'new', polls: true });
  });

  test('a slot beyond the target keeps the plan, but needs a poll', () => {
    expect(workAfter(done(advance, aPosition(0x5001n)))).toEqual({ onSlots: true, onPlan: 'routine', polls: true });
  });

  test('a failure needs a new plan, and a poll only if the action works on the server', () => {
    expect(workAfter(failed(create))).toEqual({ onSlots: true, onPlan: 'new', polls: true });
    expect(workAfter(failed(save))).toEqual({ onSlots: true, onPlan: 'new', polls: false });
  });
});
