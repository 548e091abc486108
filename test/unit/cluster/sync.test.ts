import { expect, test } from 'vitest';
import { mayBeReliedOn } from '../../../src/cluster/sync.ts';
import type { SyncState } from '../../../src/domain/lead.ts';
import { aKey, someKeys } from '../../support/turns.ts';

test.each<[string, SyncState | null, boolean]>([
  ['lists it', { leader: 'alpha', standbys: ['beta'] }, true],
  ['names it as the leader', { leader: 'beta', standbys: [] }, true],
  ['lists another standby', { leader: 'alpha', standbys: ['gamma'] }, false],
  ['is unreadable', null, true],
])('L9: whether others may rely on a member if the key sync %s', (_what, state, expected) => {
  expect(mayBeReliedOn(someKeys({ sync: aKey(state) }), 'beta')).toBe(expected);
});
