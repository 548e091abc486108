import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { fold } from '../../../../src/agent/view/fold.ts';
import { equal } from '../../../../src/base/equal.ts';
import { currentStatus } from '../../../../src/cluster/members.ts';
import { laneOf } from '../../../../src/domain/action-table.ts';
import { type Action, type ActionKind, keyOf } from '../../../../src/domain/action.ts';
import {
  invalidationOf,
  type LogicalSlot,
  type PhysicalSlot,
  tableSyncSlotPattern,
} from '../../../../src/domain/slot.ts';
import { isTemplateName, walHolderName } from '../../../../src/domain/template.ts';
import { methodOf } from '../../../../src/slots/view/method.ts';
import { isForMembersElsewhere } from '../../../../src/slots/view/slot-users.ts';
import { templateFor } from '../../../../src/slots/view/templates.ts';
import { damageOf } from '../../../../src/slots/view/verdict.ts';
import type { Observation } from '../../../../src/turn/observation.ts';
import { followedSlots, holdsLeader, isIgnored, sessionId } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import { anyView } from '../../../support/arbitrary-view.ts';
import {
  busyViews,
  fileCopyViews,
  followerViews,
  leaderViews,
  lossViews,
  mostly,
  templateViews,
} from '../../../support/focused-views.ts';
import { assertProperty, met, type Minimum } from '../../../support/property.ts';
import { withDropsRecorded } from '../../../support/recorded-drops.ts';

/** Rules of `src/slots/SPEC.md` that must hold whatever the View is. */
async function holds(views: fc.Arbitrary<View>, minimum: Minimum, rule: (view: View) => void): Promise<void> {
  await assertProperty(fc.property(views, rule), minimum, { numRuns: 800 });
}

/** Slots that are dropped because a successor takes their place, in this plan's next turns. */
function isReplaced(view: View, slot: LogicalSlot): boolean {
  const look = lookOf(view);
  if (look.role === 'primary') return view.config?.failoverSlots.recreateLost === true && invalidationOf(slot) !== null;
  const followed = followedSlots(view)?.find((one) => one.name === slot.name);
  if (followed === undefined) return false;
  if (methodOf(view, look, followed) === 'native') return !slot.synced;
  const aheadSinceMs = view.memory.slots.get(slot.name)?.aheadSinceMs ?? null;
  const isUseless = damageOf(followed, slot) !== null || aheadSinceMs !== null;
  return isUseless && templateFor(look, followed).kind === 'usable';
}

/** A standby's declared slot that is recreated without the xmin of a client that now streams from the leader (S4.35). */
function hasClientOnLeader(view: View, { name, xmin, catalogXmin }: PhysicalSlot): boolean {
  if (lookOf(view).role !== 'standby' || view.config?.slots.get(name)?.type !== 'physical') return false;
  return (xmin ?? catalogXmin) !== null && statusOf(view)?.extras?.physical.get(name)?.active === true;
}

const lookOf = (view: View) => view.local.look!;
const ofKind = (view: View, kinds: readonly ActionKind[]): readonly Action[] =>
  plan(view).actions.filter((action) => kinds.includes(action.kind));
const statusOf = (view: View) => currentStatus(view.consul.keys);

test('the same View gives the same plan, and none makes it throw', async () => {
  await holds(anyView, 'always', (view) => {
    expect(equal(plan(view), plan(view))).toBe(true);
  });
});

test('no two actions of a plan are for the same lane, but for what the leader writes one after the other', async () => {
  await holds(mostly(leaderViews), { 'several writes of the leader': 45, 'several lanes': 300 }, (view) => {
    const { actions } = plan(view);
    expect(new Set(actions.map(keyOf)).size).toBe(actions.length);
    // The first that asks for a lane gets it; the next turn asks again for the others. So the order is the priority.
    const lanes = actions.map(laneOf).filter((lane) => lane !== 'consul:leader');
    expect(new Set(lanes).size).toBe(lanes.length);
    const leading = actions.filter((action) => laneOf(action) === 'consul:leader').map((action) => action.kind);
    if (leading.length > 1) met('several writes of the leader');
    if (lanes.length > 1) met('several lanes');
    expect(leading.toSorted(byPriority)).toEqual(leading);
  });
});

const priorities: readonly ActionKind[] = [
  'release_leader',
  'acquire_leader',
  'publish_slot_history',
  'publish_initialize',
  'publish_history',
  'publish_status',
];
const byPriority = (a: ActionKind, b: ActionKind): number => priorities.indexOf(a) - priorities.indexOf(b);

test('nothing is planned for a lane that is in use', async () => {
  await holds(mostly(busyViews), 250, (view) => {
    if (view.running.size === 0) return;
    for (const action of plan(view).actions) expect(view.running.has(laneOf(action))).toBe(false);
  });
});

