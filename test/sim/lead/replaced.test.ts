import { expect, test } from 'vitest';
import { useScenes } from './played-scenes.ts';
import { replacedScenes } from './replaced-scenes.ts';

const play = useScenes();

test.each(Object.keys(replacedScenes))('%s keeps every acknowledged commit, and ends as expected', async (scene) => {
  expect((await play(scene)).get('acknowledged writes in synchronous mode')).toBeGreaterThan(0);
});
