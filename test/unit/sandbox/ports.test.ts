import { expect, test, vi } from 'vitest';

/** Two instances of the module stand for two test processes that begin their search at the same port. */
async function portsOfNewInstance(count: number): Promise<number[]> {
  vi.resetModules();
  const { freePort } = await import('../../sandbox/ports.ts');
  return Promise.all(Array.from({ length: count }, () => freePort()));
}

test('the port of a stopped server is not handed to another test process', async () => {
  const first = await portsOfNewInstance(40);
  const second = await portsOfNewInstance(40);
  expect(new Set([...first, ...second]).size).toBe(80);
});
