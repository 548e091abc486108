import { textOf } from '../../../src/domain/hints/hint.ts';
import type { Random } from '../random.ts';
import type { LeadScopeConfig } from './lead-config.ts';
import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { backUp, type Replacement } from './replaced-data.ts';
import { leaderOf, once, othersThan, remove, setStream, synchronousStandbys } from './scene-moves.ts';

const strict = { synchronousMode: 'strict', synchronousNodeCount: 1, promotionGuard: 'off' } as const;
const quorum = { ...strict, quorumCommit: true } as const;

/** Long enough for the leader to list later positions than a backup has. */
const writtenForMs = 5_000;

type Act = (world: LeadWorld, random: Random, leader: LeadMember, standby: LeadMember) => void;

/** Acts once the key `sync` lists as many standbys as it will. */
function scene(config: Partial<LeadScopeConfig>, act: Act, end: (world: LeadWorld) => SceneEnd): LeadScene {
  return {
    config,
    hasSlots: false,
    hasDefaultConsul: true,
    lastsMs: 45_000,
    endsWith: end,
    happens: (world, random) => {
      const electable = world.members.filter(({ tags }) => tags.nofailover !== true);
      const count = config.quorumCommit === true ? electable.length - 1 : 1;
      once(
        world,
        () => synchronousStandbys(world).length === count && leaderOf(world) !== null,
        () => {
          act(world, random, leaderOf(world)!, world.member(random.pick(synchronousStandbys(world))));
        },
      );
    },
  };
}

function hasPrimary(world: LeadWorld): SceneEnd {
  return () => (leaderOf(world) === null ? 'no server accepts writes' : null);
}

/** Nobody leads, and an agent says why, and what overrules it. */
function waitsForOperator(world: LeadWorld): SceneEnd {
  return () => {
    const problems = world.members.flatMap(({ agent }) => agent?.turn?.plan.problems ?? []);
    const isTold = problems.some(({ what, fix }) =>
      /key sync.*slotkeeper failover \w+ --candidate/.test(`${what} ${textOf(fix ?? '')}`),
    );
    return leaderOf(world) === null && isTold ? null : 'no problem says that replaced data prevents the election';
  };
}

/** Only this standby acknowledges the last commits. Then the leader dies, and the standby gets its earlier data back. */
function standbyRestored(how: Replacement): Act {
  return (world, random, leader, standby) => {
    const restore = backUp(world, random, standby);
    world.time.in(writtenForMs, () => {
      // Without Consul the leader cannot take the others out of the quorum.
      leader.consulLink.mode = 'black_hole';
      for (const other of othersThan(world, leader, standby)) setStream(world, other, true);
    });
    world.time.in(writtenForMs + 1_000, () => {
      remove(world, leader);
      if (random.chance(0.5)) world.killHost(standby);
      restore(standby, how);
      world.startAgent(standby);
    });
  };
}

export const replacedScenes = {
  /** The copy is so recent that it reaches the listed position, so only its identifier differs. */
  standbyCopiedLately: scene(
    strict,
    (world, random, leader, standby) => {
      const restore = backUp(world, random, standby);
      leader.consulLink.mode = 'black_hole';
      world.time.in(1_000, () => {
        remove(world, leader);
        restore(standby, 'copy');
      });
    },
    waitsForOperator,
  ),

  standbyFromSnapshot: scene(strict, standbyRestored('snapshot'), waitsForOperator),

  /** The other standby lacks commits, and would win with the vote of the replaced one. */
  voterFromSnapshot: scene(quorum, standbyRestored('snapshot'), waitsForOperator),

  /** The former leader comes back with earlier data, while the standby that has everything is away. */
  leaderFromSnapshot: scene(
    strict,
    (world, random, leader, standby) => {
      const restore = backUp(world, random, leader);
      world.time.in(writtenForMs, () => {
        remove(world, standby);
        remove(world, leader);
        restore(leader, 'snapshot');
        world.startAgent(leader);
      });
    },
    waitsForOperator,
  ),

  /** The leader's agent still holds the key, and would start that data as the primary. */
  leaderRestoredInPlace: scene(
    { ...strict, primaryStartTimeout: 300 },
    (world, random, leader) => {
      const restore = backUp(world, random, leader);
      world.time.in(writtenForMs, () => {
        restore(leader, 'snapshot');
      });
    },
    hasPrimary,
  ),

  /** The leader lists the only standby again with its new data, so it takes over later. */
  replacedAndListedAgain: scene(
    strict,
    (world, random, leader, standby) => {
      for (const other of othersThan(world, leader, standby)) remove(world, other);
      backUp(world, random, standby)(standby, 'copy');
      world.time.in(15_000, () => {
        remove(world, leader);
      });
    },
    hasPrimary,
  ),

  /** Every host loses power, and the leader does not return. */
  synchronousOneRebooted: scene(
    strict,
    (world, _random, leader) => {
      world.time.in(writtenForMs, () => {
        for (const member of world.members) remove(world, member);
        for (const member of othersThan(world, leader)) world.startAgent(member);
      });
    },
    hasPrimary,
  ),
} satisfies Record<string, LeadScene>;
