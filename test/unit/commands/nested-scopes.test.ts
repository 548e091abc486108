import { expect, test } from 'vitest';
import { withoutNestedScopes } from '../../../src/commands/maintenance/remove.ts';

test('removing the scope 15 leaves the keys of 15/main', () => {
  const full = (key: string): string => `service/15/${key}`;
  const own = ['config', 'optime/leader', 'members/config', 'slotkeeper/members/a', 'other'].map(full);
  const nested = ['main/config', 'main/history', 'main/slotkeeper/terms'].map(full);
  expect(withoutNestedScopes('service/15/', [...own, ...nested])).toEqual(own);
});
