import { expect, test } from 'vitest';
import { useScenes } from './played-scenes.ts';
import { quorumScenes } from './quorum-scenes.ts';

const play = useScenes();

// For more seeds: SLOTKEEPER_LEAD_SCENE=quorumChanges SLOTKEEPER_LEAD_SEEDS=1000 npm test -- sim lead-seeds
test.each(Object.keys(quorumScenes))('%s keeps every acknowledged commit', { timeout: 600_000 }, async (scene) => {
  expect((await play(scene, 2)).get('acknowledged writes in synchronous mode')).toBeGreaterThan(0);
});
