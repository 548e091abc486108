import { expect, test } from 'vitest';
import { downtimeOf, outageAfter } from '../../../../src/agent/view/records/outage.ts';
import { aKey, aMember, aView, nowMs, sessionOf, someKeys } from '../../../support/turns.ts';

test.each([
  ['includes a shutdown, although WAL still arrives', 'stopping', 42_000],
  ['begins with the last WAL of a server that only seemed to be gone', 'unknown', 2_000],
])('the time without a primary %s', (_, state, ms) => {
  const members = new Map([['alpha', aKey(aMember('alpha', { state }), { session: sessionOf('alpha') })]]);
  const former = { name: 'alpha', term: 7 };
  const signs = { beatAtMs: null, walAtMs: nowMs + 40_000 };
  const outage = outageAfter(null, aView('beta'), someKeys({ members }), { former, signs });
  expect(downtimeOf(outage, nowMs + 42_000).ms).toBe(ms);
});
