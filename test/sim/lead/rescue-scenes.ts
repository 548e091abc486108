// An empty Consul is not permission to lead (L2.3), and one command ends a wait (L2.11).

import { wantedRoster } from '../../../src/cluster/roster.ts';
import { encodeRoster } from '../../../src/consul/codec/records.ts';
import { simKeys } from '../sim-agent.ts';
import { SimConsul } from '../sim-consul.ts';
import {
  boot,
  killCandidate,
  moveAgents,
  type PromotionStep,
  promotionSteps,
  replaceConsul,
  shutDown,
  shutdownMs,
} from './disasters.ts';
import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadWorld } from './lead-world.ts';
import { callOperator, type Operator } from './operator.ts';
import { leaderOf, once, othersThan } from './scene-moves.ts';

const strict: LeadScene['config'] = { synchronousMode: 'strict', synchronousNodeCount: 1, promotionGuard: 'off' };

/** The operator comes after `strike` has returned its number of milliseconds, and is expected to run so many commands. */
function scene(
  config: LeadScene['config'],
  lastsMs: number,
  commands: number,
  strike: (world: LeadWorld) => number,
): LeadScene {
  return {
    config: { ttl: 30, ...config },
    hasSlots: false,
    lastsMs,
    happens: () => undefined,
    endsWith: (world): SceneEnd => {
      let operator: Operator | null = null;
      world.time.in(strike(world), () => (operator = callOperator(world, 70_000)));
      return () => {
        if (operator?.commands.length !== commands) return `the operator ran [${operator?.commands.join()}]`;
        return operator.complaint() ?? (leaderOf(world) === null ? 'no server accepts writes' : null);
      };
    },
  };
}

const orders = ['021', '102', '120', '201', '210'];

/** The leader is shut down first, so more than one member has data that last ran as the primary. */
function bootOrder(order: string): LeadScene {
  return scene(strict, 3 * shutdownMs + 95_000, 0, (world) => {
    const first = [leaderOf(world)!, ...othersThan(world, leaderOf(world)!)];
    const downMs = shutDown(world, first);
    world.time.in(downMs, () => replaceConsul(world, 100));
    return boot(
      world,
      order.split('').map((at) => first[Number(at)]!),
      downMs + 1_000,
      () => 35_000,
    );
  });
}

function leaderLostWithConsul(world: LeadWorld): number {
  world.killHost(leaderOf(world)!);
  replaceConsul(world, 15_000);
  return 15_000;
}

/** Outside of strict mode, a dead host may have acknowledged commits alone from the moment when the key lists no other. */
function candidateDies(step: PromotionStep, mode: 'on' | 'strict', what: 'host' | 'server' = 'host'): LeadScene {
  const commands = Number(mode === 'on' && what === 'host' && step !== 'key');
  const dies = scene({ ...strict, synchronousMode: mode }, 60_000 + commands * 45_000, commands, (world) =>
    killCandidate(world, leaderOf(world)!, step, what),
  );
  return { ...dies, memberCount: 2 };
}

const steps = Object.keys(promotionSteps) as PromotionStep[];