test('S1: a slot on a standby is never moved past the published position, nor backward', async () => {
  await holds(mostly(followerViews), { 'an advance of a template': 25, 'an advance of a copy': 10 }, (view) => {
    for (const action of plan(view).actions) {
      if (action.kind !== 'advance_logical_slot') continue;
      const slot = lookOf(view).slots.find((one) => one.name === action.slot);
      met(isTemplateName(action.slot) ? 'an advance of a template' : 'an advance of a copy');
      if (isTemplateName(action.slot)) expect(action.target <= statusOf(view)!.extras!.templateLsn!).toBe(true);
      else if (action.catchUp === undefined) expect(action.target).toBe(statusOf(view)?.slots.get(action.slot));
      else expect(action.target <= view.memory.lastStatus!.slots.get(action.slot)!).toBe(true);
      expect(slot?.type === 'logical' && slot.confirmedFlushLsn! <= action.target).toBe(true);
    }
  });
});

test('S1: a template is never moved past a slot that is still to be made from it', async () => {
  await holds(mostly(templateViews), { 'a copy': 60, 'a copy while its template moves': 40 }, (view) => {
    const moved = plan(view).actions.filter((action) => action.kind === 'advance_logical_slot');
    for (const copy of plan(view).actions) {
      if (copy.kind !== 'copy_from_template') continue;
      const template = lookOf(view).slots.find((one) => one.name === copy.template);
      expect(template?.type === 'logical' && template.confirmedFlushLsn! <= copy.target).toBe(true);
      met('a copy');
      for (const action of moved.filter(({ slot }) => slot === copy.template)) {
        met('a copy while its template moves');
        expect(action.target <= copy.target).toBe(true);
      }
    }
  });
});

test('templates are made and copied only where the server can do it, and never followed', async () => {
  await holds(
    mostly(templateViews, leaderViews),
    { create_template: 30, copy_from_template: 30, 'a status beside a template': 10 },
    (view) => {
      for (const action of ofKind(view, ['create_template', 'copy_from_template'])) {
        met(action.kind);
        expect(lookOf(view).role).toBe('standby');
        expect(lookOf(view).versionNum).toBeGreaterThanOrEqual(160_000);
        // The anchor is a copy that is kept for PostgreSQL's own synchronisation, not one for a consumer.
        if (!('slot' in action) || action.slot === walHolderName) continue;
        expect(isTemplateName(action.slot)).toBe(action.kind === 'create_template');
      }
      for (const action of plan(view).actions) {
        if (action.kind !== 'publish_status') continue;
        if (lookOf(view).slots.some(({ name }) => isTemplateName(name))) met('a status beside a template');
        expect([...action.status.extras!.logical.keys()].filter(isTemplateName)).toEqual([]);
      }
    },
  );
});

describe('what is dropped (S4)', () => {
  test('no slot is dropped that is declared, followed, ignored, in use or temporary, or a primary’s table synchronization slot', async () => {
    await holds(
      mostly(followerViews, leaderViews),
      { 'a drop on a primary by the ledger': 8, 'a drop on a standby by the ledger': 9, 'a drop of a copy': 6 },
      (any) => {
        const graceless = any.config && {
          ...any.config,
          failoverSlots: { ...any.config.failoverSlots, removalGraceSeconds: 0 },
        };
        const view = withDropsRecorded({ ...any, config: graceless });
        for (const action of plan(view).actions) {
          if (action.kind !== 'drop_slot') continue;
          const slot = lookOf(view).slots.find((one) => one.name === action.slot)!;
          const config = view.config!;
          expect(config).not.toBeNull();
          const isSubscribers =
            lookOf(view).role === 'primary' && slot.type === 'logical' && tableSyncSlotPattern.test(slot.name);
          expect([slot.active, slot.temporary, config.pause, isSubscribers]).not.toContain(true);
          expect(isIgnored(config, slot) && !isTemplateName(slot.name)).toBe(false);
          if (isTemplateName(slot.name) && lookOf(view).role === 'standby') continue;
          if (slot.type === 'logical' && isReplaced(view, slot)) continue;
          if (slot.type === 'physical' && hasClientOnLeader(view, slot)) continue;
          const isCreatedAgain = action.andRecreate === true || config.slots.get(slot.name)?.type === 'physical';
          if (slot.type === 'physical' && isCreatedAgain && isForMembersElsewhere(view, lookOf(view), slot)) {
            if (slot.xmin !== null || slot.catalogXmin !== null) continue;
          }
          // A standby that never leads keeps no slots for others, and one that is followed needs its name.
          const isInTheWay = followedSlots(view)?.some(({ name }) => name === slot.name) === true;
          const isOfNoUse =
            slot.type === 'physical' && lookOf(view).role === 'standby' && (view.self.tags.nofailover || isInTheWay);
          if (lookOf(view).role === 'primary' || slot.type === 'physical') {
            met(`a drop on a ${lookOf(view).role} by the ledger`);
            expect(config.slots.has(slot.name) && !isOfNoUse).toBe(false);
            expect(view.ledger?.slots.get(slot.name)?.made).toBe(true);
          } else {
            met('a drop of a copy');
            expect(statusOf(view)).not.toBeNull();
            // It is never followed, even if `status` lists it with the followed slots.
            if (tableSyncSlotPattern.test(slot.name)) continue;
            expect(statusOf(view)?.extras?.lost.has(slot.name)).toBe(false);
            const isFollowed =
              statusOf(view)?.extras?.logical.has(slot.name) === true && statusOf(view)?.slots.has(slot.name);
            if (!view.self.tags.nofailover) expect(isFollowed).toBe(false);
          }
        }
      },
    );
  });

  test('what a copy replaces is damaged, another slot, or ahead, and nobody uses it', async () => {
    await holds(mostly(fileCopyViews), 10, (view) => {
      for (const action of plan(view).actions) {
        if (action.kind !== 'copy_slots') continue;
        for (const name of action.request.replace) {
          const slot = lookOf(view).slots.find((one) => one.name === name)!;
          expect([slot.active, slot.temporary]).toEqual([false, false]);
        }
      }
    });
  });
});

