import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { fold } from '../../../../src/agent/view/fold.ts';
import { equal } from '../../../../src/base/equal.ts';
import { laneOf, letsWrite } from '../../../../src/domain/action-table.ts';
import type { ActionKind } from '../../../../src/domain/action.ts';
import { leaderName } from '../../../../src/domain/cluster.ts';
import { conflictOfStandby } from '../../../../src/manage/plan/history-relation.ts';
import { remoteLine } from '../../../../src/manage/plan/remote-line.ts';
import { isListed } from '../../../../src/manage/plan/terms.ts';
import { mayWrite } from '../../../../src/manage/view/write-guard.ts';
import { isManualFailover } from '../../../../src/turn/select.ts';
import { heldTerm, leadingTerm, leaseDeadlineMs } from '../../../../src/turn/tenure.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  anyKeys,
  anyManagedView,
  candidateViews,
  demotedViews,
  supersededViews,
} from '../../../support/arbitrary-lead.ts';
import { assertProperty, met, type Minimum } from '../../../support/property.ts';
import { nowMs, nowWallMs, sessionOf } from '../../../support/turns.ts';

/** Rules of `src/manage/SPEC.md` that must hold whatever the View is. */
async function holds(views: fc.Arbitrary<View>, minimum: Minimum, rule: (view: View) => void): Promise<void> {
  await assertProperty(fc.property(views, rule), minimum, { numRuns: 1_500 });
}

/** What only a leader writes. */
const ofLeaders: readonly ActionKind[] = [
  ...(['publish_status', 'publish_history', 'publish_slot_history', 'publish_initialize'] as const),
  ...([
    'publish_terms',
    'publish_sync',
    'publish_config',
    'finish_initialize',
    'clear_failover',
    'record_term',
  ] as const),
];

test('the same View gives the same plan, and none makes it throw', async () => {
  await holds(anyManagedView, 'always', (view) => {
    expect(equal(plan(view), plan(view))).toBe(true);
  });
});

test('L1, L7: a server is let write only in a term that is led, is listed, and has some of its lease left', async () => {
  await holds(fc.oneof(anyManagedView, candidateViews), 90, (view) => {
    const letting = plan(view).actions.filter((action) => letsWrite(action) && action.kind !== 'bootstrap');
    for (const action of letting) {
      const term = leadingTerm(view)!;
      expect(action).toMatchObject({ term });
      expect(isListed(view, term)).toBe(true);
      expect(leaseDeadlineMs(view)! - view.nowMs).toBeGreaterThanOrEqual(4_000);
    }
  });
});

test('in a standby cluster nothing lets a server write, and only its own WAL is a reason to take data away', async () => {
  await holds(
    fc.oneof(anyManagedView, demotedViews),
    { 'a standby cluster': 350, 'a rewind or removal': 15 },
    (view) => {
      if (view.config?.lead.standbyCluster == null) return;
      const { actions } = plan(view);
      met('a standby cluster');
      expect(actions.filter(letsWrite)).toEqual([]);
      const remedies = actions.filter(
        (action) =>
          action.kind === 'rewind' || (action.kind === 'remove_data' && action.why.code !== 'bootstrapped_in_vain'),
      );
      if (view.local.disk?.kind !== 'cluster' || remedies.length === 0) return;
      met('a rewind or removal');
      expect(remoteLine(view)).not.toBeNull();
    },
  );
});

test('L1: in a term that is over nothing is published, and no other one begun', async () => {
  await holds(anyManagedView, 30, (view) => {
    const isOver = heldTerm(view) !== null && leadingTerm(view) === null;
    if (!isOver) return;
    const kinds = plan(view).actions.map(({ kind }) => kind);
    for (const kind of ofLeaders) expect(kinds).not.toContain(kind);
    expect(kinds).not.toContain('acquire_leader');
  });
});

test('the key is never given back while the server may write, but in pause', async () => {
  await holds(anyManagedView, 50, (view) => {
    const isGiven = plan(view).actions.some(({ kind }) => kind === 'release_leader');
    if (isGiven && view.config?.pause !== true) expect(mayWrite(view)).toBe(false);
  });
});

