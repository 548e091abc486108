import { test } from 'vitest';
import { electionScenes } from './election-scenes.ts';
import { useScenes } from './played-scenes.ts';

const play = useScenes();

test.each(Object.keys(electionScenes))('%s: the best standby leads', { timeout: 600_000 }, async (scene) => {
  await play(scene, 4);
});