test('S3: a lost slot is made anew only when asked to, and only when its loss is on record', async () => {
  await holds(mostly(lossViews), { 'a recreation on request': 15, 'a recreation by recreate_lost': 10 }, (view) => {
    for (const action of plan(view).actions) {
      if (action.kind !== 'create_logical_slot') continue;
      const lost = view.memory.lastStatus?.extras?.lost.get(action.slot);
      if (lost === undefined) continue;
      const isRequested = view.consul.keys?.slotRequests?.value?.recreate.get(action.slot)?.from === lost.from;
      met(isRequested ? 'a recreation on request' : 'a recreation by recreate_lost');
      if (!isRequested) expect(view.config?.failoverSlots.recreateLost).toBe(true);
      const gaps = view.consul.keys?.slotHistory?.value?.flatMap((entry) => entry.gaps);
      expect(gaps).toContainEqual(expect.objectContaining({ slot: action.slot, from: lost.from }));
    }
  });
});

test('S6: only the holder of the leader key publishes', async () => {
  await holds(anyView, 60, (view) => {
    const published = ofKind(view, ['publish_status', 'publish_history', 'publish_slot_history']);
    if (published.length === 0) return;
    expect(holdsLeader(view)).toBe(true);
    for (const action of published) expect('session' in action && action.session).toBe(sessionId(view.session));
  });
});

test('S7: a server that is too old is only described', async () => {
  await holds(anyView, 15, (view) => {
    if (view.local.contact.kind !== 'good' || view.local.look?.versionNum !== 100_023) return;
    const kinds = plan(view).actions.map((action) => action.kind);
    const allowed = [
      'publish_member',
      'register_service',
      'report_check',
      'release_leader',
      'end_former_session',
      'give_turn',
    ];
    expect(kinds.filter((kind) => !allowed.includes(kind))).toEqual([]);
  });
});

test('a standby restarts only in its turn, and only with a leader that it knows', async () => {
  await holds(mostly(fileCopyViews), 30, (view) => {
    if (ofKind(view, ['copy_slots']).length === 0) return;
    expect(view.consul.keys?.restartTurn?.session).toBe(sessionId(view.session));
    expect(view.consul.contact.kind).toBe('good');
    expect(statusOf(view)).not.toBeNull();
    expect(ofKind(view, ['give_turn'])).toEqual([]);
  });
});

test('the same observation twice changes nothing but time', async () => {
  await holds(anyView, 'always', (view) => {
    const times = { atMs: view.nowMs + 10, wallMs: view.nowWallMs + 10 };
    const { look } = view.local;
    const { keys } = view.consul;
    const observations: readonly Observation[] = [
      { ...times, kind: 'tick' },
      { ...times, kind: 'consul_trouble', why: 'no answer' },
      { ...times, kind: 'server_trouble', trouble: 'timeout', why: 'no answer', copyInterrupted: false },
      ...(keys === null ? [] : [{ ...times, kind: 'keys' as const, keys }]),
      ...(look === null ? [] : [{ ...times, kind: 'look' as const, startedAtMs: view.nowMs, look }]),
    ];
    for (const observation of observations) {
      const once = fold(view, observation);
      expect(equal(fold(once, observation), once)).toBe(true);
    }
  });
});
