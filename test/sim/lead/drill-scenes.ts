import type { LeadScene } from './lead-scenes.ts';
import type { LeadMember } from './lead-world.ts';
import { leaderOf, othersThan, remove } from './scene-moves.ts';

/** The leader dies after some standbys, which have as much WAL as the others, have got a fault that overrides `ready`. */
function afterFault(
  fault: 'hasFailedDrill' | 'hasForeignGate',
  promotionGuard: 'prefer' | 'require',
  failing: (standbys: readonly LeadMember[]) => readonly LeadMember[],
): LeadScene {
  return {
    config: { synchronousMode: 'off', failsafeMode: false, withSlots: true, promotionGuard },
    hasSlots: true,
    lastsMs: 55_000,
    happens: () => undefined,
    endsWith: (world) => {
      const leader = leaderOf(world);
      if (leader === null) return () => 'there was no leader at the start';
      const standbys = othersThan(world, leader);
      const eligible = standbys.filter(({ tags }) => tags.nofailover !== true);
      const failed = failing(eligible);
      for (const { host } of failed) host.faults[fault] = true;
      world.time.in(30_000, () => {
        remove(world, leader);
      });
      let winner: LeadMember | null = null;
      world.time.in(50_000, () => {
        winner = leaderOf(world);
        for (const { host } of failed) host.faults[fault] = false;
      });
      return () => {
        if (winner === null) return 'nobody leads';
        const isWorse = failed.includes(winner) && failed.length < eligible.length;
        return isWorse ? `${winner.name} leads although its slots are not ready` : null;
      };
    },
  };
}

export const drillScenes = {
  /** The last standby by name would lose a tie. */
  drillFailedOnOthers: afterFault('hasFailedDrill', 'prefer', (standbys) => standbys.slice(0, -1)),
  drillFailedEverywhere: afterFault('hasFailedDrill', 'require', (standbys) => standbys),
  gateBlocksOnOthers: afterFault('hasForeignGate', 'prefer', (standbys) => standbys.slice(0, -1)),
} as const satisfies Record<string, LeadScene>;
