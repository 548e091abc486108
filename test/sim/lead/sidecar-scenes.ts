import type { LeadScene } from './lead-scenes.ts';
import type { LeadWorld } from './lead-world.ts';
import { slotScenes } from './slot-scenes.ts';

const starts = ({ members }: LeadWorld): number => members.reduce((sum, { host }) => sum + host.server.starts, 0);

export const sidecarScenes = {
  /** Copies that only a file copy could complete, on servers that their agents cannot restart. */
  copyWithoutRestart: {
    ...slotScenes.copyCannotCatchUp,
    happens: (world, random) => {
      slotScenes.copyCannotCatchUp.happens(world, random);
      for (const { host } of world.members) host.server.isUnrestartable = true;
    },
    endsWith: (world) => {
      const before = starts(world);
      return () => (starts(world) === before ? null : 'a server was stopped that its agent cannot start');
    },
  },
} as const satisfies Readonly<Record<string, LeadScene>>;
