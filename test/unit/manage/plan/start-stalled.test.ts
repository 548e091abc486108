import { expect, test } from 'vitest';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import { leadProblems } from '../../../../src/manage/plan/problems.ts';
import { down, managed, managedKeys, memberKeyOf, membersKey } from '../../../support/lead.ts';
import { aMember, nowMs } from '../../../support/turns.ts';

function problemOf(startedAgoMs: number, isSlotActive: boolean) {
  const physical = new Map([['beta', { restartLsn: 0x5000n, xmin: null, catalogXmin: null, active: isSlotActive }]]);
  const alpha = memberKeyOf('alpha', { extras: { ...aMember('alpha').extras!, physical } });
  const view = managed('beta', {
    keys: managedKeys({ members: new Map([...membersKey('beta'), ['alpha', alpha]]) }),
    local: { ...down(null), trouble: 'starting' },
    lead: { downSinceMs: nowMs - 600_000, configured: { atMs: nowMs - startedAgoMs } },
  });
  return leadProblems(view).find(({ code }) => code === 'start_stalled');
}

test('a standby that has been starting for a minute without a stream is reported, with the remedy', () => {
  expect(textOf(problemOf(60_000, false)?.fix ?? null)).toContain('`slotkeeper reinit demo beta`');
  expect(problemOf(59_000, false)).toBeUndefined();
  expect(problemOf(60_000, true)).toBeUndefined();
});
