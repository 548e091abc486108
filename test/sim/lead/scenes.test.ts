import path from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { type ManySeeds, runSeeds, summary } from '../many-seeds.ts';
import { type LeadSceneName, sceneVariable } from './lead-scenes.ts';

/** More of them: SLOTKEEPER_LEAD_SCENE=outlookComesTrue SLOTKEEPER_LEAD_SEEDS=5000 npm test -- sim. */
async function played(scene: LeadSceneName, histories: number): Promise<ManySeeds> {
  vi.stubEnv(sceneVariable, scene);
  const done = await runSeeds({ from: 1, to: histories }, path.join(import.meta.dirname, 'lead-seed-process.ts'));
  console.info(`${scene}: ${summary(done)}`);
  if (done.violation !== null) expect.fail(done.violation);
  return done;
}

afterEach(() => {
  vi.unstubAllEnvs();
});

test('what is said to happen if the primary dies comes true', { timeout: 0 }, async () => {
  const { counts } = await played('outlookComesTrue', 20);
  const kinds = [...counts].filter(([kind]) => kind.startsWith('outlook: ')).sort();
  console.info(kinds.map(([kind, times]) => `${times} ${kind}`).join('\n'));
  // Otherwise nothing was compared.
  expect(kinds.map(([kind]) => kind)).toEqual(
    expect.arrayContaining(
      ['nobody takes over', 'somebody takes over', 'goes_on', 'lost'].map((kind) => `outlook: ${kind}`),
    ),
  );
});

test(
  'where a site is lost, consumers go on at the other one, and what was lost is on record',
  { timeout: 0 },
  async () => {
    const { counts } = await played('siteLost', 12);
    expect(counts.get('sites lost with their slots elsewhere')).toBeGreaterThan(0);
  },
);
