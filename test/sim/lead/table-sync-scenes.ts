import { templatesSince } from '../../../src/slots/view/method.ts';
import { simKeys } from '../sim-agent.ts';
import { beginSlot, finishSlot } from '../slot-creation.ts';
import type { LeadScene } from './lead-scenes.ts';
import type { LeadWorld } from './lead-world.ts';
import { leaderOf, once, remove } from './scene-moves.ts';

const name = 'pg_16389_sync_16384_7300000000000000001';

function beginTableSync(world: LeadWorld): void {
  const server = leaderOf(world)?.host.server;
  if (server === undefined) return;
  const slot = beginSlot(server, { name, database: 'app', plugin: 'pgoutput', madeBy: 'operator' });
  once(
    world,
    () => finishSlot(server, slot),
    () => world.trace.add('subscriber', `has made slot ${name}`),
    100,
  );
}

const holders = (world: LeadWorld): readonly string[] =>
  world.members.filter(({ host }) => host.server.slots.has(name)).map((member) => member.name);

const isRecorded = ({ consul }: LeadWorld): boolean =>
  new RegExp(`"gaps":\\[[^\\]]*${name}`).test(consul.state.keys.get(simKeys.slotHistory)?.value ?? '');

export const tableSyncScenes = {
  /** The leader goes while a table is catching up, and comes back as a standby. */
  leaderGoesInTableSync: {
    config: { synchronousMode: 'off', promotionGuard: 'off' },
    hasSlots: true,
    lastsMs: 45_000,
    happens: (world) => {
      world.time.in(10_000, () => beginTableSync(world));
      const isPublished = (): boolean => world.consul.state.keys.get(simKeys.status)?.value?.includes(name) === true;
      const fail = (): void => {
        const leader = leaderOf(world);
        if (leader === null) return;
        remove(world, leader);
        once(
          world,
          () => leaderOf(world) !== null,
          () => world.startAgent(leader),
          100,
        );
      };
      once(world, isPublished, () => world.time.in(3_000, fail), 100);
    },
    endsWith: (world) => () => {
      if (holders(world).length === 0 && !isRecorded(world)) return 'the slot is gone without a record';
      if (world.slots.major < templatesSince) return null;
      return holders(world).includes(leaderOf(world)?.name ?? '') ? null : 'the new primary lacks the slot';
    },
  },

  /** The subscription finishes the table and drops its slot. */
  tableSyncEnds: {
    config: { synchronousMode: 'off' },
    hasSlots: true,
    lastsMs: 25_000,
    happens: (world) => {
      world.time.in(10_000, () => beginTableSync(world));
      world.time.in(16_000, () => leaderOf(world)?.host.server.slots.delete(name));
    },
    endsWith: (world) => () => {
      if (isRecorded(world)) return 'a gap is recorded for a table that is done';
      return holders(world).length === 0 ? null : `the slot remains on ${holders(world).join(', ')}`;
    },
  },
} as const satisfies Readonly<Record<string, LeadScene>>;