export const rescueScenes = {
  emptyConsulBootInOrder: bootOrder('012'),
  ...Object.fromEntries(orders.map((order) => [`emptyConsulBoot${order}`, bootOrder(order)])),
  ...Object.fromEntries(
    steps.filter((step) => step !== 'term').map((step) => [`candidateDiesAt_${step}`, candidateDies(step, 'on')]),
  ),
  serverDiesInPromotion: candidateDies('promoting', 'on', 'server'),
  ...Object.fromEntries(steps.map((step) => [`strictCandidateDiesAt_${step}`, candidateDies(step, 'strict')])),
  emptyConsulUnderLeader: scene({}, 60_000, 0, (world) => {
    replaceConsul(world, 15_000);
    return 15_000;
  }),
  /** The leader may first find its session gone, or its keys. */
  emptyConsulWithinLease: {
    config: { ttl: 30 },
    hasSlots: false,
    lastsMs: 60_000,
    happens: (world, random) => world.time.in(random.int(0, 5_000), () => replaceConsul(world, random.int(100, 2_000))),
    endsWith: (world) => {
      const { host } = leaderOf(world)!;
      const { epoch } = host;
      return () => (leaderOf(world)?.host === host && host.epoch === epoch ? null : 'the primary was stopped');
    },
  },
  /** The leader takes the key in an empty Consul, and its standbys then return to the former one. Later it follows them. */
  standbysReturnFromEmptyConsul: {
    config: { ttl: 30, synchronousMode: 'off' },
    hasSlots: false,
    lastsMs: 55_000,
    happens: (world, random) => {
      const leader = leaderOf(world)!;
      const empty = new SimConsul(world.time, random.fork(), () => undefined);
      world.hasLostConsul = true;
      moveAgents(world, world.members, empty);
      once(
        world,
        () => empty.state.keys.has(simKeys.leader),
        () => {
          world.time.in(random.int(0, 5_000), () => moveAgents(world, othersThan(world, leader), undefined));
          world.time.in(45_000, () => moveAgents(world, [leader], undefined));
        },
      );
    },
    endsWith: (world) => () =>
      world.members.some(({ otherConsul }) => otherConsul !== undefined) ? 'no member led in the empty Consul' : null,
  },
  /** Nothing stops the leader's server. Its standbys come back without a stream, and only the roster has its address. */
  standbysBootBesideUnfencedPrimary: {
    config: { ttl: 30, synchronousMode: 'off' },
    hasSlots: false,
    lastsMs: 130_000,
    happens: (world) => {
      const leader = leaderOf(world)!;
      const value = encodeRoster(wantedRoster(leader.agent!.turn!.view.consul.keys!, new Map()));
      world.consul.state.transact(null, [{ verb: 'cas', key: simKeys.roster, value, index: 0 }]);
      leader.lifeline.forget();
      world.killAgent(leader);
      const standbys = othersThan(world, leader);
      for (const standby of standbys) world.time.in(1_000, () => world.killHost(standby));
      // The leader key is vacant by then. A new agent waits for the longest lease and then for `ttl`, 70 s in all.
      boot(world, standbys, 35_000, () => 0);
      world.time.in(115_000, () => world.startAgent(leader));
    },
    endsWith: (world) => () => (leaderOf(world) === null ? 'no server accepts writes' : null),
  },
  /** Its agent has never seen its server run. */
  newCopyOutlivesLeaderAndConsul: {
    config: { ttl: 30, synchronousMode: 'off' },
    hasSlots: false,
    memberCount: 2,
    lastsMs: 200_000,
    happens: (world) => {
      const leader = leaderOf(world)!;
      const copy = othersThan(world, leader)[0]!;
      world.killHost(copy);
      copy.host.removeData();
      world.startAgent(copy);
      once(
        world,
        () => copy.host.directory === 'cluster',
        () => {
          world.killHost(copy);
          world.time.in(leaderLostWithConsul(world), () => {
            world.startAgent(copy);
            callOperator(world, 70_000);
          });
        },
      );
    },
    endsWith: (world) => {
      const config = (): string | null | undefined =>
        world.consul.state.list(simKeys.config).entries.find(({ key }) => key === simKeys.config)?.value;
      const before = config();
      return () => (leaderOf(world) !== null && config() === before ? null : `the configuration is ${config()}`);
    },
  },
  asynchronousLeaderLostWithConsul: scene({ synchronousMode: 'off' }, 110_000, 1, leaderLostWithConsul),
  synchronousLeaderLostWithConsul: scene({ synchronousMode: 'on' }, 110_000, 1, leaderLostWithConsul),
  strictLeaderLostWithConsul: scene(strict, 110_000, 1, leaderLostWithConsul),
  pausedLeaderLost: scene({}, 130_000, 1, (world) => {
    const leader = leaderOf(world)!;
    world.writeConfig({ ...world.config, pause: true });
    world.time.in(15_000, () => world.killHost(leader));
    return 15_000;
  }),
  /** The standbys stop first and take over later, so the former primary has not seen them alive at its end. */
  standbysStoppedFirstTakeOver: scene({ synchronousMode: 'off' }, 260_000, 0, (world) => {
    const leader = leaderOf(world)!;
    const others = othersThan(world, leader);
    const downMs = shutDown(world, [...others, leader]);
    boot(world, others, downMs, () => 0);
    world.time.in(downMs + 60_000, () => {
      const successor = leaderOf(world);
      const order = [...others.filter((member) => member !== successor), ...(successor === null ? [] : [successor])];
      world.time.in(shutDown(world, order), () => replaceConsul(world, 100));
    });
    return boot(world, [leader, ...others], downMs + 100_000, () => 35_000);
  }),
  /** The primary runs without an agent, and the agents of its stopped standbys start. */
  standbysBesideUnmanagedPrimary: {
    config: {},
    hasSlots: false,
    lastsMs: 70_000,
    prepare: (world) => {
      const [first, ...others] = world.members;
      first!.host.initdb('7300000000000000099');
      for (const { host } of others) {
        host.copyOf(first!.host);
        host.directory = 'cluster';
      }
      first!.host.isUnled = false;
      first!.host.start(true);
      first!.hasNoAgent = true;
    },
    happens: () => undefined,
  },
} satisfies Record<string, LeadScene>;
