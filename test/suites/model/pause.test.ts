import { expect, test } from 'vitest';
import { useModel } from './spin.ts';

const { guards, search } = useModel('pause.pml', { optimization: 0, hashBits: 16 });

test('no sequence of pauses, restarts and releases breaks a property of the model', async () => {
  const report = await search('0');
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/too small|not completed/);
  expect(guards).toHaveLength(10);
});

test.each(guards)('the model of the pause fails without the guard $name', async ({ number }) => {
  expect(await search(number)).toContain('assertion violated');
});
