import { describe, expect, test } from 'vitest';
import { defects } from './host.ts';
import { useScenes } from './played-scenes.ts';

const playScene = useScenes();

/** Resolves to the kinds of events that happened. For more seeds: SLOTKEEPER_LEAD_SCENE and SLOTKEEPER_LEAD_SEEDS. */
async function play(scene: string, seeds: number): Promise<readonly string[]> {
  return [...(await playScene(scene, seeds)).keys()];
}

describe('liveness', { timeout: 600_000 }, () => {
  test.each(['leaderBroken', 'brokenLeaderForcedOut'] as const)('%s: writes resume in time', async (name) => {
    const happened = await play(name, 16);
    expect(defects.filter((defect) => !happened.includes(`leaders broken: ${defect}`))).toEqual([]);
  });

  test('writes resume after a restart of the leader while every agent is locked out', async () => {
    expect(await play('lockedOutLeaderRestarts', 4)).toContain('promotions');
  });

  test.each(['clockSetAhead', 'agentReturnsLate'] as const)('%s: the primary keeps running', async (name) => {
    expect(await play(name, 1)).not.toContain('servers stopped by their lifeline');
  });

  test.each(['loginsRefused', 'recoveryIsSlow'] as const)('%s: the leader stays', async (name) => {
    expect(await play(name, 3)).not.toContain('servers stopped at once by their agent');
  });
});
