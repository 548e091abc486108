import { expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { describeForeignTimeline, foreignTimelineFix } from '../../../../src/domain/foreign-timeline.ts';
import { planPendingWal } from '../../../../src/manage/plan/pending-wal.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed, managedKeys } from '../../../support/lead.ts';
import { aFailure, after, done, failuresOf } from '../../../support/situations.ts';
import { aKey, aMember, aPrimaryLook, nowMs } from '../../../support/turns.ts';

/** Whether a primary checks its archive so long after the last check. */
function checks(agoMs: number, replicationState: string | null, isArchiving = true): boolean {
  const look = aPrimaryLook({ settings: { ...aPrimaryLook().settings, ...(isArchiving ? { isArchiving } : {}) } });
  const checked = after(managed('alpha', { look }), [done({ kind: 'archive_wal' }, null)], 0);
  const members = new Map([['beta', aKey(aMember('beta', { replicationState }))]]);
  const view = managed('alpha', { look });
  const consul = { ...view.consul, keys: managedKeys({ members }) };
  return planPendingWal({ ...view, consul, memory: checked.memory, nowMs: nowMs + agoMs }).length > 0;
}

test('a primary that archives checks its archive rarely, and soon while a member does not stream', () => {
  expect([checks(290_000, 'streaming'), checks(300_000, 'streaming')]).toEqual([false, true]);
  expect([checks(9_000, null), checks(10_000, null)]).toEqual([false, true]);
  expect(checks(300_000, null, false)).toBe(false);
});

const failing = (name: string, action: string, message: string): View =>
  managed(name, { view: { failures: failuresOf([[action, aFailure({ lastAtMs: nowMs, message })]]) } });

test('a foreign timeline in the archive is an error of the primary', () => {
  const message = describeForeignTimeline({ name: '00000002.history', forkedAt: 1n });
  expect(problemsOf(failing('alpha', 'archive_wal', message))).toContainEqual(
    expect.objectContaining({ code: 'wal_not_archived', severity: 'error', fix: foreignTimelineFix }),
  );
});

test.for([
  'FATAL:  requested timeline 2 does not contain minimum recovery point 0/8010268 on timeline 1',
  "FATAL: requested timeline 2 is not a child of this server's history",
])('a standby that fails with %s quotes that, and gives the remedy', (fatal) => {
  const view = failing('beta', 'start_server', `LOG:  entering standby mode\n${fatal}\nLOG:  aborting startup`);
  const problem = problemsOf(view).find(({ code }) => code === 'server_start_failed');
  expect(problem?.what).toBe(`the server could not be started: ${fatal}`);
  expect(problem?.fix).toContain(foreignTimelineFix);
});
