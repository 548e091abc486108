import { test } from 'vitest';
import { pauseScenes } from './pause-scenes.ts';
import { useScenes } from './played-scenes.ts';

const play = useScenes();

test.each(Object.keys(pauseScenes))('maintenance leaves one primary with every commit: %s', async (scene) => {
  await play(scene);
});
