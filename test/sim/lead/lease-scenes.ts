import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { endSessions, leaderOf, othersThan, setStream } from './scene-moves.ts';

/** The terms of the lease list every member by then. */
const settleMs = 3_000;

type Fault = (world: LeadWorld, leader: LeadMember, standbys: readonly LeadMember[]) => void;

/** A fault at the default settings. `lastsMs` counts from the fault. */
function scene(
  lastsMs: number,
  endsWith: (world: LeadWorld) => SceneEnd,
  fault: Fault,
  config: LeadScene['config'] = {},
): LeadScene {
  return {
    config: { ttl: 30, synchronousMode: 'off', ...config },
    hasSlots: false,
    hasDefaultConsul: true,
    lastsMs: settleMs + lastsMs,
    endsWith,
    happens: (world) => {
      world.time.in(settleMs, () => {
        const leader = leaderOf(world);
        if (leader !== null) fault(world, leader, othersThan(world, leader));
      });
    },
  };
}

function staysUp(world: LeadWorld): SceneEnd {
  const leader = leaderOf(world);
  const epoch = leader?.host.epoch;
  return () => (leader?.host.isWritable === true && leader.host.epoch === epoch ? null : 'the primary was stopped');
}

function isReplaced(world: LeadWorld): SceneEnd {
  const leader = leaderOf(world);
  return () => ((leaderOf(world) ?? leader) === leader ? 'no other server accepts writes yet' : null);
}

function isolate(world: LeadWorld, member: LeadMember): void {
  member.consulLink.mode = 'black_hole';
  setStream(world, member, true);
}

const powerOff: Fault = (world, leader) => world.killHost(leader);

/** Consul's leader ran on a standby's host. */
const election: Fault = (world, _leader, [standby]) => {
  world.killHost(standby!);
  world.consul.stop();
  world.time.in(20_000, () => world.consul.start('kept'));
};

export const leaseScenes = {
  hostLost: scene(14_000, isReplaced, powerOff),
  hostLostWithShortTimeout: scene(5_000, isReplaced, powerOff, { failoverTimeout: 5 }),
  hostLostInFailsafeMode: scene(35_000, isReplaced, powerOff, { failsafeMode: true }),
  hostLostWithWitness: scene(33_000, isReplaced, (world, leader, standbys) => {
    for (const member of [leader, standbys.at(-1)!]) world.killHost(member);
  }),
  longElection: scene(30_000, staysUp, election),
  longElectionWithShortTimeout: scene(30_000, staysUp, election, { failoverTimeout: 5 }),
  /** Established connections, such as those between Consul agents, recover much later than the network. */
  leaderCutBriefly: scene(25_000, staysUp, (world, leader) => {
    isolate(world, leader);
    world.time.in(8_000, () => setStream(world, leader, false));
    world.time.in(14_000, () => (leader.consulLink.mode = 'ok'));
  }),
  leaderIsolated: scene(14_000, isReplaced, isolate),
  oneWitnessReachesLeader: scene(34_000, isReplaced, (world, leader, [standby]) => {
    leader.consulLink.mode = 'black_hole';
    world.cluster.apart.part(leader.name, standby!.name);
  }),
  /** One witness has not heard of it either, and keeps vouching. */
  sessionDestroyedUnderLongLease: scene(34_000, isReplaced, (world, leader, standbys) => {
    for (const { consulLink } of [leader, standbys.at(-1)!]) consulLink.mode = 'black_hole';
    endSessions(world, leader);
  }),
} as const satisfies Record<string, LeadScene>;
