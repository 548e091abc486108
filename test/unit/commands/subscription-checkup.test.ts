import { expect, test } from 'vitest';
import { commitFindings } from '../../../src/commands/doctor/subscription-checkup.ts';

test.each([
  ['off', true, false, 1],
  ['off', false, true, 1],
  ['LOCAL', true, true, 1],
  ['false', true, true, 1],
  ['off', false, false, 0],
  ['on', true, true, 0],
  ['remote_write', true, true, 0],
])(
  'synchronous_commit = %s, synchronous by Consul %s, by the server %s: %i warnings',
  (synchronousCommit, isSynchronous, waitsForStandbys, count) => {
    const subscriptions = [{ name: 'inbound', database: 'shop', synchronousCommit }];
    expect(commitFindings({ waitsForStandbys, subscriptions }, { isSynchronous })).toHaveLength(count);
  },
);
