import { expect, test } from 'vitest';
import { keysOrWarning } from '../../../src/commands/promote/other-primary.ts';
import { ConsulError } from '../../../src/consul/port.ts';

test.each([
  [new ConsulError('no answer', null), /^Consul cannot be read \(no answer\), so only the upstream/],
  [new Error('permission denied'), /^a check on this host failed \(permission denied\), so only the upstream/],
])('promote names the cause when it cannot check the other members: %s', async (error, expected) => {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  expect(await keysOrWarning(Promise.reject(error), warn, new AbortController().signal)).toBeNull();
  expect(warnings).toEqual([expect.stringMatching(expected)]);
});
