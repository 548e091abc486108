import { expect, test } from 'vitest';
import { useModel } from './spin.ts';

const { guards, search } = useModel('lease.pml', { optimization: 1, hashBits: 22 });

test('no state of the model has two primaries', { timeout: 120_000 }, async () => {
  const report = await search('0');
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/too small|not completed/);
  expect(guards).toHaveLength(28);
});

test.each(guards)('the model fails without the guard $name', async ({ number }) => {
  expect(await search(number)).toContain('assertion violated');
});
