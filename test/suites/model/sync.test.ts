import { expect, test } from 'vitest';
import { useModel } from './spin.ts';

const { guards, search } = useModel('sync.pml', { optimization: 0, hashBits: 20 });

test('no leader of the model lacks a commit, and no crash disqualifies a member', async () => {
  const report = await search('0');
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/too small|not completed/);
  expect(guards).toHaveLength(10);
});

test.each(guards)('the model fails without the guard $name', async ({ number }) => {
  expect(await search(number)).toContain('assertion violated');
});
