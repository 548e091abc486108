import { expect, test } from 'vitest';
import { addressOf } from '../../../src/cluster/members.ts';
import type { Key, Member } from '../../../src/domain/cluster.ts';
import { upstreamOf } from '../../../src/postgres/connection/conninfo.ts';

const keyWith = (connUrl: string): Key<Member> => ({ value: { connUrl } }) as Key<Member>;

test.each([
  ['postgres://[::1]/postgres', '::1', 5432],
  ['postgres://[2001:DB8:0:0::1]:5433/postgres', '2001:DB8:0:0::1', 5433],
  ['postgres://[::ffff:192.0.2.1]:5433/postgres', '::ffff:192.0.2.1', 5433],
  ['postgres://[fe80::1%25eth0]:5433/postgres', 'fe80::1%eth0', 5433],
  ['postgres://[::1]:5433,[::2]:5434/postgres', '::1', 5433],
])('a member key and primary_conninfo agree on %s', (url, host, port) => {
  expect(addressOf(keyWith(url))).toEqual({ host, port });
  expect(upstreamOf(url)).toEqual({ host, port });
});

test.each(['postgres://a%0Ab/postgres', 'postgres://[::1/postgres', 'postgres://a:b/postgres'])(
  '%s has no address',
  (url) => {
    expect(addressOf(keyWith(url))).toBeNull();
  },
);
