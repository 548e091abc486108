import { test } from 'vitest';
import { leaseScenes } from './lease-scenes.ts';
import { useScenes } from './played-scenes.ts';

const play = useScenes();

test.each(Object.keys(leaseScenes))('the lease keeps its time limits: %s', async (scene) => {
  await play(scene);
});
