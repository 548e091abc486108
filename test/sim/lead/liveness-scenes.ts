import { encodeFailover } from '../../../src/consul/codec/lead.ts';
import type { Random } from '../random.ts';
import { simKeys } from '../sim-agent.ts';
import { defects } from './host.ts';
import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { leaderOf, once, othersThan, synchronousStandbys } from './scene-moves.ts';

/** Breaks the leader for good. Its agent and its connection to Consul keep working. */
function breakLeader(world: LeadWorld, random: Random): LeadMember | null {
  const leader = leaderOf(world);
  if (leader === null) return null;
  const defect = random.pick(defects);
  world.trace.add(leader.name, `server: ${defect}`);
  world.tally.count(`leaders broken: ${defect}`);
  leader.host.defect = defect;
  if (defect === 'storage_failed' && random.chance(0.5)) leader.host.crash('PANIC');
  return leader;
}

/** The liveness property. A broken server counts as writable until it is stopped, so the usual checks cover safety. */
function writesResume(world: LeadWorld): SceneEnd {
  return () => (leaderOf(world)?.host.defect === null ? null : 'no working server accepts writes');
}

function leaderStays(world: LeadWorld, starts: number): SceneEnd {
  const leader = leaderOf(world);
  const expected = (leader?.host.server.starts ?? 0) + starts;
  return () => {
    const isSame = leaderOf(world) === leader && leader?.host.server.starts === expected;
    return isSame ? null : 'a working leader was stopped or replaced';
  };
}

/** `lastsMs` is the bound within which writes must resume. */
export const livenessScenes = {
  leaderBroken: {
    config: { primaryStartTimeout: 10 },
    lastsMs: 35_000,
    endsWith: writesResume,
    happens: (world, random) => {
      // Right after a promotion no standby is synchronous yet, so none may take over.
      const hasSuccessor = (): boolean =>
        world.config.synchronousMode === 'off' || synchronousStandbys(world).length > 0;
      once(world, hasSuccessor, () => {
        const leader = breakLeader(world, random);
        if (leader === null || random.chance(0.7)) return;
        world.killAgent(leader);
        world.startAgent(leader);
      });
    },
  },

  brokenLeaderForcedOut: {
    config: { primaryStartTimeout: 300, synchronousMode: 'off' },
    lastsMs: 25_000,
    endsWith: writesResume,
    happens: (world, random) => {
      const leader = breakLeader(world, random);
      if (leader === null) return;
      const { name } = random.pick(othersThan(world, leader).filter(({ tags }) => tags.nofailover !== true));
      world.time.in(random.int(0, 8_000), () => {
        const request = { leader: null, candidate: name, scheduledAt: null, force: true };
        world.putByHand(simKeys.failover, encodeFailover(request));
      });
    },
  },

  /** The leader's server and some others refuse their agents, some of which are restarted meanwhile. */
  loginsRefused: {
    config: { primaryStartTimeout: 0 },
    lastsMs: 45_000,
    endsWith: (world) => leaderStays(world, 0),
    happens: (world, random) => {
      for (const member of world.members) {
        member.host.faults.refusesLogins = member.host.isWritable || random.chance(0.5);
        if (random.chance(0.5)) continue;
        world.time.in(random.int(0, 20_000), () => {
          world.killAgent(member);
          world.startAgent(member);
        });
      }
    },
  },

  /** Every server refuses its agent, and the leader's host restarts. */
  lockedOutLeaderRestarts: {
    config: {},
    lastsMs: 70_000,
    endsWith: writesResume,
    happens: (world, random) => {
      const leader = leaderOf(world);
      if (leader === null) return;
      for (const { host } of world.members) host.faults.refusesLogins = true;
      world.time.in(random.int(6_000, 10_000), () => {
        world.killHost(leader);
        world.time.in(random.int(100, 25_000), () => {
          world.startAgent(leader);
        });
      });
    },
  },

  /** Crash recovery takes several times `primary_start_timeout`. */
  recoveryIsSlow: {
    config: { primaryStartTimeout: 10 },
    lastsMs: 70_000,
    endsWith: (world) => leaderStays(world, 1),
    happens: (world) => {
      const leader = leaderOf(world);
      if (leader === null) return;
      leader.host.faults.startMs = 60_000;
      leader.host.crash('killed');
    },
  },

  /** Between two heartbeats an idle agent has no reason to read its clocks. */
  clockSetAhead: {
    config: { ttl: 90, synchronousMode: 'off' },
    hasSlots: false,
    hasDefaultConsul: true,
    lastsMs: 40_000,
    endsWith: (world) => leaderStays(world, 0),
    happens: (world, random) => {
      const leader = leaderOf(world);
      if (leader === null) return;
      for (let step = 1; step <= 8; step += 1)
        world.time.in(step * 4_000 + random.int(0, 2_000), () => (leader.wallJumpMs += 300_000));
    },
  },

  /** The service manager needs seconds to start the agent again, but less than the lease. */
  agentReturnsLate: {
    config: { ttl: 30, synchronousMode: 'off' },
    hasSlots: false,
    hasDefaultConsul: true,
    lastsMs: 25_000,
    endsWith: (world) => leaderStays(world, 0),
    happens: (world, random) => {
      const leader = leaderOf(world);
      if (leader === null) return;
      world.time.in(4_000, () => world.killAgent(leader));
      world.time.in(4_000 + random.int(3_000, 7_500), () => world.startAgent(leader));
    },
  },
} as const satisfies Record<string, LeadScene>;
