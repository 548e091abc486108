import type { Random } from '../random.ts';
import { agentDies, agentFreezes, serverDies } from './lead-events.ts';
import { clientsOf } from './lead-look.ts';
import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { consulLinkFails, serverLinkFails, streamBreaks } from './partition-events.ts';
import {
  endSessions,
  leaderOf,
  once,
  othersThan,
  remove,
  setStream,
  switchSynchronousModeOff,
  synchronousStandbys,
} from './scene-moves.ts';

const quorum = { synchronousMode: 'on', quorumCommit: true, synchronousNodeCount: 1, promotionGuard: 'off' } as const;

/** The standby gets no more WAL, while the primary still shows its connection as streaming. */
function cutSilently(world: LeadWorld, { host }: LeadMember, standby: LeadMember): void {
  const { deadClients } = world.cluster;
  const rows = clientsOf(host, world.cluster).filter((row) => row.applicationName === standby.name);
  deadClients.set(host.name, [...(deadClients.get(host.name) ?? []), ...rows]);
  setStream(world, standby, true);
}

/** Acts once both standbys can acknowledge commits, which is never if one is tagged `nofailover`. */
function withQuorum(
  world: LeadWorld,
  random: Random,
  act: (leader: LeadMember, one: LeadMember, other: LeadMember) => void,
): void {
  const leader = leaderOf(world);
  if (leader === null) return;
  const one = random.pick(othersThan(world, leader));
  const other = random.pick(othersThan(world, leader, one));
  const isFormed = (): boolean =>
    synchronousStandbys(world).length === 2 && leader.host.synchronousStandbyNames?.includes(',') === true;
  once(world, isFormed, () => {
    act(leader, one, other);
  });
}

function hasPrimary(world: LeadWorld): SceneEnd {
  return () => (leaderOf(world) === null ? 'no server accepts writes' : null);
}

export const quorumScenes = {
  /** Five members change their mode and count under load and faults. */
  quorumChanges: {
    config: quorum,
    memberCount: 5,
    hasSlots: false,
    lastsMs: 30_000,
    happens: (world, random) => {
      const faults = [
        streamBreaks,
        streamBreaks,
        streamBreaks,
        consulLinkFails,
        serverLinkFails,
        agentFreezes,
        agentDies,
        serverDies,
      ];
      for (let atMs = 2_000; atMs < 25_000; atMs += random.int(100, 2_500)) {
        world.time.in(atMs, () => {
          if (random.chance(0.5)) random.pick(faults)(world, random);
          else {
            const synchronousMode = random.pick(['on', 'strict'] as const);
            world.writeConfig({
              ...world.config,
              synchronousMode,
              quorumCommit: random.chance(0.7),
              synchronousNodeCount: random.int(1, 3),
            });
          }
        });
      }
    },
  },

  /** The leader dies while one standby lacks commits. The other one must take over. */
  quorumElects: {
    config: quorum,
    lastsMs: 45_000,
    endsWith: hasPrimary,
    happens: (world, random) => {
      withQuorum(world, random, (leader, behind) => {
        cutSilently(world, leader, behind);
        world.time.in(random.int(0, 10_000), () => {
          remove(world, leader);
        });
      });
    },
  },

  /** The leader dies together with the only standby that has its last commits. */
  quorumLost: {
    config: quorum,
    lastsMs: 45_000,
    happens: (world, random) => {
      withQuorum(world, random, (leader, behind, ahead) => {
        cutSilently(world, leader, behind);
        world.time.in(1_500, () => {
          for (const member of [leader, ahead]) remove(world, member);
        });
      });
    },
  },

  /** The standby that has the last commits disconnects, and leaves one that is behind. */
  quorumShrinks: {
    config: quorum,
    lastsMs: 15_000,
    happens: (world, random) => {
      withQuorum(world, random, (leader, behind, ahead) => {
        cutSilently(world, leader, behind);
        world.time.in(1_500, () => {
          setStream(world, ahead, true);
        });
      });
    },
  },

  /** A standby bids, and then acknowledges more commits of a leader whose lease is still running. */
  quorumBidOutdated: {
    config: quorum,
    lastsMs: 40_000,
    happens: (world, random) => {
      withQuorum(world, random, (leader, voter, candidate) => {
        leader.consulLink.mode = 'black_hole';
        for (const standby of [voter, candidate]) cutSilently(world, leader, standby);
        endSessions(world, leader);
        const bid = () => candidate.agent?.turn?.view.consul.keys?.members.get(voter.name)?.value?.extras?.bid;
        once(
          world,
          () => bid()?.isProvisional === false,
          () => {
            voter.process?.freeze();
            setStream(world, voter, false);
          },
        );
      });
    },
  },

  /** ALTER SYSTEM lets commits through while no standby receives them. */
  quorumOverruled: {
    config: quorum,
    lastsMs: 15_000,
    endsWith: (world) => () =>
      world.switchedOffUntilMs > 0 && synchronousStandbys(world).length > 0
        ? 'standbys that lack commits can elect'
        : null,
    happens: (world, random) => {
      world.writeConfig({ ...world.config, synchronousMode: 'strict' });
      withQuorum(world, random, (leader, ...standbys) => {
        for (const standby of standbys) cutSilently(world, leader, standby);
        switchSynchronousModeOff(world, leader, 3_000);
      });
    },
  },

  /** The synchronous standby is cut off silently. Commits must continue, with or without a replacement. */
  synchronousOneSilent: {
    config: { ...quorum, quorumCommit: false },
    lastsMs: 16_000,
    endsWith: (world) => () => {
      const host = leaderOf(world)?.host;
      const [cut] = world.cluster.deadClients.get(host?.name ?? '') ?? [];
      if (cut === undefined) return 'no standby was cut off';
      return host?.synchronousStandbyNames?.includes(cut.applicationName) === true
        ? 'commits wait for a silent standby'
        : null;
    },
    happens: (world) => {
      once(
        world,
        () => synchronousStandbys(world).length > 0,
        () => {
          const leader = leaderOf(world);
          if (leader !== null) cutSilently(world, leader, world.member(synchronousStandbys(world).join()));
        },
      );
    },
  },
} as const satisfies Record<string, LeadScene>;
