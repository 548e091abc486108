import { expect, test } from 'vitest';

/** Two instances of the module stand for two test processes that begin their search at the same port. */
async function portsOf(instance: string, count: number): Promise<number[]> {
  const module = `../../sandbox/ports.ts?${instance}`;
  const { freePort } = (await import(module)) as typeof import('../../sandbox/ports.ts');
  return Promise.all(Array.from({ length: count }, () => freePort()));
}

test('the port of a stopped server is not handed to another test process', async () => {
  const first = await portsOf('first', 40);
  const second = await portsOf('second', 40);
  expect(new Set([...first, ...second]).size).toBe(80);
});
