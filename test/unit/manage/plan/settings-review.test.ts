import { expect, test } from 'vitest';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { standbyMinimumLabels } from '../../../../src/domain/standby-minimums.ts';
import { leadProblems } from '../../../../src/manage/plan/problems.ts';
import { wantedServerPlan } from '../../../../src/manage/plan/server-plan.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aDisk, down, managed, withConfig, withLead } from '../../../support/lead.ts';
import { actionsOf, aFailure, after, done, failuresOf, kindsOf } from '../../../support/situations.ts';
import { aStandbyLook, nowMs } from '../../../support/turns.ts';

const objections = [{ code: 'settings_reverted', what: 'huge_pages' }] as const;
const seen = (look: Partial<ServerLook>): View => {
  const view = managed('beta');
  return { ...view, local: { ...view.local, look: { ...(view.local.look ?? aStandbyLook()), ...look } } };
};
const modes = (view: View): readonly unknown[] =>
  actionsOf(view, 'configure_server').map(({ recheck }) => recheck?.mode);

test('a reload by somebody else is examined, and no file is overwritten for it', () => {
  const configured = { review: { atMs: nowMs - 5_000, readAtWallMs: 1, objections: [] } };
  expect(modes(withLead(seen({ configReadAtWallMs: 1 }), { configured }))).toEqual([]);
  expect(modes(withLead(seen({ configReadAtWallMs: 2 }), { configured }))).toEqual(['check']);
});

test.each(Object.keys(standbyMinimumLabels))('the files are written again while a lower %s is pending', (name) => {
  const review = { atMs: nowMs - 5_000, readAtWallMs: 1, objections: [] };
  const configured = { review, pendingRestart: new Map([[name, { from: '60', to: '40' }]]) };
  expect(modes(withLead(seen({ configReadAtWallMs: 1 }), { configured }))).toEqual([]);
  expect(modes(withLead(seen({ configReadAtWallMs: 2 }), { configured }))).toEqual(['apply']);
});

test('the files are written again when a failed change is taken back', () => {
  const failures = failuresOf([['configure_server', aFailure({ lastAtMs: nowMs - 60_000 })]]);
  expect(modes({ ...seen({}), failures })).toEqual(['apply']);
});

test('an objection is a problem until the next examination finds none', () => {
  const action = { kind: 'configure_server', plan: withConfig(wantedServerPlan, seen({})) } as const;
  const view = after(seen({}), [done<'configure_server'>(action, { pendingRestart: new Map(), objections })]);
  expect(leadProblems(view)).toMatchObject(objections);
  expect(leadProblems(after(view, [done<'configure_server'>(action, new Map())]))).toEqual([]);
});

test('a paused replay is reported', () => {
  expect(leadProblems(seen({ replayPaused: true }))).toMatchObject([{ code: 'recovery_paused' }]);
});

test('a failed start after a slot copy is followed by a managed start, which can revert settings', () => {
  const disk = aDisk({ state: 'shut down in recovery' }, { isStandby: true, term: null });
  const view = managed('beta', { local: { ...down(disk), copyInterrupted: true } });
  const starts = (lastAtMs: number): readonly string[] =>
    kindsOf({ ...view, failures: failuresOf([['start_after_copy', aFailure({ lastAtMs })]]) }).filter((kind) =>
      kind.startsWith('start_'),
    );
  expect(starts(nowMs - 600_000)).toEqual(['start_after_copy']);
  expect(starts(nowMs)).toEqual(['start_server']);
});
