import { expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import type { Problem, ProblemCode } from '../../../../src/domain/problem.ts';
import { waitEvents } from '../../../../src/report/changes/waits.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed } from '../../../support/lead.ts';
import { aFailure, after, failuresOf, inTrouble } from '../../../support/situations.ts';
import { aKey, aTurn, aView, nowMs, someKeys } from '../../../support/turns.ts';

const codesOf = (view: View): readonly string[] => problemsOf(view).map(({ code }) => code);

test.for([
  ['configure_server', 'configuration_failed', 11_000],
  ['stop_server', 'server_stop_failed', 11_000],
  ['archive_wal', 'wal_not_archived', 12_000],
  ['alter_settings:synchronized_standby_slots', 'gate_setting', 11_000],
  ['promote', 'promotion_failed', 30_000],
] as const)('a failure of %s is no problem once the action is no longer attempted', ([action, code, afterMs]) => {
  const failed = (agoMs: number): View =>
    managed('beta', { view: { failures: failuresOf([[action, aFailure({ lastAtMs: nowMs - agoMs })]]) } });
  expect(codesOf(failed(1_000))).toContain(code);
  expect(codesOf(failed(afterMs))).not.toContain(code);
});

test('a new cluster configuration ends the back-off of a failed configuration', () => {
  const view = aView('beta', { failures: failuresOf([['configure_server', aFailure({ count: 9 })]]) });
  const keys = someKeys({ index: 101, config: aKey(view.config, { modifyIndex: 101 }) });
  expect(after(view, [{ kind: 'keys', keys }]).failures.get('configure_server')?.count).toBe(1);
});

test('what a watcher reported ends when the server leaves the state in which it is checked', () => {
  const reporting = (code: ProblemCode): Partial<View> => ({
    reported: new Map<string, Problem>([[code, { code, severity: 'error', what: 'no', fix: null }]]),
  });
  const [disk, history] = ['data_directory_unreadable', 'timeline_history_unreadable'] as const;
  expect(codesOf(inTrouble('beta', { trouble: 'not_running' }, reporting(disk)))).toContain(disk);
  expect(codesOf(aView('beta', reporting(disk)))).not.toContain(disk);
  expect(codesOf(aView('alpha', reporting(history)))).toContain(history);
  expect(codesOf(aView('beta', reporting(history)))).not.toContain(history);
});

test('an agent says once what it waits for, when the wait has lasted', () => {
  const holds = [
    { subject: 'server', why: { code: 'no_leader' } },
    { subject: 'leader key', why: { code: 'leader_key_held', member: 'alpha' } },
  ] as const;
  const at = (ms: number) => aTurn('beta', { view: { nowMs: nowMs + ms }, plan: { holds } });
  const first = waitEvents(new Map(), at(0));
  const second = waitEvents(first.told, at(5_000));
  expect(first.events).toEqual([]);
  expect(second.events).toMatchObject([{ kind: 'waiting', subject: 'server', code: 'no_leader', ageMs: 5_000 }]);
  expect(waitEvents(second.told, at(9_000)).events).toEqual([]);
});
