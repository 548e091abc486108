import { test } from 'vitest';
import { useScenes } from './played-scenes.ts';

const play = useScenes();

test('invalidated member slots are replaced', { timeout: 600_000 }, async () => {
  await play('memberSlotsInvalidated', 6);
});
