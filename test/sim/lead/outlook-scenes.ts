import { outlookOfView } from '../../../src/agent/plan/outlook.ts';
import type { Outlook } from '../../../src/cluster/outlook.ts';
import { isHarmless } from '../../../src/cluster/slot-outlook.ts';
import type { Random } from '../random.ts';
import type { LeadScene } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { endSessions, leaderOf, othersThan, remove, setStream } from './scene-moves.ts';

/** What may be so when the primary dies: everything is well, or something has happened shortly before. */
const before: readonly ((world: LeadWorld, leader: LeadMember, random: Random) => void)[] = [
  () => undefined,
  (world, leader, random) => {
    setStream(world, random.pick(othersThan(world, leader)), true);
  },
  // Until its session has ended nobody knows that an agent is gone.
  (world, leader, random) => {
    const gone = random.pick(othersThan(world, leader));
    world.killAgent(gone);
    endSessions(world, gone);
  },
  (world, leader, random) => {
    remove(world, random.pick(othersThan(world, leader)));
  },
  (world) => {
    world.writeConfig({ ...world.config, pause: true });
  },
];

const settledMs = 200;

/** What a standby's agent says right before the primary dies is what comes. */
export const outlookScenes = {
  outlookComesTrue: {
    config: { withSlots: false, promotionGuard: 'prefer' },
    hasSlots: true,
    lastsMs: 60_000,
    happens: () => undefined,
    endsWith: (world) => {
      const random = world.random.fork();
      let said: Outlook | null = null;
      world.writeConfig({ ...world.config, withSlots: true });
      const happenedMs = random.int(0, 10_000);
      world.time.in(happenedMs, () => {
        const leader = leaderOf(world);
        if (leader !== null) random.pick(before)(world, leader, random);
      });
      // A change of the key `sync` takes a moment to reach the members' candidacies, on which the outlook rests.
      const dieIfSettled = (earlier: string | null): void => {
        const leader = leaderOf(world);
        const view = leader === null ? null : toldBy(othersThan(world, leader));
        if (leader === null || view === null) return;
        const listed = leader.agent?.turn?.view.consul.keys?.sync?.value?.standbys.join() ?? '';
        if (listed !== earlier) return void world.time.in(settledMs, () => dieIfSettled(listed));
        said = outlookOfView(view);
        remove(world, leader);
      };
      world.time.in(happenedMs + random.int(0, 10_000), () => dieIfSettled(null));
      return () => {
        if (said === null) return null;
        for (const kind of kindsOf(said)) world.tally.count(`outlook: ${kind}`);
        return wrongWith(said, world);
      };
    },
  },
} as const satisfies Record<string, LeadScene>;

function toldBy(members: readonly LeadMember[]) {
  return members.find(({ agent }) => agent?.turn != null)?.agent?.turn?.view ?? null;
}

/** What was said, so that it is known what was compared. */
function kindsOf({ successor, slots }: Outlook): readonly string[] {
  return successor === null ? ['nobody takes over'] : ['somebody takes over', ...slots.map(({ outcome }) => outcome)];
}

/** What came otherwise than it was said; null = nothing. */
function wrongWith({ successor, orElse, standbys }: Outlook, world: LeadWorld): string | null {
  const leader = leaderOf(world);
  const expected = successor === null ? [] : [successor, ...orElse];
  if (leader === null) return successor === null ? null : `nobody leads, and ${successor} was to take over`;
  if (!expected.includes(leader.name)) return `${leader.name} leads, and not one of [${expected.join(', ')}]`;
  const slots = standbys.find(({ member }) => member === leader.name)?.slots ?? [];
  const gaps = (leader.agent?.turn?.view.memory.lastSlotHistory ?? []).flatMap((entry) => entry.gaps);
  for (const found of slots) {
    const isLost = gaps.some(({ slot }) => slot === found.slot);
    if (isLost === isHarmless(found)) return `${found.slot} was to be ${found.outcome}, and has ${gaps.length} gaps`;
  }
  return null;
}
