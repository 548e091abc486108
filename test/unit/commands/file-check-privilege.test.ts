import { expect, test } from 'vitest';
import { localFindings } from '../../../src/commands/doctor/checkup.ts';
import { aStandbyLook, aTurn, aView } from '../../support/turns.ts';

test.each([
  [150_018, false, 'warning'],
  [150_018, true, 'ok'],
  // No restart is needed for a slot.
  [170_002, false, 'ok'],
])('doctor on version %i, with access to the configuration views: %s', (versionNum, checkFiles, state) => {
  const look = aStandbyLook({
    versionNum,
    privileges: { ...aStandbyLook().privileges, logStandbySnapshot: true, checkFiles },
  });
  const turn = aTurn('beta', { view: { local: { ...aView('beta').local, look } } });
  expect(localFindings(turn).filter(({ subject }) => subject === 'privileges')).toMatchObject([{ state }]);
  expect(turn.plan.problems).toEqual([]);
});