test('L8: a bid is made only of a server that does not write, and the key is taken only where nobody has it', async () => {
  const withoutPrimary = candidateViews.filter(({ consul }) =>
    [...(consul.keys?.members.values() ?? [])].every(({ value }) => value?.role !== 'primary'),
  );
  await holds(
    fc.oneof(anyManagedView, candidateViews, withoutPrimary),
    { 'a bid': 200, 'an acquisition': 15 },
    (view) => {
      const { actions, member } = plan(view);
      if (member.extras?.bid != null) {
        met('a bid');
        expect(mayWrite(view)).toBe(false);
      }
      const isTaken = actions.some(({ kind }) => kind === 'acquire_leader');
      if (!isTaken) return;
      met('an acquisition');
      expect(leaderName(view.consul.keys!)).toBeNull();
    },
  );
});

test('L7: a standby whose data a later leader has superseded neither bids to lead nor follows', async () => {
  await holds(
    fc.oneof(anyManagedView, supersededViews),
    { 'a conflict without a bid': 45, 'a conflict with a bid': 45 },
    (view) => {
      const conflict = conflictOfStandby(view);
      if (conflict === null || (view.memory.lead.vacant !== null && isManualFailover(view))) return;
      const { actions, member } = plan(view);
      const bid = member.extras?.bid ?? null;
      met(bid === null ? 'a conflict without a bid' : 'a conflict with a bid');
      if (bid !== null) expect(bid.unfit).not.toBeNull();
      expect(actions.map(({ kind }) => kind)).not.toContain('follow');
    },
  );
});

test('one step at a time: no two actions for the server', async () => {
  await holds(anyManagedView, 70, (view) => {
    const lanes = plan(view)
      .actions.map(laneOf)
      .filter((lane) => lane === 'server' || lane === 'fence');
    if (lanes.length > 0) expect(lanes).toHaveLength(1);
  });
});

test('in pause the server is left alone, but for what an operator asked, and for two primaries', async () => {
  await holds(anyManagedView, 15, (view) => {
    if (view.config?.pause !== true) return;
    const leader = leaderName(view.consul.keys!);
    const isAnothers = leader !== null && leader !== view.self.name;
    const isAsked = view.consul.keys?.failover !== null || view.memory.lead.handover !== null;
    const lanes = plan(view).actions.map(laneOf);
    if (!isAnothers && !isAsked && leadingTerm(view) === null) expect(lanes).not.toContain('server');
  });
});

test('L1: whoever has not led in a term for a moment never leads in it again', async () => {
  const step = fc.oneof(
    fc.record({ kind: fc.constant('keys' as const), keys: anyKeys }),
    fc.record({ kind: fc.constant('renewal' as const), ago: fc.constantFrom(0, 3_000, 9_000) }),
    fc.record({ kind: fc.constant('tick' as const) }),
  );
  const steps = fc.array(fc.record({ step, afterMs: fc.constantFrom(0, 500, 5_000, 9_000) }), { maxLength: 8 });
  await assertProperty(
    fc.property(anyManagedView, steps, (first, learnt) => {
      let view = first;
      let atMs = nowMs;
      const over = new Set<number>();
      for (const { step: one, afterMs } of learnt) {
        atMs += afterMs;
        const before = heldTerm(view);
        const session = { kind: 'held', id: sessionOf(view.self.name), ttlSeconds: 10, clampedFrom: null } as const;
        const moment = { atMs, wallMs: nowWallMs };
        if (one.kind === 'keys') view = fold(view, { ...moment, kind: 'keys', keys: one.keys });
        else if (one.kind === 'tick') view = fold(view, { ...moment, kind: 'tick' });
        else view = fold(view, { ...moment, kind: 'session', session: { ...session, renewedAtMs: atMs - one.ago } });
        const now = heldTerm(view);
        // The same number may come back only in keys that no Consul would tell; a term that goes on is what is looked at.
        if (now !== before) over.clear();
        const leading = leadingTerm(view);
        if (over.size > 0) expect([...over]).not.toContain(leading);
        if (now !== null && leading === null) over.add(now);
      }
    }),
    50,
    { numRuns: 1_000 },
  );
});
