import { ownLease } from '../../../src/turn/tenure.ts';
import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { endSessions, leaderOf, once, othersThan, remove, setStream } from './scene-moves.ts';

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

function reconnect(world: LeadWorld, { consulLink }: LeadMember): void {
  consulLink.mode = 'ok';
  world.consul.resetConnections(consulLink);
}

const powerOff: Fault = (world, leader) => world.killHost(leader);

/** Consul's leader ran on a standby's host. */
const election: Fault = (world, _leader, [standby]) => {
  world.killHost(standby!);
  world.consul.stop();
  world.time.in(20_000, () => world.consul.start('kept'));
};

/** How long the primary keeps running without Consul, less a margin. */
const outageMs = 22_000;

function outage({ consul, time }: LeadWorld, forMs = outageMs): void {
  consul.freeze();
  time.in(forMs, () => consul.thaw());
}

function isChanging({ agent }: LeadMember): boolean {
  return agent?.turn != null && ownLease(agent.turn.view).kind === 'changing';
}

/** Consul stops once the leader has sent new terms, and before any other member has read them. */
function outageInChange(world: LeadWorld, leader: LeadMember): void {
  once(
    world,
    () => isChanging(leader),
    () => outage(world),
    0.1,
  );
}

function staysUpInOutage(world: LeadWorld): SceneEnd {
  const isUp = staysUp(world);
  return () => (world.consul.isFrozen ? isUp() : 'Consul is not stopped');
}

/** The leader is left alone, and then one member comes back. */
function rejoin(world: LeadWorld, standbys: readonly LeadMember[], then: (joiner: LeadMember) => void): void {
  for (const member of standbys) remove(world, member);
  world.time.in(12_000, () => {
    world.startAgent(standbys[0]!);
    then(standbys[0]!);
  });
}

/** A standby's host is replaced under the same name. The leader then reaches only the old host, which has not heard of that. */
const replacement: Fault = (world, leader, [old, spare]) => {
  old!.consulLink.mode = 'black_hole';
  endSessions(world, old!);
  world.killAgent(spare!);
  endSessions(world, spare!);
  spare!.alias = old!.name;
  world.time.in(10_000, () => world.startAgent(spare!));
  world.time.in(18_000, () => {
    leader.consulLink.mode = 'black_hole';
    world.cluster.apart.part(leader.name, spare!.name);
  });
};

/** The leader is cut off and its session destroyed, and another host takes its name. One witness hears nothing, and keeps vouching. */
const leaderReplacement: Fault = (world, leader, standbys) => {
  const [deaf, , spare] = standbys;
  world.killAgent(spare!);
  endSessions(world, spare!);
  spare!.alias = leader.name;
  world.time.in(settleMs, () => {
    for (const { consulLink } of [leader, deaf!]) consulLink.mode = 'black_hole';
    for (const other of othersThan(world, leader, deaf!)) world.cluster.apart.part(leader.name, other.name);
    endSessions(world, leader);
    endSessions(world, deaf!);
    world.startAgent(spare!);
  });
};

function isEvicted({ tally }: LeadWorld): SceneEnd {
  return () => (tally.counts.has('evictions') ? null : 'the leader was not evicted');
}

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
  /** Consul's election takes 15 s. */
  hostLostWithConsulLeader: scene(15_000 + 6_000, isReplaced, (world, leader) => {
    world.killHost(leader);
    world.consul.stop();
    world.time.in(15_000, () => world.consul.start('kept'));
  }),
  /** One witness cannot vouch. Its consent would make it refuse the leader's questions. */
  outageInFailsafeMode: scene(
    30_000,
    staysUp,
    (world, leader, [standby]) => {
      world.cluster.apart.part(leader.name, standby!.name);
      world.agentsApart.part(leader.name, standby!.name);
      world.time.in(4_000, () => world.agentsApart.joinAll());
      outage(world, 31_000);
    },
    { failsafeMode: true, failoverTimeout: 5 },
  ),
  /** The only witness has read nothing since the snapshot, so the restore looks like a silent leader. */
  restoreHidesHeartbeats: scene(50_000, staysUp, (world, leader, [witness, other]) => {
    remove(world, other!);
    world.time.in(2_000, () => {
      const snapshot = world.consul.state.snapshot();
      isolate(world, witness!);
      world.time.in(30_000, () => {
        leader.consulLink.mode = 'black_hole';
        world.consul.state.restore(snapshot);
        reconnect(world, witness!);
        world.time.in(5_000, () => reconnect(world, leader));
      });
    });
  }),
  replacedHostReturns: scene(34_000, isEvicted, replacement),
  leaderReplacedUnderItsName: { ...scene(settleMs + 40_000, isReplaced, leaderReplacement), memberCount: 4 },
  outageInEdit: scene(outageMs - 100, staysUpInOutage, (world, leader) => {
    world.writeConfig({ ...world.config, primaryStartTimeout: 77 });
    outageInChange(world, leader);
  }),
  outageInJoin: scene(12_000 + outageMs - 100, staysUpInOutage, (world, leader, standbys) =>
    rejoin(world, standbys, () => outageInChange(world, leader)),
  ),
  outageInChangeOfTimeout: scene(outageMs - 100, staysUpInOutage, (world, leader) => {
    world.writeConfig({ ...world.config, failoverTimeout: 5 });
    outageInChange(world, leader);
  }),
  outageAfterJoinWithoutLogin: scene(15_000 + outageMs - 100, staysUpInOutage, (world, leader, standbys) =>
    rejoin(world, standbys, ({ name }) => {
      world.cluster.apart.part(leader.name, name);
      world.time.in(3_000, () => outage(world));
    }),
  ),
} as const satisfies Record<string, LeadScene>;
