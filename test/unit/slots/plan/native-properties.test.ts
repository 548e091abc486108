import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { isTemplateName } from '../../../../src/domain/template.ts';
import { isNativePossible, methodOf } from '../../../../src/slots/view/method.ts';
import { nativeOrphans } from '../../../../src/slots/view/native.ts';
import { followedSlots } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leaderViews, mostly, nativeViews } from '../../../support/focused-views.ts';
import { assertProperty, met, type Minimum } from '../../../support/property.ts';

/** Rules that must hold whatever the View is. */
async function holds(views: fc.Arbitrary<View>, minimum: Minimum, rule: (view: View) => void): Promise<void> {
  await assertProperty(fc.property(views, rule), minimum, { numRuns: 800 });
}

const lookOf = (view: View) => view.local.look!;

test('a slot that PostgreSQL made on a standby is touched by nobody else', async () => {
  await holds(mostly(nativeViews), { 'an action beside a synced slot': 20 }, (view) => {
    for (const action of plan(view).actions) {
      // A probe reads a temporary copy.
      if (action.kind === 'probe_slot') continue;
      if (!('slot' in action) || isTemplateName(action.slot) || lookOf(view).role === 'primary') continue;
      const slot = lookOf(view).slots.find((one) => one.name === action.slot);
      if (lookOf(view).slots.some((one) => one.type === 'logical' && one.synced)) met('an action beside a synced slot');
      expect(slot?.type === 'logical' && slot.synced).toBe(false);
    }
  });
});

test('a slot that is left to PostgreSQL gets here by no other means', async () => {
  await holds(
    mostly(nativeViews),
    { 'a native slot beside a copy or an advance': 45, 'a native slot alone': 100 },
    (view) => {
      const look = view.local.look;
      if (look?.role !== 'standby') return;
      const native = new Set(
        (followedSlots(view) ?? []).filter((slot) => methodOf(view, look, slot) === 'native').map(({ name }) => name),
      );
      if (native.size === 0) return;
      const touched = plan(view).actions.flatMap((action) => {
        if (action.kind === 'copy_slots') return action.request.slots.map(({ name }) => name);
        return action.kind === 'copy_from_template' || action.kind === 'advance_logical_slot' ? [action.slot] : [];
      });
      met(touched.length > 0 ? 'a native slot beside a copy or an advance' : 'a native slot alone');
      expect(touched.filter((name) => native.has(name))).toEqual([]);
    },
  );
});

test('PostgreSQL is asked to synchronise only where it can, and nothing stops it', async () => {
  await holds(mostly(nativeViews), 45, (view) => {
    if (!plan(view).actions.some(({ kind }) => kind === 'sync_slots')) return;
    const look = lookOf(view);
    expect(isNativePossible(view, look)).toBe(true);
    expect(nativeOrphans(view, look)).toEqual([]);
    expect(look.settings).toMatchObject({ syncReplicationSlots: true, hotStandbyFeedback: true });
  });
});

test('slots are marked and moved on primaries only', async () => {
  await holds(mostly(leaderViews), { set_failover: 15, move_idle_slot: 8 }, (view) => {
    for (const { kind } of plan(view).actions) {
      if (kind !== 'set_failover' && kind !== 'move_idle_slot') continue;
      met(kind);
      expect(lookOf(view).role).toBe('primary');
    }
  });
});
