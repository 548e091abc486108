import { expect, test } from 'vitest';
import { expectPasses, labForTest } from '../../support/network/expectations.ts';

test('with Consul clients, ACLs, TLS and DNS, an isolated leader stops before its successor starts', async () => {
  const lab = await labForTest({ layout: 'apart', major: 15, secure: true });
  const { primaries } = await expectPasses(lab, 'isolate');
  expect(primaries[1]).not.toBe(primaries[0]);
});
