import { expect, test } from 'vitest';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { Tenure } from '../../../../src/domain/records.ts';
import { succeedsScope } from '../../../../src/slots/plan/upgraded-cluster.ts';
import { aKey, aPrimaryLook, aSelf, aStatus, aView, someKeys, systemIdentifier } from '../../../support/turns.ts';

const led = (over: Partial<Tenure>) => ({
  leaderHistory: aKey([{ leader: 'alpha', systemIdentifier, major: 17, ...over } as Tenure]),
});
const at = (connUrl: string) => ({ roster: aKey(new Map([['alpha', { connUrl, lastSeenWallMs: null }]])) });

test.each<[string, Partial<ClusterKeys>, boolean]>([
  ['an upgrade of the last primary', {}, true],
  ['a cluster that Patroni has recorded', { patroniIdentifier: '9', leaderHistory: null }, true],
  ['a cluster that Patroni has not recorded', { patroniIdentifier: systemIdentifier }, false],
  ['a cluster of the same version', led({ major: 18 }), false],
  ['another member than the last primary', led({ leader: 'beta' }), false],
  ['a namesake at another address', at('postgres://other:5432/postgres'), false],
  ['a cluster whose WAL ends earlier', { status: aKey(aStatus({ optime: 1n << 40n })) }, false],
  ['any cluster while another member leads', { leader: aKey('beta', { session: 'its' }) }, false],
])('whether the scope passes to %s', (_, over, passes) => {
  const view = aView('alpha');
  const keys = someKeys({ leader: null, ...led({}), ...at(aSelf('alpha').connUrl), ...over });
  const look = aPrimaryLook({ systemIdentifier: '9', versionNum: 180_000 });
  expect(succeedsScope({ ...view, consul: { ...view.consul, keys }, local: { ...view.local, look } })).toBe(passes);
});
