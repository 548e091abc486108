import { expect, test } from 'vitest';
import { isSameHost, restAddressOf } from '../../../src/domain/url.ts';

test.each([
  ['2001:DB8:0:0::1', '2001:db8::1', true],
  ['::ffff:192.0.2.1', '::ffff:c000:201', true],
  ['fe80::1%eth0', 'fe80::1%eth1', false],
  ['pg-1', 'pg-2', false],
])('%s and %s are one host: %s', (a, b, isSame) => {
  expect(isSameHost(a, b)).toBe(isSame);
});

test.each([
  ['http://[::1]:8008/patroni', { host: '::1', port: 8008 }],
  ['http://pg-1:80/patroni', { host: 'pg-1', port: 80 }],
  ['https://pg-1/patroni', { host: 'pg-1', port: 443 }],
  ['', null],
])('the REST address of "%s"', (url, address) => {
  expect(restAddressOf(url)).toEqual(address);
});
