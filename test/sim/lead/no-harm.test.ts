import { expect, test } from 'vitest';
import { mishaps } from './no-harm-scenes.ts';
import { useScenes } from './played-scenes.ts';

const play = useScenes();

// For more seeds: SLOTKEEPER_LEAD_SCENE=smallMistakes SLOTKEEPER_LEAD_SEEDS=1000 npm test -- sim lead-seeds
test('small mistakes never harm a healthy primary', { timeout: 600_000 }, async () => {
  const happened = await play('smallMistakes', 12);
  expect(Object.keys(mishaps).filter((name) => !happened.has(name))).toEqual([]);
});
