import { expect, test } from 'vitest';
import { advanceFindings } from '../../../src/commands/doctor/advance-checkup.ts';
import { statusKey } from '../../support/situations.ts';
import { aKey, aLogicalReport, aMember, someKeys } from '../../support/turns.ts';

function findings({ serverVersionNum = 170010, megabytes = 100n, failover = false, count = 10 } = {}) {
  const names = Array.from({ length: count }, (_, index) => `s${index}`);
  const logical = new Map(names.map((name) => [name, aLogicalReport({ restartLsn: 0n, failover })]));
  const status = statusKey({ logical }, { slots: new Map(names.map((name) => [name, megabytes << 20n])) });
  const alpha = aMember('alpha');
  const members = new Map([['alpha', aKey({ ...alpha, extras: { ...alpha.extras!, serverVersionNum } })]]);
  return advanceFindings(someKeys({ status, members }));
}

test('expensive advances are shown with the failover option, and are no warning', () => {
  const [finding] = findings();
  expect(finding?.state).toBe('ok');
  expect(finding?.found).toMatch(/10 slots reads 1000.* of WAL on every standby, in about 0\.5 s .* failover option/);
});

test.for([{ serverVersionNum: 160014 }, { megabytes: 1n }, { failover: true }, { count: 1, megabytes: 900n }])(
  'nothing is said where the option would not help (%#)',
  (options) => {
    expect(findings(options)).toEqual([]);
  },
);
