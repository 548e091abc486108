import { expect, test } from 'vitest';
import { groupsFinding } from '../../../src/commands/doctor/server-groups.ts';

test('an agent that runs as root needs setpriv', () => {
  expect(groupsFinding('node1', { isRoot: true, isThere: false })).toMatchObject({
    state: 'warning',
    subject: 'setpriv',
  });
  expect(groupsFinding('node1', { isRoot: true, isThere: true })).toBeNull();
  expect(groupsFinding('node1', { isRoot: false, isThere: false })).toBeNull();
});
