import { expect, test } from 'vitest';
import { restartAdvice } from '../../../../src/agent/plan/restart-advice.ts';
import type { Role } from '../../../../src/domain/server.ts';
import { aKey, aMember, sessionOf, someKeys } from '../../../support/turns.ts';

/** The advice for gamma, whose server is stopped. `role` is what its agent has read from the data. */
function adviceForStopped(role: Role | undefined): string | null {
  const keys = someKeys();
  const stoppedData = role === undefined ? {} : { stoppedData: { role, systemIdentifier: null, timeline: 1, end: 1n } };
  const extras = { ...aMember('gamma').extras!, ...stoppedData };
  const gamma = aKey(aMember('gamma', { state: 'stopped', role: 'uninitialized', extras }), {
    session: sessionOf('gamma'),
  });
  return restartAdvice({ ...keys, members: new Map(keys.members).set('gamma', gamma) }, 'gamma').why;
}

test.for(['primary', undefined] as const)('a stopped server whose role is %s is not to be restarted', (role) => {
  expect(adviceForStopped(role)).toBe('it may start as a second primary');
});

test('a stopped standby may be restarted', () => {
  expect(adviceForStopped('standby')).toBeNull();
});
