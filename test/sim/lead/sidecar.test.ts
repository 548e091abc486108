import { test } from 'vitest';
import { useScenes } from './played-scenes.ts';

const play = useScenes();

test('an agent that cannot restart its server leaves it running', async () => {
  await play('copyWithoutRestart', 1);
});
