import { expect, test } from 'vitest';
import { withAgentsProtection } from '../../../src/postgres/control/oom-protection.ts';

const takenOver = { environment: { KEY: 'kept' }, limits: [], oomScoreAdj: '0', logFile: null, unit: null };

test('a server shares the protection of its agent, and its backends give it up', () => {
  expect(withAgentsProtection(takenOver, { PG_OOM_ADJUST_FILE: '/proc/self/oom_score_adj' })).toMatchObject({
    oomScoreAdj: '',
    environment: { KEY: 'kept', PG_OOM_ADJUST_FILE: '/proc/self/oom_score_adj', PG_OOM_ADJUST_VALUE: '0' },
  });
});

test('under an agent without protection, a server keeps the score of the one that was taken over', () => {
  expect(withAgentsProtection(takenOver, {})).toBe(takenOver);
});
