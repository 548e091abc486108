import { test } from 'vitest';
import { useScenes } from './played-scenes.ts';
import { rescueScenes } from './rescue-scenes.ts';

const play = useScenes();

test.each(Object.keys(rescueScenes))(
  'one primary with every commit follows, at most one command later: %s',
  async (scene) => {
    await play(scene);
  },
);
